package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// stopping lists the kinds of problems during which no write succeeds, whoever reports them.
var stopping = []string{"no-master", "master-busy", "master-stuck", "replica-reading", "site-fenced", "writes-unconfirmed"}

func stopsWrites(c protocol.Condition) bool { return c.Problem && slices.Contains(stopping, c.Kind) }

// serving tells whether a write succeeds: each proxy must reach the master, the master must accept the write,
// and enough holders must acknowledge it. A standby needs the same for its source's writes, but refuses the clients'.
// A floating address needs a holder that can serve.
func (g *group) serving(findings []Finding) Verdict {
	t, m := g.Topology, &g.master
	if !t.Serves() {
		return No.because("no master serves: %s", cmp.Or(t.Reason, g.leaderless, "the group is in phase "+string(t.Phase)))
	}
	for _, f := range findings {
		blocksMaster := f.Problem && f.Kind == "engine-held" && !g.isReplica(f.From)
		if stopsWrites(f.Condition) || blocksMaster {
			return No.because("%s: %s", f.From, f.Text)
		}
	}
	serves := "accepts writes"
	if g.site.isStandby() {
		serves = "serves only reads"
	}
	through := "the master " + m.Addr + " " + serves + "; no proxy was asked"
	var proxies []string
	for _, p := range g.Proxies {
		if why := g.proxyFailure(&p); why != "" {
			return No.because("%s", why)
		}
		if slices.ContainsFunc(g.replicas, func(n node) bool { return n.Addr == p.Master }) { // that node admits a write, but never confirms it
			return No.because("%s still sends writes to the former master %s: check the network between it and the sentinels", p.name(), p.Master)
		}
		proxies = append(proxies, p.name())
		through = "the master " + serves + " through " + strings.Join(proxies, ", ")
	}
	if m.Err != nil {
		return Unknown.because("the master %s does not answer: %v", m.Addr, m.Err)
	}
	if why := g.refusal(); why != "" {
		return No.because("the master %s refuses writes: %s", m.Addr, why)
	}
	if confirming := g.holdersAmong(func(n *node) bool { return g.notReplicating(n) == "" }); confirming < t.WriteAcks {
		return Unknown.because("each write needs %s, and only %d can be shown to confirm it%s", count(t.WriteAcks, "replica"), confirming, g.excuses(g.notReplicating))
	}
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Problem && f.Kind == protocol.KindAddressUnserved }) && g.unserved != "" {
		return No.because("%s", g.unserved)
	} else if g.unserved != "" {
		return Unknown.because("%s", g.unserved)
	}
	for _, f := range findings {
		if f.Problem && f.Kind == "master-unreachable" { // as when its disk hangs, for which the probe's write does not wait
			return No.because("%s: %s", f.From, f.Text)
		}
	}
	return Yes.because("%s", through)
}

// proxyFailure returns how a proxy has failed the caller's test, or "".
func (g *group) proxyFailure(p *Proxy) string {
	switch {
	case p.Err != nil:
		return fmt.Sprintf("%s does not answer: %v", p.name(), p.Err)
	case p.Refusal != "" && !(g.site.isStandby() && strings.HasPrefix(p.Refusal, "READONLY ")):
		return fmt.Sprintf("a write through %s fails: %s", p.name(), p.Refusal)
	}
	return ""
}

func (g *group) isReplica(from string) bool {
	return strings.HasPrefix(from, "node ") && from != "node "+g.master.Addr
}

// refusal returns why the master refuses writes, or "". The last cases are for nodes of earlier releases.
func (g *group) refusal() string {
	switch info := g.master.Info; {
	case g.master.isAnotherProcess():
		return "another process answers at its address"
	case info["role"] != "master" || info["holdfast_serving"] == "0":
		return "it has not taken its role"
	case info["holdfast_lease_left_ms"] == "0":
		return "no sentinel renews its lease"
	case info["holdfast_refuses_writes"] != "":
		return info["holdfast_refuses_writes"]
	case info["aof_last_write_status"] == "err" || g.Topology.Code().IsMasterDisk():
		return "it cannot write to its disk"
	case int(info.Int("min_slaves_good_slaves")) < g.master.minReplicas():
		return "it has fewer replicas than min-replicas-to-write"
	}
	return ""
}

// excuses returns a message suffix that names each replica for which why returns a reason.
func (g *group) excuses(why func(*node) string) (text string) {
	for i := range g.replicas {
		if reason := why(&g.replicas[i]); reason != "" {
			text += "; " + g.replicas[i].Addr + " " + reason
		}
	}
	return text
}
