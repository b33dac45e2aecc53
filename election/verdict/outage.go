package verdict

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Outage says which machines, nodes and sentinels are down. It is zero if none is known to be.
//
//  1. A node or sentinel is down if neither the caller nor any sentinel that answers hears it. A rejection counts as
//     an answer. So a broken link, a password or a certificate does not look like an outage.
//  2. A machine is down if its sentinel and its nodes are, unless the caller has an answer from its proxy.
//  3. Without a leader, the caller may be the one that is cut off, and the summary and the advice say so.
type Outage struct {
	Summary string   `json:"summary"`           // what is down, and what that means for the group
	Advice  string   `json:"advice"`            // what to do
	Notices []string `json:"notices,omitempty"` // the texts of the notices that Summary replaces
	Stopped []string `json:"stopped,omitempty"` // the addresses of the nodes and sentinels that have stopped cleanly
}

func (g *group) outage(v *Verdicts) (o Outage) {
	hosts, others := g.down()
	names := slices.Concat(hosts, others)
	if len(names) == 0 {
		return o
	}
	subject, is, has, it, state := names[0], " is ", " has been ", "it", "down"
	if last := len(names) - 1; last > 0 {
		subject, is, has, it = strings.Join(names[:last], ", ")+" and "+names[last], " are ", " have been ", "them"
	}
	cutOff := g.leaderless != "" || g.deaf != "" || len(g.voters)-len(hosts) < g.majority()
	if cutOff {
		state, o.Advice = "down or cut off from here", "First check the status on the other machines, which may still serve. "
	}
	consequence, serves, fragile := g.consequence(*v, cutOff)
	if len(hosts) == 0 {
		subject = "T" + subject[1:]
	}
	stopped := g.stoppedAmong(names)
	o.Stopped = slices.DeleteFunc(slices.Clone(g.stopped), func(name string) bool { return hostOf(name) == "" })
	switch {
	case len(stopped) == len(names) && cutOff:
		state, o.Advice = "stopped", "Start "+it+" again. If you already have, check the status there: the group may serve without this machine."
	case len(stopped) == len(names):
		state, o.Advice = "stopped", "Start "+it+" again; if that fails, see the log there."
	case len(hosts) == 0:
		o.Advice += "Look for the cause in the log, and restart " + it + "."
	default:
		o.Advice += "Start " + it + ", or repair the network. If the loss is permanent, see " + g.remedy(len(hosts), serves) + "."
	}
	if fragile {
		o.Advice += " Meanwhile, restart no other machine."
	}
	for _, host := range hosts { // the sentinels know a proxy by its IP address
		hosts = append(hosts, g.IPs[host]...)
	}
	if since := g.downSince(len(names), hosts, v.Findings); since != "" && len(others) == 0 {
		is, state = has, state+" since "+since
	}
	if len(stopped) > 0 && len(stopped) < len(names) {
		state += " (stopped cleanly: " + strings.Join(stopped, ", ") + ")"
	}
	o.Summary = subject + is + state + ". " + consequence
	hosts = append(hosts, o.Stopped...)
	for _, f := range v.Findings {
		if followsFrom(f, hosts) && !slices.Contains(o.Notices, f.Text) {
			o.Notices = append(o.Notices, f.Text)
		}
	}
	return o
}

// remedy returns where to read about the permanent loss of some machines.
func (g *group) remedy(lost int, serves bool) string {
	switch {
	case len(g.voters)-lost < g.majority():
		return "docs/recovery.md#most-machines-are-lost"
	case serves:
		return "docs/maintenance.md#replace-a-machine"
	case g.leaderless != "" || g.Topology.Reason != "":
		return `the line "waits" of holdfast status`
	}
	return "docs/recovery.md"
}

// down returns the hosts of the machines that are down, and the names of the components that are down elsewhere.
func (g *group) down() (hosts, others []string) {
	for _, v := range g.voters {
		if g.isMissed(v) && g.placementKnown() && !g.showsLife(machine{host: v.hosts[0]}) {
			hosts = append(hosts, v.hosts[0])
		} else if g.isMissed(v) {
			others = append(others, v.name())
		}
	}
	for _, n := range g.nodes() {
		if g.isDown(&n) && !slices.Contains(hosts, hostOf(n.Addr)) {
			others = append(others, n.name())
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), others
}

func (g *group) isDown(n *node) bool {
	return g.isStopped(n.Addr, n.Err) || n.Err != nil && !IsRejection(n.Err) && slices.Contains(strings.Fields(g.state["unreached"]), n.Addr) &&
		!slices.ContainsFunc(g.voters, func(by voter) bool { return by.watches && !slices.Contains(by.unreachedNodes, n.Addr) })
}

func (g *group) isMissed(v voter) bool {
	return v.silent && slices.Contains(g.stopped, v.id) ||
		v.down && !slices.ContainsFunc(g.voters, func(by voter) bool { return by.watches && !slices.Contains(by.unreachedVoters, v.id) })
}

// showsLife reports whether any component on a machine may be running.
func (g *group) showsLife(m machine) bool {
	return slices.ContainsFunc(g.voters, func(v voter) bool { return m.runs(v) && !g.isMissed(v) }) ||
		slices.ContainsFunc(g.nodes(), func(n node) bool { return m.has(&n) && !g.isDown(&n) }) ||
		slices.ContainsFunc(g.Proxies, func(p Proxy) bool { return (p.Err == nil || IsRejection(p.Err)) && hostOf(p.Addr) == m.host })
}

// consequence says whether the group serves, and whether it would after the loss of any one more machine.
func (g *group) consequence(v Verdicts, cutOff bool) (text string, serves, fragile bool) {
	text, failsHere := "The group serves", v.Serving.Answer == No
	if rest := *g; failsHere { // the fault may be only that of the caller's proxy
		rest.Proxies = nil
		text, v = "The group serves, but not through this proxy", rest.judge()
	}
	voters, replicas := g.usable(nowhere), g.countReplicas(func(n *node) bool { return g.notReplicating(n) == "" })
	switch {
	case failsHere && cutOff:
		return "The group does not serve here.", false, false
	case v.Serving.Answer == No && v.Serving.Reason != g.unserved:
		return "Writes have stopped on all machines; the verdicts say why.", false, voters == g.majority()
	case !v.Serving.Holds():
		return "The group may not be serving.", false, false
	case v.Failover.Holds() && problemText(v.Findings) == "" && voters > g.majority() && g.indispensable() == "":
		return text + ", and would survive another loss.", true, false
	case v.Failover.Answer == No && voters == g.majority() && voters == replicas+1 && replicas == g.Topology.WriteAcks:
		return text + "; another loss would stop it.", true, true // it needs every replica, and nobody could lower write-acks
	}
	return text + "; another loss could stop it.", true, true
}

// downSince returns the time of the last sign of life from any of the hosts, or "" if that is unknown. It needs
// the record of each machine's proxy, because a sentinel's last raft contact may date from an election long ago.
func (g *group) downSince(machines int, hosts []string, findings []Finding) string {
	var signs []time.Time
	for _, f := range findings {
		for addr, at := range f.GoneProxies {
			if slices.Contains(hosts, hostOf(addr)) {
				signs = append(signs, at.In(g.Now.Location()))
			}
		}
	}
	if len(signs) < machines {
		return ""
	}
	for _, s := range g.Sentinels {
		for _, member := range s.reply(membersReply).Elems {
			m := member.Pairs()
			ms, _ := strconv.ParseInt(m["last-contact"].Text, 10, 64)
			if ms > 0 && slices.Contains(hosts, hostOf(m["address"].Text)) {
				signs = append(signs, g.Now.Add(-time.Duration(ms)*time.Millisecond))
			}
		}
	}
	return strings.TrimPrefix(slices.MaxFunc(signs, time.Time.Compare).Format("2006-01-02 15:04 MST"), g.Now.Format("2006-01-02 "))
}

// symptoms has the kinds of notices that a lost machine causes. Their subjects are addresses or hosts.
var symptoms = []string{"proxy-gone", "floating-address", "sentinel-unreachable", "replica-unreachable"}

// followsFrom reports whether f is a notice that says no more than that some of the hosts are down.
func followsFrom(f Finding, hosts []string) bool {
	if f.Problem || !slices.Contains(symptoms, f.Kind) {
		return false
	}
	subjects := f.Subjects()
	elsewhere := func(s string) bool { return !slices.Contains(hosts, s) && !slices.Contains(hosts, hostOf(s)) }
	return len(subjects) > 0 && !slices.ContainsFunc(subjects, elsewhere)
}
