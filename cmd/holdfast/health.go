package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

func healthCommand() *cobra.Command {
	var timeout time.Duration
	var server reach.Flags
	var onlyAlive, connected, askReady bool
	var peers []string
	cmd := &cobra.Command{
		Use:   "health [ADDR]",
		Short: "Check the health of a node, sentinel or proxy",
		Long: `Health exits 0 if the component at ADDR is healthy. Otherwise it prints the problem and
how to resolve it, and exits 1. A component is healthy under these conditions:

  node      It answers PING, even while waiting for its group: it may hold the only
            copy of some data, which a restart could lose.
  sentinel  It could lead a failover, and none of its groups needs an operator.
  proxy     It can reach a master that is serving.

A process that is loading or requires a password also counts as healthy. With --alive,
any process that responds does, including a proxy without a master. The command is
suitable as a container's HEALTHCHECK. Without ADDR it checks this machine's proxy.

--connected is a load balancer's check: like --alive, but a proxy fails it while it is
cut off from its group.

With --ready, ADDR is the component's admin address, and the command reports /readyz:
whether a rolling update may continue with the next process.`,
		Example: "  holdfast health 127.0.0.1:6380",
		Args:    optionalAddress,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			if peers = conf.SplitAddresses(peers...); askReady || len(peers) > 0 {
				addr, err := server.AdminAddr(args...)
				if err != nil {
					return err
				}
				if len(peers) > 0 {
					return awaitSpare(ctx, addr, peers, unreadyLimit)
				}
				return ready(ctx, addr)
			}
			s, err := server.Server(ctx, args...)
			switch {
			case err != nil:
				return err
			case onlyAlive || connected:
				return s.Explain(ctx, alive(ctx, s.Addr, s.TLS, connected))
			}
			return s.Explain(ctx, health(ctx, cmd.OutOrStdout(), s.Addr, client.Options{User: s.User, Password: s.Password, TLS: s.TLS, Check: true}))
		},
	}
	server.Register(cmd.Flags())
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Second, "time limit for the check")
	cmd.Flags().BoolVar(&onlyAlive, "alive", false, "check only that the process responds, even if the group has no master")
	cmd.Flags().BoolVar(&connected, "connected", false, "like --alive, but also fail if a proxy is cut off from its group")
	cmd.Flags().BoolVar(&askReady, "ready", false, "check readiness instead, at the admin address")
	cmd.Flags().StringArrayVar(&peers, "spare-among", nil, "wait until the component at the admin address may stop: the others with these DNS `names`, the whole group's first, are ready, or it is not")
	cmd.MarkFlagsMutuallyExclusive("alive", "connected", "ready", "spare-among")
	return cmd
}

func expectsTLS(err error) bool {
	return err != nil && strings.Contains(err.Error(), protocol.PhraseExpectsTLS)
}

// ready returns an error unless /readyz at the admin address addr answers 200.
func ready(ctx context.Context, addr string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/readyz", nil)
	if err != nil {
		return fmt.Errorf("%q is not an address of the form host:port: %w", addr, err)
	}
	direct := http.Transport{DisableKeepAlives: true} // unlike the default transport, it ignores HTTP_PROXY
	res, err := direct.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("%s does not answer over HTTP (--ready needs the component's admin address): %w", addr, err)
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(res.Body, 4<<10))
	return fmt.Errorf("%s is not ready: %s", addr, strings.TrimSpace(string(reason)))
}

// alive returns an error if the process at addr does not respond. It sends QUIT, which needs neither a
// password nor a master and is not delayed by CLIENT PAUSE. With connected, it also returns the error of a proxy
// that is cut off.
func alive(ctx context.Context, addr string, cfg *tls.Config, connected bool) error {
	conn, err := client.Dial(ctx, addr, client.Options{TLS: cfg}) // no check mark: a proxy reports its state only to a QUIT that comes first
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", addr, err)
	}
	defer conn.Close()
	if _, err = conn.Do(ctx, "QUIT"); conn.Broken() != nil || expectsTLS(err) {
		return fmt.Errorf("%s accepted the connection but did not answer QUIT: %w", addr, err)
	}
	if connected && err != nil && strings.HasPrefix(err.Error(), "UNAVAILABLE ") {
		return fmt.Errorf("%s answers: %w", addr, err)
	}
	return nil
}

// health returns an error if the component at addr is unhealthy. An error reply to a query still shows that
// the component is alive, but a rejected login fails the check.
func health(ctx context.Context, out io.Writer, addr string, login client.Options) error {
	conn, err := client.Dial(ctx, addr, login)
	if refused, is := errors.AsType[resp.Error](err); is && !expectsTLS(err) {
		return fmt.Errorf("%s refuses the login as %s: %w; check --user and --password", addr, cmp.Or(login.User, "the default user"), refused)
	}
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", addr, err)
	}
	defer conn.Close()
	if _, err = conn.Do(ctx, "PING"); conn.Broken() != nil || expectsTLS(err) {
		return fmt.Errorf("%s accepted the connection but did not answer PING: %w", addr, err)
	}
	role, _ := conn.Do(ctx, "ROLE") // a proxy forwards ROLE to the master
	if conn.Broken() != nil {
		return fmt.Errorf("%s answers, but reaches no master: `holdfast status` shows what the group waits for", addr)
	}
	switch {
	case strings.HasPrefix(role.Text, "UNAVAILABLE "): // a proxy gave up waiting for a master, because its hold-timeout is shorter than --timeout
		return fmt.Errorf("%s answers, but reaches no master: %s", addr, role.Text)
	case len(role.Elems) == 2 && role.Elems[0].Text == "sentinel":
		return errors.Join(healthOfGroups(ctx, conn, role.Elems[1].Elems), healthOfSentinel(ctx, out, conn))
	case len(role.Elems) > 0:
		return healthOfServer(ctx, out, conn)
	}
	return nil
}

// healthOfServer prints the problems and notices that a node or proxy reports in INFO. Only a proxy's
// problems fail the check, because a failed check may cause a restart, and restarting a node could
// lose data.
func healthOfServer(ctx context.Context, out io.Writer, conn *client.Conn) error {
	info, _ := view.InfoOf(ctx, conn, "INFO", protocol.ProxySection)
	ofProxy := protocol.ParseConditions(info)
	if err := ofProxy.Err(); err != nil {
		return err
	}
	info, _ = view.InfoOf(ctx, conn, "INFO", "replication") // a proxy returns the master's replication section
	if waits := info["holdfast_waits_for"]; waits != "" {
		fmt.Fprintf(out, "%s answers, but waits: %s\n", conn.Addr(), waits)
	}
	printConditions(out, append(ofProxy, protocol.ParseConditions(info)...))
	return nil
}

// healthOfSentinel prints the conditions that a sentinel reports. A failure of its own disk fails the check.
// Problems of nodes do not, because the sentinel is needed to resolve them.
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
		fmt.Fprintf(out, "%s: %s\n", status.Label(c), c.Text)
	}
}

// startupGrace is how long a new sentinel counts as healthy without a leader. It lets an orchestrator start
// the sentinels in sequence, waiting for each to pass its health check.
const startupGrace = 30 // seconds

// healthOfGroups returns an error if SENTINEL CKQUORUM fails for any monitored group.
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
	if info, err := view.InfoOf(ctx, conn, "INFO"); err == nil && isStarting(info) {
		return nil
	}
	return errors.New(strings.Join(problems, "\n"))
}

// isStarting reports whether a sentinel has just been started and has had no leader since.
func isStarting(info map[string]string) bool {
	up, _ := strconv.Atoi(info["uptime_in_seconds"])
	leaderless, err := strconv.Atoi(info["holdfast_raft_leaderless_seconds"])
	return err == nil && up < startupGrace && leaderless >= up-1
}
