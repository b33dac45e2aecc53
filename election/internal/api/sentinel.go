package api

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/acl/userconf"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// subcommands of SENTINEL, in the order of the help. min and max count the
// arguments after the subcommand.
var subcommands = []struct {
	name     string
	min, max int
	run      func(c *conn, args [][]byte)
	help     []string
}{
	{"CKQUORUM", 1, 1, ckquorum, []string{"CKQUORUM <master-name>", "    Check whether enough sentinels are reachable for a failover."}},
	{"CONFIG", 2, -1, configCommand, []string{"CONFIG GET <param> [<param> ...]", "    Return settings of this sentinel.",
		"CONFIG SET <param> <value> [<param> <value> ...]", "    Change settings of this sentinel atomically and save them to its file."}},
	{"DEBUG", 0, -1, debug, []string{"DEBUG [<param> <milliseconds> ...]", "    Show this sentinel's timing parameters, or change them until it restarts."}},
	{"GET-MASTER-ADDR-BY-NAME", 1, 1, getMasterAddr, []string{"GET-MASTER-ADDR-BY-NAME <master-name>", "    Return the host and port of the master."}},
	{"FAILOVER", 1, 5, failoverCommand, []string{"FAILOVER <master-name> [FORCE | TO <host:port> <epoch> [DIFFERING]]",
		"    Switch over to a replica without loss; when the master is down, fail over at once.",
		"    FORCE stops waiting for missing nodes; writes that only they have are lost.",
		"    TO names the successor of the master of that epoch, as holdfast switchover --to does."}},
	{"FLUSHCONFIG", 0, 0, flushConfig, []string{"FLUSHCONFIG", "    Save the ACL users to the configuration file. Other changes are saved automatically."}},
	{"INFO-CACHE", 1, -1, infoCache, []string{"INFO-CACHE <master-name>", "    Return the last INFO of the master and its replicas."}},
	{"IS-MASTER-DOWN-BY-ADDR", 4, 4, isMasterDown, []string{"IS-MASTER-DOWN-BY-ADDR <ip> <port> <current-epoch> <runid>",
		"    Check whether this sentinel considers the master at that address down."}},
	{"MASTER", 1, 1, master, []string{"MASTER <master-name>", "    Show the state of a master."}},
	{"MASTERS", 0, 0, masters, []string{"MASTERS", "    Show the state of every monitored master."}},
	{"MONITOR", 4, 4, monitor, []string{"MONITOR <master-name> <ip> <port> <quorum>", "    Start monitoring a new master."}},
	{"MYID", 0, 0, func(c *conn, _ [][]byte) { c.out = resp.AppendBulkString(c.out, c.server.RunID) },
		[]string{"MYID", "    Return the id of this sentinel."}},
	{"PENDING-SCRIPTS", 0, 0, pendingScripts, []string{"PENDING-SCRIPTS", "    Show the running and queued scripts."}},
	{"RAFT", 1, 3, raftCommand, []string{"RAFT LIST", "    List the raft members and whether they are reachable.",
		"RAFT ADD <id> <host:port>", "    Add the new sentinel at that raft address, or replace a failed one with the same ID.",
		"RAFT REMOVE <id>", "    Remove a sentinel."}},
	{"REMOVE", 1, 1, remove, []string{"REMOVE <master-name>", "    Stop monitoring a master. Its nodes keep running."}},
	{"REPLICAS", 1, 1, replicas, []string{"REPLICAS <master-name>", "    Show the state of a master's replicas."}},
	{"SLAVES", 1, 1, replicas, nil},
	{"RESET", 1, 2, func(c *conn, args [][]byte) { c.forward(append([]string{"RESET"}, stringsOf(args)...)...) },
		[]string{"RESET <pattern> [<host:port>]", "    Forget the nodes that are down, or only that one, for every master whose name matches."}},
	{"SENTINELS", 1, 1, sentinels, []string{"SENTINELS <master-name>", "    Show the other sentinels."}},
	{"SET", 3, -1, set, []string{"SET <master-name> <option> <value> [<option> <value> ...]",
		"    Change a master's settings atomically on all sentinels. Scripts change on this sentinel only."}},
	{"SIMULATE-FAILURE", 1, -1, simulateFailure, []string{"SIMULATE-FAILURE [CRASH-AFTER-ELECTION] [CRASH-AFTER-PROMOTION] [HELP]",
		"    Make this sentinel crash in the next failover that it leads."}},
	{"TOKEN", 2, 5, tokenCommand, []string{"TOKEN CREATE <master-name> <name> <milliseconds> [REUSABLE]", "    Return a new token, with which a proxy can join for that long (0: no limit).",
		"TOKEN LIST <master-name>", "    Show the tokens.",
		"TOKEN REVOKE <master-name> <name>", "    Delete a token, and disconnect its proxies."}},

	// Valkey's names for the subcommands about masters.
	{"GET-PRIMARY-ADDR-BY-NAME", 1, 1, getMasterAddr, nil},
	{"IS-PRIMARY-DOWN-BY-ADDR", 4, 4, isMasterDown, nil},
	{"PRIMARIES", 0, 0, masters, nil},
	{"PRIMARY", 1, 1, master, nil},
}

func sentinel(c *conn, args [][]byte) {
	name := strings.ToUpper(string(args[0]))
	if name == "HELP" {
		c.help(args[1:])
		return
	}
	for _, s := range subcommands {
		switch n := len(args) - 1; {
		case s.name != name:
			continue
		case n < s.min || s.max >= 0 && n > s.max:
			c.fail("ERR wrong number of arguments for 'sentinel|" + strings.ToLower(name) + "' command")
		case !c.handlePending(name, args[1:]):
			s.run(c, args[1:])
		}
		return
	}
	c.fail(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try SENTINEL HELP.", args[0]))
}

func flushConfig(c *conn, _ [][]byte) {
	if err := c.server.File.SaveUsers(c.server.Users, c.server.Log); err != nil {
		c.server.Log.Warn("Cannot save the ACL users to the configuration file: " + err.Error())
		c.fail(userconf.SaveReply(err, "ERR Failed to save config file. Check server logs."))
		return
	}
	c.ok()
}

func (c *conn) help(args [][]byte) {
	if len(args) > 0 {
		c.fail("ERR wrong number of arguments for 'sentinel|help' command")
		return
	}
	lines := []string{"SENTINEL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, s := range subcommands {
		lines = append(lines, s.help...)
	}
	c.out = resp.AppendArray(c.out, len(lines))
	for _, l := range lines {
		c.out = resp.AppendSimple(c.out, l)
	}
}

// group returns the named group. If it does not exist, group sends an error reply and returns nil.
func (c *conn) group(name []byte) *group.Group {
	c.awaitGroup(string(name), c.server.Started.Add(startWait))
	g := c.server.Machine.State().Groups[string(name)]
	if g == nil {
		c.fail(ErrNoSuchMaster.Error())
	}
	return g
}

func getMasterAddr(c *conn, args [][]byte) {
	g := c.server.Machine.State().Groups[string(args[0])]
	if g == nil {
		c.out = resp.AppendNullArray(c.out, c.proto)
		return
	}
	host, port := splitHostPort(g.ClientMaster())
	c.out = resp.AppendArray(c.out, 2)
	c.out = resp.AppendBulkString(c.out, c.server.announcedHost(host))
	c.out = resp.AppendBulkString(c.out, port)
}

func splitHostPort(addr string) (host, port string) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr, "0"
	}
	return host, port
}

func isMasterDown(c *conn, args [][]byte) {
	if _, err := strconv.Atoi(string(args[1])); err != nil {
		c.fail("ERR value is not an integer or out of range")
		return
	}
	if _, err := strconv.ParseInt(string(args[2]), 10, 64); err != nil {
		c.fail("ERR value is not an integer or out of range")
		return
	}
	addr, down := net.JoinHostPort(string(args[0]), string(args[1])), false
	for name, g := range c.server.Machine.State().Groups {
		if g.Master.Addr == addr {
			snap := c.server.Local.Snapshot(name)
			down = !snap.Tilt && snap.node(g, addr).Down
		}
	}
	c.out = resp.AppendArray(c.out, 3)
	c.out = resp.AppendInt(c.out, int64(bit(down)))
	c.out = resp.AppendBulkString(c.out, "*") // no vote, because raft elects the leader
	c.out = resp.AppendInt(c.out, 0)
}

// ckquorum handles SENTINEL CKQUORUM. It counts the usable voters. It also fails if there
// is no leader, or if the group is waiting for an operator.
func ckquorum(c *conn, args [][]byte) {
	g := c.group(args[0])
	if g == nil {
		return
	}
	snap := c.server.Local.Snapshot(g.Name)
	usable, voters := snap.usableVoters(), snap.voters()
	trouble, waits := c.server.Local.WhyLeaderless(), snap.Groups[g.Name].WaitsFor
	noQuorum, noMajority := usable < g.Settings.Quorum, usable < voters/2+1 || trouble != ""
	if !noQuorum && !noMajority && waits == "" {
		c.out = resp.AppendSimple(c.out, fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
		return
	}
	text := fmt.Sprintf("NOQUORUM %d usable Sentinels. ", usable)
	if noQuorum {
		text += "Not enough available Sentinels to reach the specified quorum for this master"
	}
	if noQuorum && noMajority {
		text += ". "
	}
	if noMajority {
		text += "Not enough available Sentinels to reach the majority and authorize a failover"
	}
	for _, more := range []string{trouble, waits} { // Holdfast's explanations follow Redis's standard text
		if more != "" {
			text = strings.TrimSuffix(strings.TrimSuffix(text, " "), ".") + ". " + more
		}
	}
	c.fail(text)
}

// startWait is the time after startup in which a request about a configured group waits for the raft
// log to be applied, instead of failing with "No such master".
const startWait = 3 * time.Second

// awaitGroup waits for a configured group to appear in the committed state. After startup that requires an
// elected leader.
func (c *conn) awaitGroup(name string, deadline time.Time) {
	s := c.server
	for ; time.Now().Before(deadline); time.Sleep(health.Tick / 4) {
		if s.Machine.HasGroup(name) || !slices.ContainsFunc(s.cfg.Monitors, func(m conf.Monitor) bool { return m.Name == name }) {
			return
		}
	}
}

// leadReset handles SENTINEL RESET on the leader.
func (c *conn) leadReset(pattern, only string) {
	n, err := c.server.Leader.Reset(func(name string) bool { return matches(pattern, name) }, only)
	if err != nil {
		c.replyStatus(err)
		return
	}
	c.out = resp.AppendInt(c.out, int64(n))
}
