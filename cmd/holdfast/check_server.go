package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/servercheck"
)

// Exit statuses of check-server.
const (
	exitObstacles  exitStatus = 1
	exitIncomplete exitStatus = 2
)

// checkServerFlags are the flags of check-server.
type checkServerFlags struct {
	server  reach.Flags
	timeout time.Duration
	maxKeys uint64
}

func checkServerCommand() *cobra.Command {
	f := checkServerFlags{server: reach.Flags{Port: 6379, Risk: reach.MayWrite}} // it only reads, but is meant for a Redis beside the group
	cmd := &cobra.Command{
		Use:   "check-server [ADDR]",
		Short: "Check whether a Redis or Valkey server can move to Holdfast",
		Long: `Check-server reads a running server's version, command statistics, key types, modules,
settings and users, and lists what is in the way of a move to Holdfast.

It changes nothing: it sends only INFO, CONFIG GET, ACL LIST, SELECT, SCAN and TYPE,
and FT._LIST if the search module is loaded. It scans all keys, in small batches.

It exits 0 if the server can move, 1 if something is in the way, and 2 if the server
cannot be reached or the check is incomplete.`,
		Example: "  holdfast check-server 127.0.0.1:6379",
		Args:    optionalAddress,
		RunE:    f.run,
	}
	cmd.Flags().DurationVar(&f.timeout, "timeout", client.DefaultTimeout, "time limit for each reply")
	cmd.Flags().Uint64Var(&f.maxKeys, "max-keys", 0, "stop the scan after this `number` of keys; default: scan all")
	f.server.Register(cmd.Flags())
	return cmd
}

func (f *checkServerFlags) run(cmd *cobra.Command, args []string) error {
	s, err := f.server.Server(cmd.Context(), args...)
	var facts *servercheck.Facts
	if err == nil {
		facts, err = f.read(cmd.Context(), s)
	}
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "holdfast: cannot check %s: %v%s\n", cmp.Or(s.Addr, "the server"), s.Explain(cmd.Context(), err), loginHint(err))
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

func (f *checkServerFlags) read(ctx context.Context, s reach.Server) (*servercheck.Facts, error) {
	conn, err := client.Dial(ctx, s.Addr, client.Options{User: s.User, Password: s.Password, TLS: s.TLS, Timeout: f.timeout})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return servercheck.Read(ctx, conn, f.maxKeys)
}

// loginHint returns advice to append to err, if the login is its cause.
func loginHint(err error) string {
	if reply, ok := errors.AsType[resp.Error](err); ok {
		switch code, _, _ := strings.Cut(reply.Error(), " "); code {
		case "NOAUTH", "WRONGPASS", "NOPERM":
			return " (check --user and --password)"
		}
	}
	return ""
}
