package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/servercheck"
	"holdfast/conf"
)

// Exit statuses of check-server.
const (
	exitObstacles  exitStatus = 1
	exitIncomplete exitStatus = 2
)

// checkServerFlags are the flags of check-server.
type checkServerFlags struct {
	dial     client.Options
	password passwordFlags
	cli      cliFlags // only its TLS flags are used
	maxKeys  uint64
}

func checkServerCommand() *cobra.Command {
	var f checkServerFlags
	cmd := &cobra.Command{
		Use:   "check-server HOST:PORT",
		Short: "Check whether a Redis or Valkey server can move to Holdfast",
		Long: `Check-server reads a running server's version, command statistics, key types, modules,
settings and users, and lists what is in the way of a move to Holdfast.

It changes nothing: it sends only INFO, CONFIG GET, ACL LIST, SELECT, SCAN and TYPE,
and FT._LIST if the search module is loaded. It scans all keys, in small batches.

It exits 0 if the server can move, 1 if something is in the way, and 2 if the server
cannot be reached or the check is incomplete.`,
		Example: "  holdfast check-server 127.0.0.1:6379",
		Args:    oneArgument("address"),
		RunE:    f.run,
	}
	cmd.Flags().DurationVar(&f.dial.Timeout, "timeout", client.DefaultTimeout, "time limit for each reply")
	cmd.Flags().StringVar(&f.dial.User, "user", "", "user to log in as")
	cmd.Flags().Uint64Var(&f.maxKeys, "max-keys", 0, "stop the scan after this `number` of keys; default: scan all")
	f.password.register(cmd.Flags(), "password to log in with")
	f.cli.registerTLS(cmd.Flags())
	return cmd
}

func (f *checkServerFlags) run(cmd *cobra.Command, args []string) error {
	facts, err := f.read(cmd.Context(), args[0])
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "holdfast: cannot check %s: %v%s\n", conf.HideURLPasswords(args[0]), err, f.hint(err))
		return exitIncomplete
	}
	report := servercheck.Assess(facts)
	report.Print(cmd.OutOrStdout())
	switch {
	case len(report.Obstacles) > 0:
		return exitObstacles
	case len(report.Unchecked) > 0:
		return exitIncomplete
	}
	return nil
}

func (f *checkServerFlags) read(ctx context.Context, addr string) (_ *servercheck.Facts, err error) {
	if _, _, err = net.SplitHostPort(addr); err != nil {
		return nil, errors.New("the address must have the form HOST:PORT")
	}
	if f.dial.User, f.dial.Password, err = f.password.login(f.dial.User); err != nil {
		return nil, err
	}
	if f.dial.User != "" && f.dial.Password == "" {
		return nil, errors.New("--user needs --password or --password-file")
	}
	if f.cli.tls {
		if f.dial.TLS, err = f.cli.tlsConfig(); err != nil {
			return nil, err
		}
	}
	conn, err := client.Dial(ctx, addr, f.dial)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return servercheck.Read(ctx, conn, f.maxKeys)
}

// hint returns advice to append to err, if a missing or wrong flag is its likely cause.
func (f *checkServerFlags) hint(err error) string {
	if !f.cli.tls && errors.Is(err, syscall.ECONNRESET) {
		return " (if this port requires TLS, add --tls)"
	}
	if reply, ok := errors.AsType[resp.Error](err); ok {
		switch code, _, _ := strings.Cut(reply.Error(), " "); code {
		case "NOAUTH", "WRONGPASS", "NOPERM":
			return " (check --user and --password)"
		}
	}
	return ""
}
