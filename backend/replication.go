package backend

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/repl"
)

// replicaHandshake has what a replica has said about itself before PSYNC.
type replicaHandshake struct {
	hello    repl.Hello
	request  repl.Request
	detached bool // the replica has sent PSYNC, and a goroutine takes over its connection
	promotes bool // the client is our master and asks us to take over (FAILOVER)
}

var replicationRows = []row{
	{"replicaof", replicaOf},
	{"slaveof", replicaOf},
	{"replconf", replconf},
	{"psync", psync},
	{"sync", psync},
	{"role", roleReply},
	{"wait", wait},
}

func replconf(s *session, x *commands.Ctx) {
	if len(x.Args) == 2 && equalFold(string(x.Args[1]), "sentinels") {
		replconfSentinels(s, x)
		return
	}
	if len(x.Args) == 5 && equalFold(string(x.Args[1]), "spare") {
		replconfSpare(s, x)
		return
	}
	n := s.node
	s.replica.hello.MastersGroup = n.role.groupID()
	x.Out = s.replica.hello.Replconf(x.Out, x.Args, n.runID, n.stream.History())
}

// psync passes a replica's connection to the goroutines that serve replicas. Its earlier requests
// are answered; the later ones are theirs.
func psync(s *session, x *commands.Ctx) {
	n := s.node
	if len(x.Args) > 3 && equalFold(string(x.Args[3]), "failover") {
		switch {
		case n.role.kind == roleMaster:
			x.Err("ERR PSYNC FAILOVER can't be sent to a master.")
			return
		case n.role.managed:
			x.Err("ERR the sentinel group decides the role of this node")
			return
		case !n.fitness.fit():
			x.Err("ERR " + n.fitness.err().Error())
			return
		case !strings.EqualFold(string(x.Args[1]), n.stream.History().ID):
			x.Err("ERR PSYNC FAILOVER replid must match my replid.")
			return
		}
		s.replica.promotes = true
	} else if n.role.kind == roleNone || n.role.kind == roleReplica && !n.upstream.connected() {
		x.Err("NOMASTERLINK Can't SYNC while not connected with my master")
		return
	}
	if len(x.Args) >= 3 {
		q, ok := s.replica.hello.Request(x.Args[1], x.Args[2])
		if !ok {
			n.log.Warn("Replica " + s.addr + " asks for synchronization but with a wrong offset")
			x.Err(errNotInt)
			return
		}
		s.replica.request = q
	} else {
		s.replica.hello.Old = true
	}
	n.stream.Activate()
	n.noReplicaSince = time.Time{} // the client will be a replica in a moment
	n.announceHolders()
	if h := &s.replica.hello; h.Setup == repl.LacksSetup && s.replica.request.ID != "?" { // with a full resync it gets the setup
		n.setup.due = true
	}
	s.replica.hello.User, s.replica.hello.Client = s.user.Name(), s
	s.replica.detached = true
}

// forgetStreamIfDue stops recording the stream when no replica has read it for repl-backlog-ttl
// (replication.c, replicationCron). A replica that comes back later gets a full resync. The stream
// is recorded on if anything else needs it. The engine lock is held.
func (n *Node) forgetStreamIfDue() {
	cfg, now := n.cfg(), time.Now()
	switch {
	case !n.stream.Active(), n.role.kind != roleMaster, n.role.managed, n.feeds.Any(),
		cfg.ReplBacklogTTL == 0, cfg.WriteAcks > 0, cfg.AppendOnly, n.aof.log != nil:
		n.noReplicaSince = time.Time{}
	case n.noReplicaSince.IsZero():
		n.noReplicaSince = now
	case now.Sub(n.noReplicaSince) > cfg.ReplBacklogTTL:
		n.stream.Deactivate()
		n.log.Info(fmt.Sprintf("Replication backlog freed after %d seconds without connected replicas.", int(cfg.ReplBacklogTTL.Seconds())))
	}
}

// handOver passes a replica's connection to its goroutines. rest is what the replica has sent after
// PSYNC. It runs on the client's loop without the engine lock.
func (s *session) handOver(rest []byte) {
	rest = append([]byte(nil), rest...)
	conn, _, err := s.conn.Detach()
	if err != nil {
		s.node.log.Warn("Cannot serve a replica", "addr", s.addr, "err", err)
		s.conn.Close()
		return
	}
	n, serve := s.node, func() { s.node.feeds.Serve(conn, rest, s.replica.hello, s.replica.request) }
	if !s.replica.promotes {
		serve()
		return
	}
	n.life.background(func() { // a goroutine, because changing the role waits for that of the link
		n.log.Info("Failover request received from the master, promoting myself.", "master", s.addr)
		n.replicateNobody()
		serve()
	})
}

// newFeeds makes the part that serves replicas.
func (n *Node) newFeeds() *repl.Feeds {
	return repl.NewFeeds(repl.FeedsConfig{
		Stream: n.stream, Confirm: n.confirm, Source: (*source)(n), Names: n.group.names, Dir: n.cfg().Dir, Log: n.log,
		Timeout:   func() time.Duration { return n.cfg().ReplTimeout },
		SyncDelay: func() (time.Duration, int) { c := n.cfg(); return c.ReplSyncDelay, c.ReplSyncMaxReplicas },
		Reads:     n.toldReads.hear,
	})
}

func replicaOf(s *session, x *commands.Ctx) {
	n := s.node
	if n.role.managed {
		x.Err("ERR REPLICAOF is not allowed: the sentinel group '" + n.role.Group + "' decides the role of this node; use SENTINEL FAILOVER there")
		return
	}
	if n.failover.takeover != nil {
		x.Err("ERR REPLICAOF not allowed while failing over.")
		return
	}
	host, port := string(x.Args[1]), string(x.Args[2])
	none := equalFold(host, "no") && equalFold(port, "one")
	if p, err := strconv.Atoi(port); !none && (err != nil || p < 0 || p > 65535) {
		x.Err("ERR Invalid master port")
		return
	}
	addr := net.JoinHostPort(host, port)
	if st := n.role; !none && st.kind == roleReplica && st.master == addr {
		x.Simple("OK Already connected to specified master")
		return
	}
	// Changing the role waits for the link's goroutine, which may in turn wait for the
	// engine lock. That is held here, so another goroutine makes the change.
	change := func(func() bool) []byte {
		if none {
			n.replicateNobody()
		} else {
			n.replicate(addr)
		}
		return okReply
	}
	if x.CanWait {
		n.waitFor(s, nil, change)
		return
	}
	x.OK() // inside a transaction the reply comes first, and later requests wait
	n.parkFor(s, nil, func(over func() bool) []byte { change(over); return nil })
}

var okReply = []byte("+OK\r\n")

func (n *Node) replicateNobody() {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	if st := n.roleSnapshot.Load(); st.kind == roleMaster || st.managed {
		return
	}
	n.becomeStandaloneMaster()
	n.log.Info("MASTER MODE enabled")
}

// replicate follows the master at addr. The node's own replicas stay connected. If the new master
// lets the node continue under the same id, nothing changes for them. Otherwise they are
// disconnected when the id or the data changes (Continue, resync.install).
func (n *Node) replicate(addr string) {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	if n.roleSnapshot.Load().managed {
		return
	}
	n.becomeReplica(addr, 0)
	n.log.Info("Before turning into a replica, using my own master parameters to synthesize a cached master", "master", addr)
}

func roleReply(s *session, x *commands.Ctx) {
	n := s.node
	if n.role.kind == roleMaster {
		all := slices.DeleteFunc(n.feeds.Replicas(), func(r repl.ReplicaInfo) bool { return r.State != repl.FeedOnline })
		x.Array(3)
		x.BulkString("master")
		x.Int(int64(n.stream.Offset()))
		x.Array(len(all))
		for _, r := range all {
			x.Array(3)
			x.BulkString(r.IP)
			x.BulkInt(int64(r.Port))
			x.BulkInt(int64(r.Offset))
		}
		return
	}
	host, port, _ := net.SplitHostPort(n.role.master)
	p, _ := strconv.Atoi(port)
	st := n.upstream.status()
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
		x.Int(int64(n.stream.Offset()))
	} else {
		x.Int(-1)
	}
}
