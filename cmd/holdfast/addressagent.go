package main

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/child"
)

func addressAgentCommand() *cobra.Command {
	return &cobra.Command{
		Use:    addressagent.Command + " ADDRESS HOOK",
		Short:  "Hold the floating address for holdfast serve",
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !child.IsService() || len(args) != 2 {
				return errors.New("only holdfast serve starts the address agent: give it --floating-address")
			}
			addr, invalid := netip.ParseAddr(args[0])
			socket := os.NewFile(3, "the agent's socket")
			ln, err := net.FileListener(socket)
			if err = errors.Join(invalid, err, socket.Close()); err != nil {
				return err
			}
			log, queue := plainLog(os.Stdout, 'A')
			defer queue.Flush()
			signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGPIPE) // the hook would inherit signal.Ignore
			addressagent.Run(cmd.Context(), ln, addr, args[1], log)
			return nil
		},
	}
}
