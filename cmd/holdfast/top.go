package main

import (
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/reach"
)

func topCommand() *cobra.Command {
	var flags reach.Flags
	var o cli.TopOptions
	cmd := &cobra.Command{
		Use:   "top [ADDR]",
		Short: "Show the busiest users, clients and keys, and the largest replies",
		Long: `Top measures the load at all proxies of a group; with another back end, at one proxy.
The address of a node or sentinel stands for the proxy on its machine.
In a terminal it repeats that until you type q or Ctrl-C. Otherwise, and with --json, it
prints one measurement, and exits 1 if a proxy is missing from it.

The user needs the right to run SLOWLOG GET.`,
		Example: `  holdfast top
  holdfast top --bytes --interval 1s
  holdfast top --json`,
		Args: optionalAddress,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Interval < 100*time.Millisecond || o.Interval > time.Minute {
				return errors.New("--interval must be between 100ms and 1m")
			}
			server, err := flags.Server(cmd.Context(), args...)
			if err != nil {
				return err
			}
			ctx := cmd.Context()
			server = flags.Endpoint(ctx, server)
			if fd := int(os.Stdout.Fd()); term.IsTerminal(fd) && !o.JSON {
				o.Screen = func() (int, int, error) { return term.GetSize(fd) }
				var stop func()
				ctx, stop = untilQuit(ctx)
				defer stop()
			}
			login := clientOptions(server)
			login.Check = true
			c := cli.New(login, os.Stdout, cmd.ErrOrStderr())
			defer c.Close()
			return server.Explain(ctx, c.Top(ctx, o))
		},
	}
	f := cmd.Flags()
	f.DurationVarP(&o.Interval, "interval", "i", 5*time.Second, "length of a measurement")
	f.BoolVar(&o.ByBytes, "bytes", false, "sort by bytes instead of requests")
	f.BoolVar(&o.JSON, "json", false, `print JSON, with totals instead of rates; an unprintable name is {"base64": …}`)
	flags.RegisterRedisCLI(f)
	return cmd
}
