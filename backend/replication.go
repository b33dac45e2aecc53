package backend

import (
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/group/failovercmd"
	"holdfast/backend/internal/group/rolechange"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/netio/admission"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// replicaHandshake holds what a replica has said about itself before PSYNC.
type replicaHandshake struct {
	hello    repl.Hello
	request  repl.Request
	detached bool // the replica has sent PSYNC, and a goroutine takes over its connection
	promotes bool // the client is our master and asks us to take over (FAILOVER)
}

var replicationRows = []row{
	{"replicaof", replicaOf},
	{"slaveof", replicaOf},
	{"replconf", notForTokens(replconf)},
	{"psync", notForTokens(psync)},
	{"sync", notForTokens(psync)},
	{"role", roleReply},
	{"wait", wait},
}

func replconf(s *session, x *commands.Ctx) {
	s.slot.Identify(admission.Member)
	if len(x.Args) == 2 && equalFold(string(x.Args[1]), "sentinels") {
		replconfSentinels(s, x)
		return
	}
	if isRecall(x.Args) { // stallsForLease has waited for the end of the read lease
		x.OK()
		return
	}
	if len(x.Args) == 5 && equalFold(string(x.Args[1]), "spare") {
		replconfSpare(s, x)
		return
	}
	n := s.node
	s.replica.hello.MastersGroup, s.replica.hello.MastersClock = n.Role.GroupID(), n.clock.reading()
	s.replica.hello.MastersLineage = n.lastCopy.origin().Lineage
	if len(x.Args) > 1 && equalFold(string(x.Args[1]), "holdfast") {
		s.replica.hello.MastersSaves = n.setup.SavesFrom()
	}
	x.Out = s.replica.hello.Replconf(x.Out, x.Args, n.RunID, n.Stream.History())
}

// psync implements PSYNC and SYNC. After the earlier requests are answered, the connection moves from the
// event loop to the replication goroutines.
func psync(s *session, x *commands.Ctx) {
	n := s.node
	if group := s.replica.hello.Standby; group != "" {
		if refusal := n.feeder.Admit(group, len(x.Args) < 3 || string(x.Args[1]) == "?"); refusal != "" {
			x.Err(refusal)
			return
		}
	}
	if len(x.Args) > 3 && equalFold(string(x.Args[3]), "failover") {
		switch {
		case n.Role.Kind == role.Master:
			x.Err("ERR PSYNC FAILOVER can't be sent to a master.")
			return
		case n.Role.Managed:
			x.Err("ERR the sentinel group decides the role of this node")
			return
		case !n.Fitness.Fit():
			x.Err("ERR " + n.Fitness.Err().Error())
			return
		case !strings.EqualFold(string(x.Args[1]), n.Stream.History().ID):
			x.Err("ERR PSYNC FAILOVER replid must match my replid.")
			return
		}
		s.replica.promotes = true
	} else if n.Role.Kind == role.None || n.Role.Kind == role.Replica && !n.upstream.Connected() {
		x.Err("NOMASTERLINK Can't SYNC while not connected with my master")
		return
	} else if n.Role.Kind == role.Replica && (s.replica.hello.Direct || n.Role.Managed && s.replica.hello.IsAmong(n.joiner.Nodes(), s.addr)) {
		x.Err("NOTMASTER the master's address leads to another replica: if this persists, correct the address or its DNS record")
		return
	}
	if len(x.Args) >= 3 {
		q, ok := s.replica.hello.Request(x.Args[1], x.Args[2])
		if !ok {
			n.Log.Warn("Replica " + s.addr + " asks for synchronization but with a wrong offset")
			x.Err(errNotInt)
			return
		}
		if s.replica.hello.Standby != "" && q.ID != "?" && q.ID != n.Stream.History().ID { // it may have followed a successor
			if q.ReadIndex = n.gate.readIndex(); n.gate.lease.over {
				q.ReadIndex = math.MaxUint64
			}
		}
		s.replica.request = q
	} else {
		s.replica.hello.Old = true
	}
	n.Stream.Activate()
	n.noReplicaSince = time.Time{} // reset the repl-backlog-ttl timer, because this client is about to become a replica
	n.gate.AnnounceHolders()
	if n.Role.Managed {
		n.links.replies.ExpectMarks()
	}
	if h := &s.replica.hello; h.Setup == repl.LacksSetup && s.replica.request.ID != "?" { // the replica lacks the group's scripts, users and settings, and a partial resync would not bring them
		n.setup.ScheduleResend()
	}
	n.setup.RepeatPause()
	n.backup.UploadNow() // the replica may have restarted from a snapshot of its own
	s.replica.hello.User, s.replica.hello.Client = s.user.Name(), s
	s.replica.hello.Loop, s.replica.hello.PeerDialect = s.conn.Loop(), n.PeerDialect()
	s.replica.hello.TooNewForPeer = n.Store.ExpiringHashes() > 0 && !n.ServerFields
	s.replica.hello.MayLackData = !n.standby.LeadsServer()
	s.replica.detached = true
	n.Feeds.Arriving.Add(1)
}

// forgetStreamIfDue stops recording the stream when no replica has read it for repl-backlog-ttl
// (replication.c, replicationCron). A replica that comes back later gets a full resync. The stream keeps
// being recorded if anything else needs it. The engine lock is held.
func (n *Node) forgetStreamIfDue() {
	cfg, now := n.Config(), time.Now()
	switch {
	case !n.Stream.Active(), n.Role.Kind != role.Master, n.Role.Managed, n.Feeds.Any(),
		cfg.ReplBacklogTTL == 0, cfg.WriteAcks > 0, cfg.AppendOnly, n.aof.Enabled(), cfg.BackupURL != "":
		n.noReplicaSince = time.Time{}
	case n.noReplicaSince.IsZero():
		n.noReplicaSince = now
	case now.Sub(n.noReplicaSince) > cfg.ReplBacklogTTL:
		n.Stream.Deactivate()
		n.Log.Info(fmt.Sprintf("Replication backlog freed after %d seconds without connected replicas.", int(cfg.ReplBacklogTTL.Seconds())))
	}
}

// reviewCutoff keeps the cutoff of a master with a working append-only file up to date. The engine lock is held.
func (n *Node) reviewCutoff() {
	switch {
	case !n.Role.Managed || n.Role.Kind == role.Replica || !n.Config().AppendOnly:
		n.Feeds.ReviewCutoff(n.RunID, 0)
	case n.Role.Serving && n.Unit.Leads && n.aof.Complete() && n.aof.Err() == nil:
		n.Feeds.ReviewCutoff(n.RunID, len(n.joiner.Nodes())-1)
	}
}

// handOver moves a replica's connection from the event loop to the goroutines that send it the
// replication stream. The argument holds the bytes that the replica has already sent after PSYNC.
// handOver runs on the event loop, without the engine lock.
func (s *session) handOver(rest []byte) {
	defer s.node.Feeds.Arriving.Add(-1)
	rest = append([]byte(nil), rest...)
	conn, _, err := s.conn.Detach()
	if err != nil {
		s.node.Log.Warn("Cannot serve a replica: its connection could not be set up for replication and is being closed", "addr", s.addr, "err", err)
		s.conn.Close()
		return
	}
	n, serve := s.node, func() { s.node.Feeds.Serve(conn, rest, s.replica.hello, s.replica.request) }
	if !s.replica.promotes {
		serve()
		return
	}
	n.Tasks.Go(func() { // a goroutine, because changing the role waits for the replication link's goroutine
		n.Log.Info("Failover request received from the master, promoting myself.", "master", s.addr)
		n.roles.ReplicaOfNoOne()
		serve()
	})
}

// newFeeds creates the master side of replication.
func (n *Node) newFeeds() *repl.Feeds {
	return repl.NewFeeds(repl.FeedsConfig{
		Stream: n.Stream, Confirm: n.Confirm, Source: (*source)(n), Names: n.identity.Names, Dir: n.Config().Dir, Log: n.Log,
		Timeout:    func() time.Duration { return n.Config().ReplTimeout },
		SyncDelay:  func() (time.Duration, int) { c := n.Config(); return c.ReplSyncDelay, c.ReplSyncMaxReplicas },
		CutoffFile: &rolechange.CutoffFile{Dir: n.dirs.Home(), Files: &n.Files},
		Standby:    &n.feeder,
		Accesses:   n.accesses.own.Log,
		Now:        n.clock.followedTime,
		Reported:   func() { n.setup.CheckSoon() },
		Resumed:    func() { n.links.assureAfterOmissions(&n.State) },
	})
}

func replicaOf(s *session, x *commands.Ctx) {
	n := s.node
	if n.Role.Managed && !n.Role.Released {
		x.Err("ERR REPLICAOF is not allowed: the sentinel group '" + n.Role.Group + "' decides the role of this node; run holdfast switchover, or use SENTINEL FAILOVER there")
		return
	}
	if n.failover.Active() {
		x.Err("ERR REPLICAOF not allowed while failing over.")
		return
	}
	host, port := string(x.Args[1]), string(x.Args[2])
	none := equalFold(host, "no") && equalFold(port, "one")
	if p, err := strconv.Atoi(port); !none && (err != nil || p < 0 || p > 65535 || strconv.Itoa(p) != port) {
		x.Err("ERR Invalid master port")
		return
	}
	if !conf.IsHost(host) {
		x.Err("ERR Invalid master host: it must be an IP address or a host name, without brackets or port")
		return
	}
	addr := net.JoinHostPort(host, port)
	if st := n.Role; !none && !st.Managed && st.Kind == role.Replica && st.Master == addr {
		x.Simple("OK Already connected to specified master")
		return
	}
	// Changing the role waits for the replication goroutine, which may be waiting for the engine lock.
	// This handler holds that lock, so another goroutine must make the change.
	change := func(func() bool) []byte {
		if err := n.roles.LeaveGroup(); err != nil {
			return resp.AppendError(nil, err.Error())
		}
		if none {
			n.roles.ReplicaOfNoOne()
		} else {
			n.roles.ReplicaOf(addr)
		}
		return okReply
	}
	if x.CanWait {
		n.blocking.waitFor(s, nil, change)
		return
	}
	x.OK() // a transaction cannot block, so reply before the role changes; the client's later requests wait for the change
	n.blocking.parkFor(s, nil, func(over func() bool) []byte { change(over); return nil })
}

var okReply = []byte("+OK\r\n")

func roleReply(s *session, x *commands.Ctx) {
	n := s.node
	if n.Role.Kind == role.Master {
		all := slices.DeleteFunc(n.Feeds.Replicas(), func(r repl.ReplicaInfo) bool { return r.State != repl.FeedOnline })
		x.Array(3)
		x.BulkString("master")
		x.Int(int64(n.Stream.Offset()))
		x.Array(len(all))
		for _, r := range all {
			x.Array(3)
			x.BulkString(r.IP)
			x.BulkInt(int64(r.Port))
			x.BulkInt(int64(r.Offset))
		}
		return
	}
	host, port, _ := net.SplitHostPort(n.Role.Master)
	p, _ := strconv.Atoi(port)
	st := n.upstream.Status()
	state := string(st.State)
	if state == "" {
		state = "none"
	}
	x.Array(5)
	x.BulkString("slave")
	x.BulkString(host)
	x.Int(int64(p))
	x.BulkString(state)
	if st.State == repl.LinkConnected {
		x.Int(int64(n.Stream.Offset()))
	} else {
		x.Int(-1)
	}
}

// replconfSentinels implements REPLCONF SENTINELS, with which a new node learns the group's ID, name
// and sentinel addresses. Any user that may replicate may call it. The reply is null if this node has
// no group or does not know the group's sentinels.
func replconfSentinels(s *session, x *commands.Ctx) {
	l := s.node.joiner.Sentinels()
	if id := s.node.Role.Group; id == "" || l.Group != id || len(l.Addrs) == 0 {
		x.Null()
		return
	}
	x.Strings(append([]string{l.Group, l.Name}, l.Addrs...))
}

var failoverRows = []row{{"failover", failoverCommand}}

func failoverCommand(s *session, x *commands.Ctx) {
	n := s.node
	if len(x.Args) == 2 && equalFold(string(x.Args[1]), "abort") {
		if !n.failover.Active() {
			x.Err("ERR No failover in progress.")
			return
		}
		n.failover.Abort()
		n.blocking.parkFor(s, nil, func(func() bool) []byte { n.failover.Wait(); return nil })
		x.OK()
		return
	}
	o, problem := parseFailover(texts(x.Args[1:]))
	if problem == "" {
		problem = n.failover.Check(o)
	}
	if problem != "" {
		x.Err("ERR " + problem)
		return
	}
	n.failover.Begin(o)
	x.OK()
}

func parseFailover(words []string) (o failovercmd.Options, problem string) {
	for len(words) > 0 {
		switch word := strings.ToLower(words[0]); {
		case word == "timeout" && len(words) > 1 && o.Timeout == 0:
			ms, err := strconv.ParseInt(words[1], 10, 64)
			if err != nil {
				return o, strings.TrimPrefix(errNotInt, "ERR ")
			}
			if ms <= 0 {
				return o, "FAILOVER timeout must be greater than 0"
			}
			o.Timeout, words = untilMilli(ms, 0), words[2:]
		case word == "to" && len(words) > 2 && o.Target == "":
			if _, err := strconv.Atoi(words[2]); err != nil {
				return o, strings.TrimPrefix(errNotInt, "ERR ")
			}
			o.Target, words = net.JoinHostPort(words[1], words[2]), words[3:]
		case word == "force" && !o.Force:
			o.Force, words = true, words[1:]
		default:
			return o, strings.TrimPrefix(errSyntax, "ERR ")
		}
	}
	return o, ""
}
