package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/view"
)

func healthCommand() *cobra.Command {
	var timeout time.Duration
	var login client.Options
	var onlyAlive bool
	cmd := &cobra.Command{
		Use:   "health ADDR",
		Short: "Check a node, sentinel or proxy: exit 0 when it works, else 1",
		Long: `Health checks a node, a sentinel or a proxy. It exits 0 when that one works. Otherwise it
prints what is wrong and what to do, and exits 1. These count as working:

  a node      that answers PING, also while it waits for its group: it may have data
              that no other node has, and a restart could lose it
  a sentinel  that could lead a failover, and none of whose groups waits for an operator
  a proxy     that reaches a master which serves

A process that is loading, or asks for a password, counts as working too. A container can
use this command as its HEALTHCHECK. With --alive every process that answers counts as
working, a proxy without a master too.`,
		Example: "  holdfast health 127.0.0.1:6380",
		Args:    oneArgument("address"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			if onlyAlive {
				return alive(ctx, args[0])
			}
			return health(ctx, cmd.OutOrStdout(), args[0], login)
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Second, "give up after this time")
	cmd.Flags().StringVar(&login.User, "user", "", "user to log in as")
	cmd.Flags().StringVarP(&login.Password, "password", "a", "", "password to log in with")
	cmd.Flags().BoolVar(&onlyAlive, "alive", false, "check only that the process answers, also if the group has no master")
	return cmd
}

// alive reports why the process at addr does not answer, or nil. It asks with QUIT, which needs neither a
// password nor a master, and which CLIENT PAUSE does not hold.
func alive(ctx context.Context, addr string) error {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", addr, err)
	}
	defer conn.Close()
	if _, err = conn.Do(ctx, "QUIT"); conn.Broken() != nil {
		return fmt.Errorf("%s accepted the connection but did not answer QUIT: %w", addr, err)
	}
	return nil
}

// health reports why the part at addr does not do its work, or nil. An error reply to a
// question is a sign of life; one to the password is a mistake of who asks.
func health(ctx context.Context, out io.Writer, addr string, login client.Options) error {
	conn, err := client.Dial(ctx, addr, login)
	if refused, is := errors.AsType[resp.Error](err); is {
		return fmt.Errorf("%s refuses the login as %s: %w; --user and --password name another", addr, cmp.Or(login.User, "the default user"), refused)
	}
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", addr, err)
	}
	defer conn.Close()
	if _, err = conn.Do(ctx, "PING"); conn.Broken() != nil {
		return fmt.Errorf("%s accepted the connection but did not answer PING: %w", addr, err)
	}
	role, _ := conn.Do(ctx, "ROLE") // a proxy has the master answer it
	if conn.Broken() != nil {
		return fmt.Errorf("%s answers, but reaches no master: `holdfast status` shows what the group waits for", addr)
	}
	switch {
	case strings.HasPrefix(role.Text, "UNAVAILABLE "): // its hold-timeout is shorter than --timeout
		return fmt.Errorf("%s answers, but reaches no master: %s", addr, role.Text)
	case len(role.Elems) == 2 && role.Elems[0].Text == "sentinel":
		return errors.Join(healthOfGroups(ctx, conn, role.Elems[1].Elems), healthOfSentinel(ctx, out, conn))
	case len(role.Elems) > 0:
		return healthOfServer(ctx, out, conn)
	}
	return nil
}

// healthOfServer prints the conditions of a node or a proxy. Only a proxy fails for its problems: to
// restart a node could lose data.
func healthOfServer(ctx context.Context, out io.Writer, conn *client.Conn) error {
	info, _ := view.InfoOf(ctx, conn, "INFO", protocol.ProxySection)
	ofProxy := protocol.ParseConditions(info)
	if err := ofProxy.Err(); err != nil {
		return err
	}
	info, _ = view.InfoOf(ctx, conn, "INFO", "replication") // through a proxy, the master's
	if waits := info["holdfast_waits_for"]; waits != "" {
		fmt.Fprintf(out, "%s answers, but waits: %s\n", conn.Addr(), waits)
	}
	printConditions(out, append(ofProxy, protocol.ParseConditions(info)...))
	return nil
}

// healthOfSentinel prints the conditions that a sentinel reports. It fails for its own disk, and not for
// the problems of nodes, which it is needed to resolve.
func healthOfSentinel(ctx context.Context, out io.Writer, conn *client.Conn) error {
	info, _ := view.InfoOf(ctx, conn, "INFO", "sentinel")
	all := protocol.ParseConditions(info)
	for _, c := range all {
		if c.Kind == protocol.KindRaftDiskFailed {
			return errors.New(conn.Addr() + " " + c.Text)
		}
	}
	printConditions(out, all)
	return nil
}

func printConditions(out io.Writer, all protocol.Conditions) {
	for _, c := range all {
		fmt.Fprintf(out, "%s: %s\n", label(c), c.Text)
	}
}

// startsWithin is the time that the sentinels of a group may take to start one after the
// other, each once the one before is well.
const startsWithin = 30 // seconds

// healthOfGroups returns what a sentinel says of the groups that it watches.
func healthOfGroups(ctx context.Context, conn *client.Conn, groups []resp.Value) error {
	var problems []string
	for _, g := range groups {
		v, err := conn.Do(ctx, "SENTINEL", "CKQUORUM", g.Text)
		if conn.Broken() != nil {
			return fmt.Errorf("%s answers PING but not SENTINEL CKQUORUM: %w", conn.Addr(), err)
		}
		if strings.HasPrefix(v.Text, "NOQUORUM ") {
			problems = append(problems, g.Text+": "+v.Text)
		}
	}
	if len(problems) == 0 {
		return nil
	}
	if info, err := view.InfoOf(ctx, conn, "INFO"); err == nil && starts(info) {
		return nil
	}
	return errors.New(strings.Join(problems, "\n"))
}

// starts reports whether a sentinel has just been started and has had no leader since.
func starts(info map[string]string) bool {
	up, _ := strconv.Atoi(info["uptime_in_seconds"])
	leaderless, err := strconv.Atoi(info["holdfast_raft_leaderless_seconds"])
	return err == nil && up < startsWithin && leaderless >= up-1
}
