package status

import (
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
	"time"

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
	g.Proxies = append(own, named...)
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

// isSilent reports whether the node at addr did not answer.
func (p *groupStatus) isSilent(addr string) bool {
	return slices.ContainsFunc(p.Nodes, func(n view.Node) bool { return n.Addr == addr && n.Err != nil && !isRefused(n.Err) })
}

// printGroup prints the whole report. An outage stands apart only on a terminal, because scripts take the master from
// the first line. If the report would scroll, it ends with what matters most.
func printGroup(w io.Writer, p *groupStatus, state *up.State, terminal *Terminal) {
	var outage, verdicts, notices, tables strings.Builder
	var printed paragraphs
	if o := p.verdicts.Outage; o.Summary != "" && terminal != nil {
		printWrapped(&outage, o.Summary)
		printWrapped(&outage, o.Advice+"\n")
	}
	printVerdicts(&verdicts, p, &printed, terminal != nil).print(&notices)
	printLastFailover(&notices, p, time.Now())
	printComponents(&tables, p, state, &printed)
	text := outage.String() + verdicts.String() + notices.String() + tables.String()
	if terminal != nil && terminal.scrolls(text) {
		text = strings.Trim(tables.String()+notices.String()+"\n"+verdicts.String()+"\n"+outage.String(), "\n") + "\n"
	}
	fmt.Fprint(w, text)
}

// printVerdicts prints the summary and the verdicts. It returns the findings that remain to be printed.
func printVerdicts(w io.Writer, p *groupStatus, printed *paragraphs, terminal bool) findings {
	v := &p.verdicts
	if p.Err != nil {
		printNoTopology(w, p)
	} else {
		printSummary(w, p, printed)
	}
	if v.Outage.Summary != "" && !terminal {
		fmt.Fprintf(w, "  %s\n  %s\n", v.Outage.Summary, v.Outage.Advice)
	}
	if v.Site.Summary != "" {
		fmt.Fprintf(w, "  %s\n", v.Site.Summary)
	}
	found := slices.DeleteFunc(p.findings(), func(f finding) bool { return slices.Contains(v.Outage.Notices, f.Text) })
	for i, f := range found {
		found[i].Text = printed.once(f.Kind, f.Text)
	}
	if !terminal { // a script may read only the verdicts, so they keep their own reasons, and refer to no other line
		printed.references, printed.closed = nil, true
	}
	for _, n := range p.Nodes {
		if r, is := errors.AsType[*view.Refused](n.Err); is {
			printed.known = append(printed.known, r.Error()[strings.Index(r.Error(), " ("):])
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
	return found
}

func printNoTopology(w io.Writer, p *groupStatus) {
	fmt.Fprintf(w, "group %s: %v\n", p.Name, p.Err)
	if !slices.ContainsFunc(p.Sentinels, func(s view.Sentinel) bool { return s.Err == nil || isRefused(s.Err) || whyExpired(s.Err) != "" }) {
		fmt.Fprintln(w, "  waits: no sentinel answers, so no failover is possible: start the sentinels again, each with its own file and dir")
	}
	if slices.ContainsFunc(p.Sentinels, func(s view.Sentinel) bool { return s.Err == nil && s.ID == "" }) {
		fmt.Fprintln(w, "  behind Redis Sentinel, status needs a running proxy: name one with --proxy")
	}
}

func printSummary(w io.Writer, p *groupStatus, printed *paragraphs) {
	t := p.Topology
	master := "no master"
	if t.Master.Addr != "" {
		master = "master " + t.Master.Addr
		if p.isSilent(t.Master.Addr) {
			master += " (no answer)"
		}
	}
	degraded := ""
	if t.Degraded && !p.verdicts.Healthy {
		degraded = " (degraded: replicas are missing)"
	}
	state, waits := p.summary()
	fmt.Fprintf(w, "group %s: %s, epoch %d, %s, write-acks %d%s\n", t.Group, state, t.Epoch, master, t.WriteAcks, degraded)
	if waits != "" {
		fmt.Fprintf(w, "  waits: %s\n", printed.once("waits", waits))
	}
	if f := p.verdicts.Floating; f.Holder != "" {
		fmt.Fprintf(w, "  floating address: %s, held by %s\n", f.Address, f.Holder)
	}
}
