package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/netio/admin"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// startAdmin starts the HTTP server for /metrics, /healthz and the status page. It runs until the
// proxy stops.
func (p *Proxy) startAdmin() error {
	if p.cfg.Admin == "" {
		return nil
	}
	ln, err := p.listenAdmin()
	if err != nil {
		return fmt.Errorf("cannot serve admin HTTP requests (/metrics, /healthz): %w", netio.Advised(err))
	}
	p.admin = ln
	page := p.startPage()
	server := admin.Serve(ln, admin.Options{
		Part: "proxy", Metrics: page.WithVerdicts(p), Health: func() error { return cmp.Or(p.stranded(), p.conditions().Err()) }, Log: p.log,
		Ready: func() error { return p.readiness.check(p) },
		Live:  p.stranded,
		Pages: page.Routes(),
	})
	p.spawn(func() {
		<-p.stop
		server.Close()
	})
	return nil
}

// adminAddr is the name under which the admin listener is passed to the new process during a reload.
const adminAddr = "admin://"

// listenAdmin listens on the admin address. During a reload it reuses the previous process's listener.
func (p *Proxy) listenAdmin() (net.Listener, error) {
	if p.predecessor != nil {
		return p.predecessor.admin.Listen("tcp", p.cfg.Admin)
	}
	return new(netio.Inherited).Listen("tcp", p.cfg.Admin)
}

// health reports why requests cannot be served now; nil when they can.
func (p *Proxy) health() error {
	switch t := p.watch.Current(); {
	case len(p.cfg.Cluster) > 0:
		return p.clusterHealth()
	case t == nil:
		return errors.New("no sentinel has reported a master yet" + p.source.ErrorSummary())
	case !t.Serves() && t.Reason != "":
		return errors.New(t.Reason)
	case !t.Serves():
		return fmt.Errorf("no master serves: group %s is in phase %s", t.Group, t.Phase)
	default:
		if err := p.unreached(t.Master.Addr); err != nil {
			return err
		}
		return p.unanswered(t)
	}
}

// unanswered returns an error if the master has stopped answering polls. This is the only way for an idle
// proxy to notice a network partition.
func (p *Proxy) unanswered(t *topology.Topology) error {
	const limit = 3 * time.Second
	if silence := p.polled.silence(t.Master.Addr); len(t.Replicas) > 0 && silence > limit {
		return fmt.Errorf("the master %s has not answered for %v", t.Master.Addr, silence.Round(time.Second))
	}
	return nil
}

// unreached reports why the master cannot be reached; nil when it can.
func (p *Proxy) unreached(addr string) error {
	why := p.source.LastError(addr)
	if why == "" {
		return nil
	}
	return errors.New(why + p.source.NoFailoverReason())
}

// conditions collects the problems and notices that `holdfast status` and /healthz report for this
// proxy. It must not block, because any goroutine may call it, including an event loop.
func (p *Proxy) conditions() (cs protocol.Conditions) {
	if err := p.health(); err != nil {
		cs.Problemf("no-master", "%v", err)
	}
	if err := p.source.Stranded(func() bool { return p.health() == nil }); err != nil { // p.stranded would block
		cs.Problemf("stranded", "%v", err)
	}
	p.source.ReportGroup(&cs)
	p.polled.reportReplicas(&cs, p.watch.Current(), p.policy)
	p.source.ReportSentinels(&cs)
	p.reportCluster(&cs)
	p.rehearsed.Report(&cs)
	return cs
}

// reportReplicas adds a health condition to cs for each replica that the sentinels consider up, but
// that this proxy avoids for reads.
func (p *polls) reportReplicas(cs *protocol.Conditions, t *topology.Topology, policy route.Policy) {
	if t == nil || policy == route.MasterOnly {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var up []freshness.Health
	for _, r := range t.Replicas {
		if r.Up {
			up = append(up, p.all[r.Addr].health)
			p.all[r.Addr].health.Report(cs, r.Addr)
		}
	}
	if policy == route.ReplicaOnly && len(up) > 0 && slices.Min(up) > freshness.Slow {
		cs.Problemf("no-replica", "reads are blocked because read-policy is replica and no replica is available: repair one, or use prefer-replica")
	}
}

var infoCommand = command.Lookup([]byte("info"))

// asksForConditions reports whether an INFO request names only the proxy section. The proxy answers
// such a request itself, even when it cannot reach a master.
func asksForConditions(args [][]byte) bool {
	return len(args) == 2 && is(args[1], protocol.ProxySection)
}

func answerConditions(c *client, _ [][]byte) bool {
	p := c.loop.proxy
	text := "# Proxy\r\nbackend:" + p.backEnd() + "\r\n" + p.reportShards().infoLines()
	if p.rehearses() {
		text += p.rehearsed.InfoLines()
	}
	return c.reply(resp.AppendVerbatim(nil, c.proto(), "txt", text+p.conditions().InfoLines()))
}
