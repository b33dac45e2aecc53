package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"holdfast/backend"
	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/printable"
	"holdfast/cmd/internal/reach"
	"holdfast/conf"
)

func cliCommand() *cobra.Command {
	var f cliFlags
	cmd := &cobra.Command{
		Use:   "cli [flags] [COMMAND [ARG …]]",
		Short: "Run a command, or open an interactive prompt",
		Long: `Cli sends a command and prints the reply. Without a command it opens a prompt with
history, completion and hints or, if standard input is not a terminal, reads one command
per line. Like redis-cli, it formats replies on a terminal and prints them raw otherwise.
It exits 1 if the reply is an error.

--scan, --bigkeys, --memkeys, --stat and --latency inspect a server. --rdb and
--functions-rdb save a snapshot, --restore loads one, and --replica prints the replication
stream. --pipe sends requests from standard input, and --eval runs a script file.

--restore verifies the snapshot, the user's permissions and the server's memory before it
changes anything. It covers all keys and the functions, or only the keys of --db and
--pattern. If the server has such keys, it needs --replace or --keep-existing.`,
		Example: `  holdfast cli -p 6380 set abc hahahahah
  holdfast cli -p 26379 sentinel masters
  holdfast cli -u redis://alice:secret@10.0.0.1:6380/2 --scan --pattern 'user:*'
  holdfast cli --eval limit.lua key1 , 10
  holdfast cli --rdb backup.rdb
  holdfast cli --restore backup.rdb --functions=false
  holdfast cli --restore backup.rdb.gz --pattern 'order:*' --keep-existing --dry-run
  cat requests.txt | holdfast cli --pipe`,
		Args: func(cmd *cobra.Command, args []string) error { return f.checkRestore(cmd.Flags(), args) },
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.version {
				fmt.Fprintf(cmd.OutOrStdout(), "redis-cli %s (holdfast %s)\n", conf.NewestRedisVersion, backend.Version)
				return nil
			}
			err := f.run(cmd.Context(), cmd.Flags(), args)
			switch {
			case errors.Is(err, cli.ErrReply):
				return exitStatus(1) // the error reply has been printed
			case err != nil:
				return f.reportError(err)
			}
			return nil
		},
	}
	f.register(cmd.Flags())
	return cmd
}

// reportError prints connection errors in redis-cli's format, which scripts match. It returns other errors
// unchanged.
func (f *cliFlags) reportError(err error) error {
	if text := err.Error(); !strings.HasPrefix(text, "Could not connect") && !strings.HasPrefix(text, "Error: ") {
		return err
	}
	fmt.Fprintln(os.Stderr, printable.Text(err.Error()))
	return exitStatus(1)
}

// run connects, and executes the mode that the flags select.
func (f *cliFlags) run(ctx context.Context, flags *pflag.FlagSet, args []string) error {
	mode := cliMode(flags)
	f.server.Risk, f.server.Snapshot = reach.MayWrite, mode == "rdb" || mode == "functions-rdb" || mode == "replica"
	if mode == "restore" {
		f.server.Risk = f.scope.risk()
	} else if f.server.Snapshot {
		defer f.server.WarnOfTLS()
	}
	server, err := f.server.Server(ctx)
	if err == nil && (mode == "" || mode == "eval") {
		args, err = f.fill(args, os.Stdin)
	}
	if err != nil {
		return err
	}
	return server.Explain(ctx, f.runMode(ctx, flags, server, args))
}

// runMode executes the first of cliModes that is given.
func (f *cliFlags) runMode(ctx context.Context, flags *pflag.FlagSet, server reach.Server, args []string) error {
	c := cli.New(f.options(server), os.Stdout, printable.Writer(os.Stderr))
	defer c.Close()
	scan := cli.ScanOptions{Pattern: f.scope.pattern, Type: f.kind, Count: f.count, Samples: f.samples}
	interval := f.every(time.Second)
	switch {
	case f.pipe:
		return c.Pipe(ctx, os.Stdin, time.Duration(f.pipeTimeout)*time.Second)
	case f.scan:
		return c.Scan(ctx, scan)
	case f.bigKeys || f.memKeys:
		return c.BigKeys(ctx, scan, f.memKeys)
	case f.stat:
		return c.Stat(ctx, interval)
	case f.latency:
		return f.runLatency(ctx, c, 0)
	case f.latencyHistory:
		return f.runLatency(ctx, c, f.every(15*time.Second))
	case f.rdb != "":
		return c.Backup(ctx, f.rdb, false)
	case f.restore != "":
		return f.runRestore(ctx, flags, server)
	case f.functionsRDB != "":
		return c.Backup(ctx, f.functionsRDB, true)
	case f.replica:
		return c.Replica(ctx)
	case f.eval != "":
		return c.Eval(ctx, f.eval, args)
	case len(args) > 0:
		return c.Do(ctx, args...)
	case isTerminal(os.Stdin):
		return c.Prompt(ctx)
	}
	return c.Script(ctx, os.Stdin)
}

// runLatency implements --latency and --latency-history, which repaint a line unless the output is for a program.
func (f *cliFlags) runLatency(ctx context.Context, c *cli.Client, window time.Duration) error {
	if f.output() != cli.ForPeople || !isTerminal(os.Stdout) {
		return c.Latency(ctx, window)
	}
	ctx, stop := untilQuit(ctx)
	defer stop()
	defer fmt.Println() // ends the repainted line
	return c.Latency(ctx, window)
}

// fill implements -x and -X, which take an argument from standard input. With -x, the reader's
// contents are appended to args. With -X, they replace each argument that equals the tag.
func (f *cliFlags) fill(args []string, in io.Reader) ([]string, error) {
	switch {
	case f.last && f.tag != "":
		return nil, errors.New("-x and -X cannot be combined: both read standard input")
	case !f.last && f.tag == "":
		return args, nil
	}
	text, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	if f.last {
		return append(args, string(text)), nil
	}
	found := false
	for i, arg := range args {
		if arg == f.tag {
			args[i], found = string(text), true
		}
	}
	if !found {
		return nil, fmt.Errorf("using -X option but stdin tag %q is not among the arguments", f.tag)
	}
	return args, nil
}

// every returns --interval, or fallback if it is not set.
func (f *cliFlags) every(fallback time.Duration) time.Duration {
	if f.interval == 0 {
		return fallback
	}
	return time.Duration(f.interval * float64(time.Second))
}

// isTerminal reports whether f is a terminal.
func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && !strings.HasSuffix(f.Name(), os.DevNull)
}
