package status

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"

	"holdfast/cmd/internal/inforce"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
	"holdfast/election/verdict"
)

// groupStatus holds the replies of all components of a group, and the verdicts on it.
type groupStatus struct {
	view.Group
	verdicts      verdict.Verdicts
	proxySettings []inforce.Component
	lastFailover  *view.Failover // the most recent failover; nil if none is known
}

// askGroup concurrently queries the components of a target, and judges the replies.
func askGroup(ctx context.Context, t target) *groupStatus {
	ctx = view.WithAccess(ctx, t.access)
	var own, named []view.Proxy
	var asked sync.WaitGroup
	asked.Go(func() { own = askOwnProxy(view.WithAccess(ctx, t.proxyAccess), t) })
	asked.Go(func() {
		named = view.All(up.Addrs(t.state.Proxies), func(addr string) view.Proxy { return tryProxy(ctx, addr) })
	})
	g := view.AskGroup(ctx, t.group, up.Addrs(t.state.Nodes), up.Addrs(t.state.Sentinels))
	asked.Wait()
	if g.Proxies = append(own, named...); len(g.Proxies) == 0 {
		g.Proxies = askProxyBeside(ctx, &g, t.entrance)
	}
	return &groupStatus{Group: g, verdicts: g.Judge()}
}

// tryProxy queries a proxy, and sends a write through it.
func tryProxy(ctx context.Context, addr string) view.Proxy {
	var refusal string
	var asked sync.WaitGroup
	asked.Go(func() { refusal = view.TryWrite(ctx, addr) })
	p := view.InspectProxy(ctx, addr)
	asked.Wait()
	p.Refusal = refusal
	return p
}

// askOwnProxy queries this machine's proxy, unless the user has named it. It leaves out a proxy that need not
// run and does not, and one that admits only applications: that is no fault.
func askOwnProxy(ctx context.Context, t target) []view.Proxy {
	if t.ownProxy == "" || slices.Contains(up.Addrs(t.state.Proxies), t.ownProxy) {
		return nil
	}
	p := tryProxy(ctx, t.ownProxy)
	if isRefused(p.Err) || isUntrusted(p.Err) || !t.required && errors.Is(p.Err, syscall.ECONNREFUSED) {
		return nil
	}
	return []view.Proxy{p}
}

// isUntrusted reports whether the two ends of a TLS connection do not trust each other. An expired certificate
// of the proxy does not count, because applications reject it too.
func isUntrusted(err error) bool {
	if invalid, is := errors.AsType[x509.CertificateInvalidError](err); is && invalid.Reason == x509.Expired {
		return false
	}
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	op, _ := errors.AsType[*net.OpError](err)
	return unverified || unknown || op != nil && op.Op == "remote error"
}

// summary returns the group's state in a few words, and what the group is waiting for. A missing leader comes first,
// because without one the topology may be stale.
func (p *groupStatus) summary() (state, waits string) {
	switch t := p.Topology; {
	case p.verdicts.Leaderless != "":
		return "no sentinel leads", p.verdicts.Leaderless
	case t.Phase != topology.Stable:
		return string(t.Phase), t.Reason
	case !p.verdicts.Healthy:
		return "stable but impaired", t.Reason
	default:
		return "stable", t.Reason
	}
}

// report describes the group. The state has the process IDs.
func (p *groupStatus) report(state *up.State) *report {
	r := newReport(p.findings())
	r.Latency = p.verdicts.Latency
	r.Verdicts, r.Healthy, r.BackEnd, r.Group, r.LastFailover = &p.verdicts, p.verdicts.Healthy, holdfastBackEnd, p.Name, p.lastFailover
	if t := p.Topology; p.Err == nil {
		r.Group, r.Epoch, r.Master, r.WriteAcks, r.Degraded = t.Group, t.Epoch, t.Master.Addr, t.WriteAcks, t.Degraded && !r.Healthy
		r.State, r.Waits = p.summary()
	} else {
		p.explainNoTopology(r)
	}
	r.addNodes(state.Nodes, &p.Group)
	r.addSentinels(state.Sentinels, p.Sentinels)
	r.markStopped()
	r.addProxies(state.Proxies, p.Proxies)
	r.Notes.addVersions(p)
	r.Notes.addDisks(p)
	r.Notes.addRefusals(&p.Group)
	r.Notes.addWaits(p.Nodes)
	r.Notes.addRefusedNodes(p.Sentinels)
	r.Notes.addSilentSentinels(p.Sentinels)
	return r
}

func (p *groupStatus) explainNoTopology(r *report) {
	r.Error = p.Err.Error()
	switch {
	case slices.ContainsFunc(p.Sentinels, func(s view.Sentinel) bool { return s.Err == nil || isRefused(s.Err) || whyExpired(s.Err) != "" }):
	case slices.ContainsFunc(p.Sentinels, func(s view.Sentinel) bool { return isUntrusted(s.Err) }):
		r.Waits = "the sentinels and this command do not accept each other's certificates: run it on a machine of the group, " +
			"or give --tls-group-ca, or --cacert, --cert and --key for the sentinels"
	default:
		r.Waits = "no sentinel answers; if they are down, no failover is possible: start the sentinels again, each with its own file and dir; " +
			"if they run, this host does not reach them: run the command on a machine of the group"
	}
	if slices.ContainsFunc(p.Sentinels, func(s view.Sentinel) bool { return s.Err == nil && s.ID == "" }) {
		r.Notes.addf("backend", "behind Redis Sentinel, status needs a running proxy: name one with --proxy")
	}
}

// printGroup prints the whole report. An outage stands apart only on a terminal, because scripts take the master from
// the first line. If the report would scroll, it ends with what matters most.
func printGroup(w io.Writer, r *report, terminal *Terminal) {
	var outage, verdicts, notices, tables strings.Builder
	var printed paragraphs
	if o := r.Outage; o.Summary != "" && terminal != nil {
		printWrapped(&outage, o.Summary)
		printWrapped(&outage, o.Advice+"\n")
	}
	printDigest(&notices, printVerdicts(&verdicts, r, &printed, terminal != nil))
	printLastFailover(&notices, r.LastFailover, r.At)
	printComponents(&tables, r, &printed)
	text := outage.String() + verdicts.String() + notices.String() + tables.String()
	if terminal != nil && terminal.scrolls(text) {
		text = strings.Trim(tables.String()+notices.String()+"\n"+verdicts.String()+"\n"+outage.String(), "\n") + "\n"
	}
	fmt.Fprint(w, text)
}

// printVerdicts prints the summary and the verdicts. It returns the findings that remain to be printed.
func printVerdicts(w io.Writer, r *report, printed *paragraphs, terminal bool) verdict.Digest {
	v := r.Verdicts
	printSummary(w, r, printed)
	if v.Outage.Summary != "" && !terminal {
		fmt.Fprintf(w, "  %s\n  %s\n", v.Outage.Summary, v.Outage.Advice)
	}
	if v.Site.Summary != "" {
		fmt.Fprintf(w, "  %s\n", v.Site.Summary)
	}
	shorten := func(all []verdict.Entry) (rest []verdict.Entry) {
		for _, e := range all {
			if !slices.Contains(v.Outage.Notices, e.Text) {
				e.Text = printed.once(e.Kind, e.Text)
				rest = append(rest, e)
			}
		}
		return rest
	}
	found := verdict.Digest{Problems: shorten(r.Problems), Notices: shorten(r.Notices)}
	if !terminal { // a script may read only the verdicts, so they keep their own reasons, and refer to no other line
		printed.references, printed.closed = nil, true
	}
	for _, n := range r.Nodes {
		if n.State == stateRefused {
			printed.known = append(printed.known, " ("+n.Error+"): "+n.Advice)
		}
	}
	printVerdict := func(name string, v verdict.Verdict) { // one line, for scripts too
		fmt.Fprintf(w, "  %s: %s (%s)\n", name, v.Answer, strings.Join(strings.Fields(printed.once(name, v.Reason)), " "))
	}
	printVerdict("serving", v.Serving)
	printVerdict("quorum", v.Quorum)
	printVerdict("failover possible", v.Failover)
	printVerdict("whole", v.Whole)
	fmt.Fprintf(w, "  backup: %s (%s)\n", v.Backup.State, v.Backup.Reason)
	fmt.Fprintf(w, "  copies: %s (%s)\n", v.Copies.State, v.Copies.Reason)
	fmt.Fprintf(w, "  upgrade: %s (%s)\n", v.Upgrade.State, v.Upgrade.Reason)
	fmt.Fprintf(w, "  reads: %s\n", v.Reads.Summary)
	fmt.Fprintf(w, "  latency: %s\n", r.Latency.Summary)
	return found
}

func printSummary(w io.Writer, r *report, printed *paragraphs) {
	master := "no master"
	if r.Master != "" {
		master = "master " + r.Master
	}
	if slices.ContainsFunc(r.Nodes, func(n nodeRow) bool { return n.Addr == r.Master && n.State != stateUp && n.State != stateRefused }) {
		master += " (no answer)"
	}
	summary := fmt.Sprintf("%s, epoch %d, %s, write-acks %d", r.State, r.Epoch, master, r.WriteAcks)
	if r.Degraded {
		summary += " (degraded: replicas are missing)"
	}
	fmt.Fprintf(w, "group %s: %s\n", r.Group, cmp.Or(r.Error, summary))
	if r.Waits != "" {
		fmt.Fprintf(w, "  waits: %s\n", printed.once("waits", r.Waits))
	}
	if line := r.Notes.lines("backend"); line != "" {
		fmt.Fprint(w, "  ", line)
	}
	if f := r.Floating; f.Holder != "" {
		fmt.Fprintf(w, "  floating address: %s, held by %s\n", f.Address, f.Holder)
	}
}
