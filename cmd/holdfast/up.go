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

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/successor"
	"holdfast/cmd/internal/up"
)

func upCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "up [--KEY VALUE …]",
		Short: "Start a whole group on this machine",
		Long: `Up starts nodes, sentinels and proxies as child processes on 127.0.0.1, waits
until the endpoint is ready, writes DIR/up.json and prints example commands.

  --dir data            directory for all files
  --nodes 3             number of nodes, sentinels and proxies
  --sentinels 3
  --proxies 1
  --proxy-port 6380     port of the first proxy; the others use consecutive ports
  --node-port 7001
  --sentinel-port 26379
  --raft-port 27379
  --admin-port 9121
  --port-offset 0       added to all these ports, so that several groups can run on one machine
  --restart-after 5s    delay before a process that has exited is restarted; 0: never
  --password-file FILE  password for all ports; default: HOLDFAST_PASSWORD_FILE or HOLDFAST_PASSWORD

Any other directive is passed to every component that supports it. Use --node.KEY,
--sentinel.KEY or --proxy.KEY to pass it to one kind of component only.

The nodes write the append-only file, unless --appendonly or --save is given.
Ctrl-C, SIGTERM or SIGHUP stops everything. The nodes save their data and all
processes stop even if up is killed.`,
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
	program, err := successor.Program()
	if err != nil {
		return err
	}
	_, queue := plainLog(os.Stdout, 'H')
	defer queue.Flush()
	group, err := up.New(opts, program, queue)
	if err != nil {
		return err
	}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup the group is meant to outlive the terminal
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	ctx, cancel := untilGoRunExits(ctx, program)
	defer cancel()
	return group.Run(ctx)
}

// untilGoRunExits returns a context that ends with the parent process, if that is `go run`. It does not
// forward SIGTERM, and would otherwise leave the components running.
func untilGoRunExits(ctx context.Context, program string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if parent := os.Getppid(); up.StartedByGoRun(program) {
		go func() {
			defer cancel()
			for os.Getppid() == parent && poll.Sleep(ctx, 200*time.Millisecond) {
			}
		}()
	}
	return ctx, cancel
}

// wantsHelp detects --help for subcommands that parse their own flags.
func wantsHelp(args []string) bool {
	return slices.Contains(args, "--help") || slices.Contains(args, "-h")
}
