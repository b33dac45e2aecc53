package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/up"
)

func upCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "up [--KEY VALUE …]",
		Short: "Start a whole group on this machine",
		Long: `Up starts nodes, sentinels and proxies as child processes on 127.0.0.1, waits
until the endpoint serves, writes DIR/up.json and prints what to type next.

  --dir data            directory of all files
  --nodes 3             how many nodes, sentinels and proxies to start
  --sentinels 3
  --proxies 1
  --proxy-port 6380     first port of the proxies; the next proxy gets the next port, and so on
  --node-port 7001
  --sentinel-port 26379
  --raft-port 27379
  --admin-port 9121
  --port-offset 0       is added to all these ports, so that another group can run beside the first
  --restart-after 5s    time after which a process that has ended is started again; 0: never

Any further directive goes to every part that knows it; --node.KEY,
--sentinel.KEY and --proxy.KEY narrow it.

The nodes write the append-only file, unless --appendonly or --save is given.
Ctrl-C, SIGTERM or SIGHUP stops everything. The nodes save their data and all
processes stop also when up is killed.`,
		Example: `  holdfast up
  holdfast up --dir /tmp/try --nodes 5 --write-acks 2 --down-after-milliseconds 1000`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     completeUp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if wantsHelp(args) {
				return cmd.Help()
			}
			return runUp(cmd.Context(), args)
		},
	}
}

func runUp(ctx context.Context, args []string) error {
	opts, err := up.Parse(args)
	if err != nil {
		return fmt.Errorf("%w; see holdfast up --help", err)
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	group, err := up.New(opts, program, os.Stdout)
	if err != nil {
		return err
	}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup the group is meant to outlive the terminal
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if up.StartedByGoRun(program) {
		go endWithParent(ctx, cancel)
	}
	return group.Run(ctx)
}

// endWithParent cancels when the parent process is gone: `go run` does not pass
// a SIGTERM on, and would leave a group behind that nobody knows of.
func endWithParent(ctx context.Context, cancel func()) {
	for parent := os.Getppid(); os.Getppid() == parent; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(200 * time.Millisecond):
		}
	}
	cancel()
}

// wantsHelp is for subcommands that read their flags by themselves.
func wantsHelp(args []string) bool {
	return slices.Contains(args, "--help") || slices.Contains(args, "-h")
}
