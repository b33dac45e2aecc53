// Package status implements "holdfast status". It locates a group, queries its components through package
// view, and prints a summary, the problems that they report, and a table for each kind of component.
// Other back ends, such as a Redis Cluster, are shown as the proxies see them.
//
// The components are queried independently, so the report is not an atomic snapshot of the group.
package status

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

const pollEvery = 200 * time.Millisecond

// ErrUnhealthy means that the group needs attention. The printed report has the details.
var ErrUnhealthy = errors.New("the group is unhealthy")

// Options select the group to report on. Sentinels take precedence over Dir, and Dir over File unless
// FileGiven is set.
type Options struct {
	Sentinels []string // addresses of the sentinels to query
	Group     string   // name of the group; used with Sentinels
	Dir       string   // directory of "holdfast up"
	File      string   // configuration file of a proxy

	DirGiven, FileGiven bool // the user chose Dir or File explicitly

	Proxies []string      // addresses of additional proxies to query
	Wait    time.Duration // how long to wait for the group to become fully available

	// Access returns the credentials and TLS settings for querying the components. Its argument holds
	// the settings found in the proxy's configuration file, if that file was read.
	Access func(fromFile view.Access) (view.Access, error)
}

// Run prints the status of a group to w.
func Run(ctx context.Context, o Options, w io.Writer) error {
	began := time.Now()
	t, err := o.awaitTarget(ctx)
	if err != nil {
		return err
	}
	access, err := o.Access(t.access)
	if err != nil {
		return err
	}
	proxyAccess, err := o.Access(t.proxyAccess)
	if err != nil {
		return err
	}
	proxyAccess.Sentinels = access.Sentinels
	if ctx := view.WithAccess(ctx, proxyAccess); len(t.state.Sentinels) == 0 || followsRedisSentinel(ctx, t.proxies, addrs(t.state.Sentinels)) {
		return reportEndpoint(ctx, t.proxies, o.Wait, w)
	}
	ctx = view.WithAccess(ctx, access)
	t.state.Proxies = append(t.state.Proxies, processes(o.Proxies)...)
	missing := await(ctx, o.waitLeft(began), func() error { return missingOfGroup(ctx, t.group, *t.state) })
	if err := report(ctx, t.group, t.state, w); err != nil || missing == nil {
		return err
	}
	return fmt.Errorf("after %v the group is not fully available: %w", o.Wait, missing)
}

// waitLeft returns what remains of o.Wait. Unless o.Wait is 0, that is enough for one more poll.
func (o *Options) waitLeft(began time.Time) time.Duration {
	return max(o.Wait-time.Since(began), min(o.Wait, pollEvery))
}

// missingOfGroup returns nil if the group is fully available. state is a copy, because askGroup fills in
// the node list, which may change before the next poll.
func missingOfGroup(ctx context.Context, group string, state up.State) error {
	if err := view.Whole(ctx, group, addrs(state.Nodes), addrs(state.Sentinels), addrs(state.Proxies)); err != nil {
		return err
	}
	return askGroup(ctx, group, &state).findings().err()
}

// await polls until check returns nil. On timeout it returns the last error.
func await(ctx context.Context, timeout time.Duration, check func() error) (missing error) {
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline); {
		if missing = check(); missing == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollEvery):
		}
	}
	return missing
}

// report queries the group and prints the result.
func report(ctx context.Context, group string, state *up.State, w io.Writer) error {
	p := askGroup(ctx, group, state)
	healthy := printGroup(w, p)
	printVersions(w, p)
	printDisks(w, p)
	printRefusals(w, p)
	printNodes(w, state.Nodes, p)
	printSentinels(w, state.Sentinels, p.sentinels)
	if len(state.Proxies) > 0 {
		printProxies(w, state.Proxies, p.proxies)
	}
	if !healthy {
		return ErrUnhealthy
	}
	return nil
}

// processes converts addresses to processes with an unknown PID.
func processes(addrs []string) []up.Process {
	var all []up.Process
	for _, addr := range addrs {
		all = append(all, up.Process{Addr: addr})
	}
	return all
}

func addrs(components []up.Process) []string {
	var all []string
	for _, p := range components {
		all = append(all, p.Addr)
	}
	return all
}
