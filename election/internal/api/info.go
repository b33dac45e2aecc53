package api

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/systemd"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// infoSections lists the INFO sections in Redis Sentinel's order (sentinel.c, sentinelInfoCommand). Fields
// that do not apply to Holdfast are omitted.
var infoSections = []struct {
	name string
	text func(c *conn) string
}{
	{"server", infoServer},
	{"clients", infoClients},
	{"stats", infoStats},
	{"cpu", infoCPU},
	{"sentinel", infoSentinel},
}

// info handles INFO [section …]. It returns the same sections as Redis Sentinel, with additional
// Holdfast fields in the Sentinel section.
func info(c *conn, args [][]byte) {
	var parts []string
	for _, section := range infoSections {
		wanted := func(a []byte) bool {
			w := strings.ToLower(string(a))
			return w == section.name || w == "all" || w == "everything" || w == "default"
		}
		if len(args) == 0 || slices.ContainsFunc(args, wanted) {
			parts = append(parts, section.text(c))
		}
	}
	c.out = resp.AppendVerbatim(c.out, c.proto, "txt", strings.Join(parts, "\r\n"))
}

// fields writes a section from alternating names and values.
func fields(title string, pairs ...any) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s\r\n", title)
	for i := 0; i < len(pairs); i += 2 {
		fmt.Fprintf(&b, "%v:%v\r\n", pairs[i], pairs[i+1])
	}
	return b.String()
}

func infoServer(c *conn) string {
	s := c.server
	var uts unix.Utsname
	_ = unix.Uname(&uts)
	text := unix.ByteSliceToString
	up := time.Since(s.Started)
	exe, _ := os.Executable()
	pairs := []any{
		"redis_version", conf.NewestRedisVersion, "holdfast_version", conf.Version,
		"redis_git_sha1", "00000000", "redis_git_dirty", 0, "redis_build_id", 0, "redis_mode", "sentinel",
		"os", text(uts.Sysname[:]) + " " + text(uts.Release[:]) + " " + text(uts.Machine[:]),
		"arch_bits", strconv.IntSize, "monotonic_clock", "POSIX clock_gettime", "multiplexing_api", "epoll",
		"atomicvar_api", "go", "gcc_version", runtime.Version(),
		"process_id", os.Getpid(), "process_supervised", systemd.Supervisor(s.cfg.Supervised), "run_id", s.RunID, "tcp_port", s.Port(),
		"server_time_usec", time.Now().UnixMicro(), "uptime_in_seconds", int(up.Seconds()), "uptime_in_days", int(up.Hours() / 24),
		"hz", int(time.Second / health.Tick), "configured_hz", int(time.Second / health.Tick),
		"executable", exe, "config_file", s.File.Name(), "io_threads_active", 0, "availability_zone", s.Settings.Config().Zone,
	}
	for i, l := range s.listeners() {
		pairs = append(pairs, fmt.Sprint("listener", i), l)
	}
	pairs = append(pairs, "holdfast_admin", s.AdminAddr)
	return fields("Server", pairs...)
}

func infoClients(c *conn) string {
	return fields("Clients", "connected_clients", c.server.Clients(), "maxclients", c.server.Settings.Config().MaxClients, "blocked_clients", 0)
}

func infoStats(c *conn) string {
	t := &c.server.counters
	channels, patterns := c.server.subscriptions()
	return fields("Stats",
		"total_connections_received", c.server.Accepted(), "total_commands_processed", t.commands.Load(),
		"total_net_input_bytes", t.in.Load(), "total_net_output_bytes", t.out.Load(), "rejected_connections", t.rejected.Load(),
		"pubsub_channels", channels, "pubsub_patterns", patterns, "total_error_replies", t.errors.Load(),
		"total_reads_processed", t.reads.Load(), "total_writes_processed", t.writes.Load())
}

func infoCPU(*conn) string {
	var self, children unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &self)
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &children)
	seconds := func(t unix.Timeval) string { return fmt.Sprintf("%d.%06d", t.Sec, t.Usec) }
	return fields("CPU", "used_cpu_sys", seconds(self.Stime), "used_cpu_user", seconds(self.Utime),
		"used_cpu_sys_children", seconds(children.Stime), "used_cpu_user_children", seconds(children.Utime))
}

func infoSentinel(c *conn) string {
	s := c.server
	state := s.Machine.State()
	var b strings.Builder
	scripts, running := s.Scripts.Jobs(), 0
	for _, j := range scripts {
		running += bit(j.Running)
	}
	var outside, proxies []string
	snap := c.server.Local.Snapshot(state.Names()...)
	since := -1
	if snap.Tilt {
		since = int(time.Since(snap.TiltSince).Seconds())
	}
	fmt.Fprintf(&b, "# Sentinel\r\nsentinel_masters:%d\r\nsentinel_tilt:%d\r\nsentinel_tilt_since_seconds:%d\r\n"+
		"sentinel_running_scripts:%d\r\nsentinel_scripts_queue_length:%d\r\nsentinel_simulate_failure_flags:%d\r\n",
		len(state.Groups), bit(snap.Tilt), since, running, len(scripts), snap.SimulatedFailures)
	for i, name := range state.Names() {
		g := state.Groups[name]
		addr := g.ClientMaster()
		fmt.Fprintf(&b, "master%d:name=%s,status=%s,address=%s,slaves=%d,sentinels=%d\r\n",
			i, name, masterStatus(snap, g), addr, len(g.Nodes)-1, len(state.Sentinels))
		outside = append(outside, snap.Groups[name].Refused...)
		proxies = append(proxies, snap.Groups[name].Proxies.InfoLines(name, conf.Version)...)
	}
	fmt.Fprintf(&b, "holdfast_raft_id:%s\r\nholdfast_raft_leader:%s\r\nholdfast_raft_term:%d\r\nholdfast_raft_leaderless_seconds:%d\r\nholdfast_trouble:%s\r\n",
		s.ID, snap.Leader, snap.Term, snap.LeaderlessSeconds, s.Local.WhyLeaderless())
	fmt.Fprintf(&b, "holdfast_raft_committed:%d\r\nholdfast_raft_behind:%s\r\n", bit(snap.Leads), strings.Join(snap.Behind, " "))
	fmt.Fprintf(&b, "holdfast_unreached_sentinels:%s\r\n", keysWhere(snap.Peers, func(p Peer) bool { return p.Down || p.Slow || p.Refuses || p.NoRaft }))
	b.WriteString(s.conditions(snap, state).InfoLines())
	b.WriteString(floatingInfo(snap, state))
	for i, name := range state.Names() {
		g := state.Groups[name]
		fmt.Fprintf(&b, "holdfast_group%d:name=%s,phase=%s,epoch=%d,holders_version=%d,holders=%d,write_acks=%d,degraded=%d,lost_acked_writes=%d,"+
			"quorum=%d,write_acks_wanted=%d,strict=%d,holder_addrs=%s,unreached=%s,zoned=%d,zone_degraded=%d,spare_addrs=%s,zones=%s,stopped=%s,heard=%s,write_acks_time=%d,"+
			"proxy_gone=%s\r\n",
			i, name, g.Phase, g.Epoch, g.Holders.Version, len(g.Holders.Members), g.Holders.N, bit(g.Degraded), lostAcked(snap.Groups[name]),
			g.Settings.Quorum, g.Settings.WriteAcks, bit(g.Settings.Strict), strings.Join(holderAddrs(g), " "),
			keysWhere(snap.Groups[name].Nodes, func(n Node) bool { return n.Down || n.Health.Slow(g.Settings.DownAfter) }),
			bit(g.Zoned()), bit(g.ZoneDegraded), keysWhere(g.Nodes, func(n group.Node) bool { return g.Spare(n.Addr) }), strings.Join(zonesOf(g), " "),
			strings.Join(snap.Groups[name].Stopped, " "), strings.Join(snap.Groups[name].Heard, " "), s.History.WriteAcksChangedAt(name),
			strings.Join(machinesWithoutProxy(snap, state, name), " "))
		if g.Reason != "" {
			fmt.Fprintf(&b, "holdfast_group%d_waiting:%s\r\n", i, g.Reason)
		}
		if past := s.History.Failovers(name); len(past) > 0 {
			f := &past[0]
			fmt.Fprintf(&b, "holdfast_group%d_last_failover:time=%d,epoch=%d,from=%s,to=%s,cause=%s,duration_ms=%d,reason=%s\r\n",
				i, f.Ended.Unix(), f.Epoch, f.From, f.To, f.Cause, f.Took().Milliseconds(), f.Reason)
		}
	}
	for i, line := range outside {
		fmt.Fprintf(&b, "holdfast_outside%d:%s\r\n", i, line)
	}
	for i, line := range proxies {
		fmt.Fprintf(&b, "holdfast_proxies%d:%s\r\n", i, line)
	}
	return b.String()
}

// holderAddrs returns the addresses of the replicas whose acknowledgements count for write-acks.
func holderAddrs(g *group.Group) []string {
	return slices.DeleteFunc(g.Others(), func(addr string) bool { return !g.Holders.Has(g.Nodes[addr].Incarnation) })
}

// machinesWithoutProxy returns the IDs of the sentinels whose `holdfast serve` has a gone proxy. Only the leader knows them.
func machinesWithoutProxy(snap *Snapshot, state *group.State, name string) (ids []string) {
	for _, p := range snap.Groups[name].Proxies {
		if _, member := state.Sentinels[p.Machine]; member && snap.Leads && p.Gone() {
			ids = append(ids, p.Machine)
		}
	}
	return ids
}

// zonesOf returns address@zone for each node that has a zone. Spaces and commas in a zone are escaped.
func zonesOf(g *group.Group) (all []string) {
	for _, addr := range g.Addrs() {
		if zone := g.Nodes[addr].Zone; zone != "" {
			all = append(all, addr+"@"+url.QueryEscape(zone))
		}
	}
	return all
}

// keysWhere returns the keys of the values for which is returns true, sorted and separated by spaces.
func keysWhere[V any](m map[string]V, is func(V) bool) string {
	return strings.Join(slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(key string) bool { return !is(m[key]) }), " ")
}

// lostAcked returns how many acknowledged writes the nodes have discarded since they started.
func lostAcked(g Group) (sum int) {
	for _, node := range g.Nodes {
		n, _ := strconv.Atoi(node.Info["lost_acked_writes_total"]) // plain Redis lacks this field
		sum += n
	}
	return sum
}

// masterStatus returns the status field of a master in INFO.
func masterStatus(snap *Snapshot, g *group.Group) string {
	switch {
	case odown(g):
		return "odown"
	case snap.node(g, g.Master.Addr).Down:
		return "sdown"
	}
	return "ok"
}

func bit(v bool) int {
	if v {
		return 1
	}
	return 0
}

// odown reports whether the group's master is objectively down.
func odown(g *group.Group) bool {
	return g.Attempt.ODown || g.Votes(func(string) bool { return true }) >= g.Settings.Quorum
}
