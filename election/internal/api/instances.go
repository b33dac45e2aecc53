package api

import (
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// instance holds the field names and values that describe one node or sentinel in the reply to
// SENTINEL MASTER and similar commands, in Redis's order (sentinel.c, addReplySentinelRedisInstance).
type instance [][2]string

func (i *instance) text(name, value string) { *i = append(*i, [2]string{name, value}) }
func (i *instance) number(name string, v int64) {
	*i = append(*i, [2]string{name, strconv.FormatInt(v, 10)})
}

func (c *conn) instances(all []instance) {
	c.out = resp.AppendArray(c.out, len(all))
	for _, i := range all {
		c.instance(i)
	}
}

func (c *conn) instance(i instance) {
	c.out = resp.AppendMap(c.out, c.proto, len(i))
	for _, kv := range i {
		if kv[0] == "ip" {
			kv[1] = c.server.announcedHost(kv[1])
		}
		c.out = resp.AppendBulkString(resp.AppendBulkString(c.out, kv[0]), kv[1])
	}
}

func masters(c *conn, _ [][]byte) {
	state := c.server.Machine.State()
	var all []instance
	snap := c.server.Local.Snapshot(state.Names()...)
	for _, name := range state.Names() {
		all = append(all, c.server.masterInstance(snap, state.Groups[name]))
	}
	c.instances(all)
}

func master(c *conn, args [][]byte) {
	g := c.group(args[0])
	if g == nil {
		return
	}
	c.instance(c.server.masterInstance(c.server.Local.Snapshot(g.Name), g))
}

func replicas(c *conn, args [][]byte) {
	g := c.group(args[0])
	if g == nil {
		return
	}
	var all []instance
	snap := c.server.Local.Snapshot(g.Name)
	for _, addr := range g.Addrs() {
		if addr != g.ClientMaster() && snap.node(g, addr).Info["replica_announced"] != "0" {
			all = append(all, replicaInstance(g, addr, snap.node(g, addr), snap.At))
		}
	}
	c.instances(all)
}

func sentinels(c *conn, args [][]byte) {
	g := c.group(args[0])
	if g == nil {
		return
	}
	state := c.server.Machine.State()
	var all []instance
	snap := c.server.Local.Snapshot()
	for _, id := range state.SentinelIDs() {
		if p, known := snap.Peers[id]; known {
			all = append(all, sentinelInstance(g, state.Sentinels[id], p))
		}
	}
	c.instances(all)
}

func ms(from, to time.Time) int64 {
	if from.IsZero() {
		return 0
	}
	return to.Sub(from).Milliseconds()
}

// nodeHead returns the leading fields that masters and replicas have in common.
func nodeHead(g *group.Group, name, addr string, n Node, flags []string, now time.Time) (i instance) {
	host, port := splitHostPort(addr)
	i.text("name", name)
	i.text("ip", host)
	i.text("port", port)
	runID := n.Health.RunID()
	if runID == "" {
		runID = g.Nodes[addr].RunID
	}
	i.text("runid", runID)
	if n.Down {
		flags = append([]string{"s_down"}, flags...)
	}
	if !n.Connected {
		flags = append(flags, "disconnected")
	}
	i.text("flags", strings.Join(flags, ","))
	i.number("link-pending-commands", 0)
	i.number("link-refcount", 1)
	if strings.Contains(strings.Join(flags, ","), "failover_in_progress") {
		i.text("failover-state", failoverState(g))
	}
	i.number("last-ping-sent", 0)
	i.number("last-ok-ping-reply", n.Health.Silence(now).Milliseconds())
	i.number("last-ping-reply", ms(n.RepliedAt, now))
	if n.Down {
		i.number("s-down-time", ms(n.DownSince, now))
	}
	return i
}

// failoverState maps the group's phase to Redis's failover-state field.
func failoverState(g *group.Group) string {
	switch g.Phase {
	case group.Sealing:
		return "select_slave"
	case group.Promoting:
		return "wait_promotion"
	case group.Switching:
		return "wait_start"
	}
	return "none"
}

func nodeTail(i *instance, g *group.Group, n Node, role string, now time.Time) {
	i.number("down-after-milliseconds", g.Settings.DownAfter.Milliseconds())
	i.number("info-refresh", ms(n.InfoAt, now))
	if r := n.Info["role"]; r != "" {
		role = r
	}
	i.text("role-reported", role)
	i.number("role-reported-time", ms(n.InfoAt, now))
}

func (s *Server) masterInstance(snap *Snapshot, g *group.Group) instance {
	state, now := s.Machine.State(), snap.At
	n := snap.node(g, g.ClientMaster())
	flags := []string{}
	if odown(g) {
		flags = append(flags, "o_down")
	}
	flags = append(flags, "master")
	if g.Phase != group.Stable && g.Phase != group.Born {
		flags = append(flags, "failover_in_progress")
	}
	i := nodeHead(g, g.Name, g.ClientMaster(), n, flags, now)
	if odown(g) {
		i.number("o-down-time", ms(g.Since, now))
	}
	nodeTail(&i, g, n, "master", now)
	i.number("config-epoch", int64(g.Opened.Epoch))
	i.number("num-slaves", int64(len(g.Nodes)-1))
	i.number("num-other-sentinels", int64(max(0, len(state.Sentinels)-1)))
	i.number("quorum", int64(g.Settings.Quorum))
	i.number("failover-timeout", g.Settings.FailoverTimeout.Milliseconds())
	i.number("parallel-syncs", int64(g.Settings.ParallelSyncs))
	i = append(i, s.Scripts.Paths(g.Name)...)
	for _, o := range g.Settings.Ours() { // the settings that only Holdfast has
		i.text(o.Name, o.Value)
	}
	i.number(group.FeatureLevelOption, int64(g.FeatureLevel))
	return i
}

func replicaInstance(g *group.Group, addr string, n Node, now time.Time) instance {
	flags := []string{"slave"}
	if addr == g.Master.Addr {
		flags = append(flags, "promoted")
	}
	i := nodeHead(g, addr, addr, n, flags, now)
	nodeTail(&i, g, n, "slave", now)
	f := n.Info
	or := func(name, otherwise string) string {
		if f[name] == "" {
			return otherwise
		}
		return f[name]
	}
	down, _ := strconv.ParseInt(or("master_link_down_since_seconds", "0"), 10, 64)
	i.number("master-link-down-time", down*1000)
	status := "err"
	if f["master_link_status"] == "up" {
		status = "ok"
	}
	i.text("master-link-status", status)
	i.text("master-host", or("master_host", "?"))
	i.text("master-port", or("master_port", "0"))
	i.number("slave-priority", int64(g.Nodes[addr].Priority))
	i.text("slave-repl-offset", or("slave_repl_offset", "0"))
	i.text("replica-announced", or("replica_announced", "1"))
	return i
}

func sentinelInstance(g *group.Group, s group.Sentinel, p Peer) (i instance) {
	host, port := splitHostPort(s.Addr)
	flags := "sentinel"
	if p.Down {
		flags = "s_down,sentinel"
	}
	i.text("name", s.RunID)
	i.text("ip", host)
	i.text("port", port)
	i.text("runid", s.RunID)
	i.text("flags", flags)
	i.number("link-pending-commands", int64(bit(p.Pending)))
	i.number("link-refcount", 1)
	i.number("last-ping-sent", 0)
	i.number("last-ok-ping-reply", p.Silence.Milliseconds())
	i.number("last-ping-reply", p.Silence.Milliseconds())
	i.number("down-after-milliseconds", g.Settings.DownAfter.Milliseconds())
	i.number("last-hello-message", p.Silence.Milliseconds())
	i.text("voted-leader", "?")
	i.number("voted-leader-epoch", 0)
	return i
}

// infoCache handles SENTINEL INFO-CACHE [name …].
func infoCache(c *conn, args [][]byte) {
	state := c.server.Machine.State()
	names := state.Names()
	if len(args) > 0 {
		names = nil
		for _, a := range args {
			if state.Groups[string(a)] != nil {
				names = append(names, string(a))
			}
		}
	}
	c.out = resp.AppendArray(c.out, 2*len(names))
	for _, name := range names {
		c.out = resp.AppendBulkString(c.out, name)
		c.cached(state.Groups[name])
	}
}

// cached replies with the most recent INFO output received from each node of g, starting with the
// master.
func (c *conn) cached(g *group.Group) {
	type entry struct {
		age  int64
		text string
	}
	var all []entry
	snap := c.server.Local.Snapshot(g.Name)
	addrs := []string{g.ClientMaster()}
	for _, a := range g.Addrs() {
		if a != addrs[0] {
			addrs = append(addrs, a)
		}
	}
	for _, a := range addrs {
		n := snap.node(g, a)
		all = append(all, entry{ms(n.InfoAt, snap.At), n.InfoText})
	}
	c.out = resp.AppendArray(c.out, len(all))
	for _, e := range all {
		c.out = resp.AppendInt(resp.AppendArray(c.out, 2), e.age)
		if e.text == "" {
			c.out = resp.AppendNull(c.out, c.proto)
		} else {
			c.out = resp.AppendBulkString(c.out, e.text)
		}
	}
}
