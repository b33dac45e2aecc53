package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/restore"
)

// modeFlags lists the flags that may accompany --restore, besides those of a connection and of a restore. A
// restore deletes keys, so it must not ignore a flag with which the user meant to limit it.
var modeFlags = []string{"restore", "pipe-timeout", "exit-code", "cluster", "resp2", "resp3", "raw", "no-raw", "csv", "json", "quoted-json"}

// checkRestore returns an error if --restore is given with anything that it would ignore, or if one of its
// flags is given without it.
func (f *cliFlags) checkRestore(flags *pflag.FlagSet, args []string) error {
	if !flags.Changed("restore") {
		return refuseWithoutRestore(flags)
	}
	if f.restore == "" {
		return errors.New("--restore needs the name of a snapshot file, or - for standard input")
	}
	var ignored []string
	server := serverFlagNames()
	flags.Visit(func(flag *pflag.Flag) {
		switch {
		case slices.Contains(modeFlags, flag.Name), slices.Contains(server, flag.Name):
		case flag.Shorthand != "":
			ignored = append(ignored, fmt.Sprintf("-%s (--%s)", flag.Shorthand, flag.Name))
		default:
			ignored = append(ignored, "--"+flag.Name)
		}
	})
	if len(args) > 0 {
		ignored = append(ignored, fmt.Sprintf("the argument %q", args[0]))
	}
	if len(ignored) == 0 {
		return nil
	}
	return fmt.Errorf("--restore cannot be combined with %s. To restore only some keys, use --pattern or --db. Nothing was changed", strings.Join(ignored, ", "))
}

// refuseWithoutRestore keeps, for example, "--dry-run flushall" from running the command. Scripts for earlier
// releases may pass --replace and --pattern to any mode.
func refuseWithoutRestore(flags *pflag.FlagSet) error {
	for _, name := range []string{"keep-existing", "users", "functions", "settings", "dry-run"} {
		if flags.Changed(name) {
			return fmt.Errorf("--%s applies only to --restore", name)
		}
	}
	return nil
}

// runRestore implements --restore.
func (f *cliFlags) runRestore(ctx context.Context, flags *pflag.FlagSet, server cli.Options) error {
	o, err := f.scope.options(flags, server, f.namesDatabase(flags))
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
