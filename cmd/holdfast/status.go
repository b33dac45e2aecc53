package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

func statusCommand() *cobra.Command {
	var at groupPlace
	var patience time.Duration
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the nodes, sentinels and proxies of a running group, and what they wait for",
		Long: `Status shows the roles, epochs and offsets of a group, what each part waits for, and what
to do about it. It exits 0 when the group has a master that serves, sentinels that can
replace it, and no problem: a condition in which clients are not served or a node cannot
rejoin. With --wait it first waits until nothing is missing: every part answers, every
node follows the master, and as many as should be confirm its writes.

It asks all parts of the group that "holdfast up" runs in this directory. Where none does,
it asks the group of this machine's proxy, as ` + proxyFile + ` says. --dir, --file
and --sentinel name another group. --proxy names proxies to ask as well.`,
		Example: `  holdfast status
  holdfast status --wait 1m
  holdfast status --sentinel 10.0.0.1:26379,10.0.0.2:26379,10.0.0.3:26379`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, group, state, err := at.find(cmd.Context(), cmd.Flags())
			if err != nil {
				return err
			}
			missing := awaitWhole(ctx, group, state, patience)
			if err := statusOf(ctx, group, state, os.Stdout); err != nil || missing == nil {
				return err
			}
			return fmt.Errorf("after %v the group is not whole: %w", patience, missing)
		},
	}
	at.register(cmd.Flags())
	cmd.Flags().StringSliceVar(&at.proxies, "proxy", nil, "also ask these proxies (host:port)")
	cmd.Flags().DurationVar(&patience, "wait", 0, "wait for up to this time until the group is whole; exit 1 if it is not")
	return cmd
}

// awaitWhole waits until nothing is missing from the group, and returns what is after that time.
func awaitWhole(ctx context.Context, group string, state *up.State, patience time.Duration) (missing error) {
	const often = 200 * time.Millisecond
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if missing = view.Whole(ctx, group, addrs(state.Nodes), addrs(state.Sentinels), addrs(state.Proxies)); missing == nil {
			parts := *state // askGroup adds the nodes, which may still change
			missing = askGroup(ctx, group, &parts).findings().err()
		}
		if missing == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(often):
		}
	}
	return missing
}

// statusOf prints the parts in state. If state names no nodes, it prints those of the topology.
func statusOf(ctx context.Context, group string, state *up.State, w io.Writer) error {
	p := askGroup(ctx, group, state)
	well := printGroup(w, p)
	printVersions(w, p)
	printDisks(w, p)
	printRefusals(w, p)
	printNodes(w, state.Nodes, p)
	printSentinels(w, state.Sentinels, p.sentinels)
	if len(state.Proxies) > 0 {
		printProxies(w, state.Proxies, p.proxies)
	}
	if !well {
		return exitStatus(1)
	}
	return nil
}

// processes are parts of which only the address is known.
func processes(addrs []string) []up.Process {
	var all []up.Process
	for _, addr := range addrs {
		all = append(all, up.Process{Addr: addr})
	}
	return all
}

func addrs(parts []up.Process) []string {
	var all []string
	for _, p := range parts {
		all = append(all, p.Addr)
	}
	return all
}

func table(w io.Writer, head string) *tabwriter.Writer {
	fmt.Fprintln(w)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, head)
	return t
}

func printNodes(w io.Writer, parts []up.Process, p *groupStatus) {
	nodes := p.nodes
	var head int64 // the master's offset: what the others are behind
	for _, n := range nodes {
		if n.Role == "master" {
			head = max(head, n.Offset)
		}
	}
	t := table(w, "NODE\tPID\tROLE\tLINK\tEPOCH\tOFFSET\tBEHIND\tKEYS")
	for i, n := range nodes {
		if n.Err != nil {
			state, why, _ := strings.Cut(silence(n.Err), ": ")
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t–\t–\t–\t–\n", n.Addr, pid(parts[i]), state, why)
			continue
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%d\t%s\t%d\n", n.Addr, pid(parts[i]), role(n, p.topology), link(n),
			n.Epoch, n.Offset, behind(n, head), n.Keys)
	}
	t.Flush()
	printWaits(w, nodes)
}

// role is the role that a node reports, and a remark if the group says otherwise.
func role(n view.Node, topo *topology.Topology) string {
	name := map[string]string{"master": "master", "slave": "replica"}[n.Role]
	if name == "replica" && n.Master == "" {
		name = "none yet"
	}
	if topo != nil && topo.Phase == topology.Stable && (n.Role == "master") != (topo.Master.Addr == n.Addr) {
		name += " (the group disagrees)"
	}
	return name
}

func link(n view.Node) string {
	switch {
	case n.Role == "master":
		return fmt.Sprintf("%d replicas", n.Replicas)
	case n.Master == "":
		return "–"
	case n.LinkUp:
		return "up to " + n.Master
	}
	return "down to " + n.Master
}

func behind(n view.Node, head int64) string {
	if n.Role == "master" || head == 0 {
		return "–"
	}
	return fmt.Sprintf("%d bytes", max(head-n.Offset, 0))
}

func printSentinels(w io.Writer, parts []up.Process, sentinels []view.Sentinel) {
	printRefusedNodes(w, sentinels)
	printSilentSentinels(w, sentinels)
	t := table(w, "SENTINEL\tPID\tID\tLEADER\tTERM")
	for i, s := range sentinels {
		if s.Err != nil {
			fmt.Fprintf(t, "%s\t%s\t–\t%s\t–\n", s.Addr, pid(parts[i]), silence(s.Err))
			continue
		}
		leader := s.Leader
		switch leader {
		case "":
			leader = "none known"
		case s.ID:
			leader = "itself"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\n", s.Addr, pid(parts[i]), s.ID, leader, s.Term)
	}
	t.Flush()
}

func printProxies(w io.Writer, parts []up.Process, proxies []view.Proxy) {
	t := table(w, "PROXY\tPID\tANSWERS")
	for i, p := range proxies {
		answers := fmt.Sprintf("in %.1f ms", float64(p.Took.Microseconds())/1000)
		if p.Err != nil {
			answers = silence(p.Err)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", p.Addr, pid(parts[i]), answers)
	}
	t.Flush()
}

func pid(p up.Process) string {
	if p.PID == 0 {
		return "–"
	}
	return fmt.Sprint(p.PID)
}

// silence says why a part has not answered: it is down, or refuses who asks.
func silence(err error) string {
	if isRefused(err) {
		return "refused: " + short(err)
	}
	return "down: " + short(err)
}

func isRefused(err error) bool {
	_, refused := errors.AsType[*view.Refused](err)
	return refused
}

// short is the innermost error, since the table already has the address.
func short(err error) string {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return "no answer within " + view.Patience.String()
	}
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return strings.TrimSpace(err.Error())
}
