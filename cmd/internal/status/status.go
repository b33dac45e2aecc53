// Package status implements "holdfast status". It locates a group, queries its components through package
// view, and prints the verdicts on it, the problems that they report, and a table for each kind of component.
// Other back ends, such as a Redis Cluster, are shown as the proxies see them.
//
// The components are queried independently, so the report is not an atomic snapshot of the group.
package status

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"holdfast/cmd/internal/inforce"
	"holdfast/cmd/internal/poll"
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

	Entrance    string        // the one of Sentinels or Proxies that the user has named in place of the group
	Proxies     []string      // addresses of additional proxies to query
	OnlyProxies bool          // leave out whatever runs on this machine
	Wait        time.Duration // how long to wait for the group to be whole
	JSON        bool          // print JSON instead of text
	Terminal    *Terminal     // nil unless the output goes to one

	// Access returns the credentials and TLS settings for querying the components. Its argument holds
	// the settings found in the proxy's configuration file, if that file was read.
	Access func(fromFile view.Access, proxies ...string) (view.Access, error)
}

// Run prints the status of a group to w.
func Run(ctx context.Context, o Options, w io.Writer) error {
	began := time.Now()
	t, err := o.find(ctx)
	if err != nil {
		return reportFailure(w, o, err)
	}
	if ctx := view.WithAccess(ctx, t.proxyAccess); len(t.state.Sentinels) == 0 || followsRedisSentinel(ctx, t.proxies, up.Addrs(t.state.Sentinels)) {
		return reportEndpoint(ctx, t.proxies, o.waitLeft(began), o, w)
	}
	var p *groupStatus
	_ = await(ctx, o.waitLeft(began), func() error { // the report has the outcome
		if p != nil && t.required { // a machine that is starting may have changed its files, as for TLS
			t = o.reread(t)
		}
		if p = askGroup(ctx, t); !p.verdicts.Whole.Holds() {
			return ErrUnhealthy
		}
		return nil
	})
	if p == nil {
		p = askGroup(ctx, t)
	}
	if err := t.checkGroup(&p.Group); err != nil {
		return reportFailure(w, o, err)
	}
	p.lastFailover = view.LastFailover(view.WithAccess(ctx, t.access), p.Answering(), t.group)
	if p.verdicts.Serving.Holds() {
		latency := askLatency(t.loggedIn(ctx), p.Group)
		p.proxySettings = inforce.Proxies(t.loggedIn(ctx), &p.Group)
		p.verdicts.Latency = <-latency
	}
	if err := p.report(t.state).write(w, o); err != nil {
		return err
	}
	switch {
	case o.Wait > 0 && !p.verdicts.Whole.Holds():
		return fmt.Errorf("after %v the group is not fully available: %s", o.Wait, p.verdicts.Whole.Reason)
	case o.Wait <= 0 && !p.verdicts.Healthy:
		return ErrUnhealthy
	}
	return nil
}

// complete adds the user's proxies, credentials and TLS settings to t.
func (o *Options) complete(t target) (_ target, err error) {
	t.state.Proxies = append(t.state.Proxies, processes(o.Proxies)...)
	if t.access, err = o.Access(t.access, up.Addrs(t.state.Proxies)...); err != nil {
		return t, err
	}
	plain := t.ownProxy != "" && t.proxyAccess.TLS == nil
	if t.proxyAccess, err = o.Access(t.proxyAccess, o.Proxies...); plain { // --tls is meant for the others
		t.proxyAccess.TLS = nil
	}
	t.proxyAccess.Sentinels = t.access.Sentinels
	return t, err
}

// reread returns the target as the files describe it now, or else old.
func (o *Options) reread(old target) target {
	t, err := o.locate()
	if err == nil {
		t, err = o.complete(t)
	}
	if err != nil {
		return old
	}
	return t
}

// waitLeft returns what remains of o.Wait. Unless o.Wait is 0, that is enough for one more poll.
func (o *Options) waitLeft(began time.Time) time.Duration {
	return max(o.Wait-time.Since(began), min(o.Wait, pollEvery))
}

// await polls until check returns nil. On timeout it returns the last error.
func await(ctx context.Context, timeout time.Duration, check func() error) (missing error) {
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline); {
		if missing = check(); missing == nil {
			return nil
		}
		if !poll.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
	return missing
}

// printComponents prints the state of each component.
func printComponents(w io.Writer, r *report, printed *paragraphs) {
	fmt.Fprint(w, r.Notes.lines("versions", "disks"), strings.NewReplacer(printed.references...).Replace(r.Notes.lines("login")))
	printNodes(w, r.Nodes)
	fmt.Fprint(w, r.Notes.lines("waits", "members"))
	printSentinels(w, r.Sentinels)
	if len(r.Proxies) > 0 {
		printProxies(w, r.Proxies)
	}
	printListedProxies(w, r.Upgrade.Proxies)
	printStages(w, r.Latency)
}

// processes converts addresses to processes with an unknown PID.
func processes(addrs []string) []up.Process {
	var all []up.Process
	for _, addr := range addrs {
		all = append(all, up.Process{Addr: addr})
	}
	return all
}
