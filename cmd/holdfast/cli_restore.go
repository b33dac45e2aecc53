package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/restore"
)

// checkRestore returns an error if --replace would delete keys although something that the user may have meant as
// a limit or a precaution is ignored, or if a flag of --restore is given without it.
func (f *cliFlags) checkRestore(flags *pflag.FlagSet, args []string) error {
	mode := cliMode(flags)
	if flags.Changed("restore") && f.restore == "" {
		if mode == "" && len(args) == 0 { // a snapshot on standard input would be run as commands
			return errors.New("--restore needs the name of a snapshot file, or - for standard input")
		}
		warn("--restore has no effect without the name of a file")
	}
	// "--dry-run flushall" must not run the command. Scripts for earlier releases may pass --replace and --pattern to any mode.
	for _, name := range []string{"keep-existing", "users", "functions", "settings", "dry-run"} {
		if mode != "restore" && flags.Changed(name) {
			return fmt.Errorf("--%s applies only to --restore", name)
		}
	}
	for _, name := range []string{"type", "stdin", "stdin-tag", "functions-rdb", "eval", "replica", "COMMAND"} {
		if mode == "restore" && f.scope.replace && given(flags, name) {
			return fmt.Errorf("--restore cannot be combined with %s. To restore only some keys, use --pattern or --db. Nothing was changed", flagName(flags, name))
		}
	}
	return nil
}

// runRestore implements --restore.
func (f *cliFlags) runRestore(ctx context.Context, flags *pflag.FlagSet, server reach.Server) error {
	o, err := f.scope.options(flags, server)
	if err != nil {
		return err
	}
	o.Timeout = time.Duration(f.pipeTimeout) * time.Second
	o.Resume = resumeCommand(flags, []string{os.Args[0], "cli"})
	o.ResumeFrom = func(file string) string {
		return resumeCommand(flags, []string{os.Args[0], "cli", "--restore", file}, "restore")
	}
	o.Libraries = o.Whole() && !flags.Changed("functions")
	return restore.File(ctx, f.restore, o)
}
