package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/successor"
	"holdfast/conf"
)

// exitForGood prints err, and returns the exit status that tells a supervisor not to restart the program.
func exitForGood(err error) error {
	printFatal(err.Error())
	return exitStatus(serve.ExitForGood)
}

func serveCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "serve [FILE] [--KEY VALUE …]",
		Short: "Run one machine of a group: its node, sentinel and proxy",
		Long: `Serve runs a node, a sentinel and a proxy as child processes, and restarts any that
exits. Run the same command on every machine. Clients connect to port 6380 of any of them.

  --peers A,B,C         hosts of the machines that bootstrap the group, including this one
  --join HOST           add this machine to the group of a running one
  --password-file FILE  password for all ports; default: HOLDFAST_PASSWORD_FILE or HOLDFAST_PASSWORD
  --tls-group-ca FILE   TLS between all components, and for clients at port 6381; the
                        file is from holdfast ca create, the same on every machine
  --floating-address IP one address for clients, which survives the loss of any machine;
                        unused, in the machines' subnet, the same on every machine
  --address HOST        this machine, and the only address to listen on; default: find
                        it among the peers, and listen on all addresses
  --announce-ip HOST    behind NAT: this machine's outer address, as in --peers
  --dir data            directory for all files
  --group mymaster      name of the group
  --port-offset 0       added to all ports; the same on every machine
  --metrics yes         serve the metrics of all components at port 9120, without a password
  --backup-url URL      continuous backup to s3://bucket/prefix, or to file:///directory
                        if all machines share it; the same on every machine
  --check               only check the settings, and the files and ports that they name;
                        as root, with the user and sandbox of the systemd unit

Any other directive is passed to every component that supports it. Use --node.KEY,
--sentinel.KEY or --proxy.KEY to pass it to one only. FILE has the same keys in TOML.

The node writes the append-only file. Without a password, serve starts only on a loopback
address, or with --protected-mode no. SIGHUP reloads FILE and the password; SIGTERM hands
this machine's roles to the others and stops it.`,
		Example: `  holdfast serve --peers 10.0.0.1,10.0.0.2,10.0.0.3 --password-file password
  holdfast serve --join 10.0.0.1 --password-file password
  holdfast serve /etc/holdfast/holdfast.toml`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		ValidArgsFunction: func(_ *cobra.Command, _ []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if !strings.HasPrefix(typed, "-") {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return serve.Flags(), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(args, "--check") { // before --help, with which the systemd unit passes under 0.2.0
				return checkServe(cmd.Context(), slices.DeleteFunc(args, func(arg string) bool { return arg == "--check" || arg == "--help" }))
			}
			if wantsHelp(args) {
				return cmd.Help()
			}
			return runServe(cmd.Context(), args)
		},
	}
}

func runServe(ctx context.Context, args []string) error {
	program, err := successor.Program()
	if err != nil {
		return err
	}
	log, queue := plainLog(os.Stdout, 'H')
	defer queue.Flush()
	signal.Ignore(syscall.SIGPIPE) // the machine must outlive the reader of its log
	ctx, cancel := untilGoRunExits(ctx, program)
	defer cancel()
	if err = serve.Run(ctx, args, program, os.Stdout, queue, log); errors.Is(err, serve.ErrRemoved) || errors.Is(err, serve.ErrClaimed) || errors.Is(err, conf.ErrDamaged) {
		return exitForGood(err)
	}
	return err
}
