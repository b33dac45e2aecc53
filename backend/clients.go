package backend

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/clients/relay"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/admission"
)

// clientTable tracks the connected clients and their memory use. The engine lock guards its non-atomic
// fields.
type clientTable struct {
	all      dense.Map[int64, *session]
	proxies  relay.Relay
	lastID   int64
	monitors dense.Set[*session] // clients that have called MONITOR

	memoryLimit atomic.Int64 // maxmemory-clients in bytes; 0 means no limit

	overOutputLimit atomic.Int64 // clients closed for exceeding client-output-buffer-limit

	*engine.State
}

// nextID returns a new client ID.
func (t *clientTable) nextID() int64 {
	t.lastID++
	return t.lastID
}

// byID returns all clients, oldest first.
func (t *clientTable) byID() []*session {
	all := make([]*session, 0, t.all.Len())
	for c := range t.all.Values {
		all = append(all, c)
	}
	return byID(all)
}

func byID(all []*session) []*session {
	slices.SortFunc(all, func(a, b *session) int { return int(a.id - b.id) })
	return all
}

// describe returns the session's line in CLIENT LIST.
func (s *session) describe() string {
	if s.replConn != nil {
		return s.listLine(s.replConn.fd(), 0, s.replConn.flags, s.replConn.cmd, s.replConn.unsent, s.replConn.unsent)
	}
	cmd := "NULL"
	if s.last != nil {
		cmd = s.last.cmd.Full
	}
	free := 0 // qbuf-free, which can be computed only on the client's own event loop
	if s.conn.Loop() == s.node.current.loop {
		s.countMemory()
		free = max(0, s.conn.Unread()-s.unread)
	}
	return s.listLine(s.conn.Fd(), free, s.flags(), cmd, s.unsent.Load(), s.memory.Load())
}

func (s *session) listLine(fd, free int, flags, cmd string, unsent, memory int64) string {
	sub, psub, ssub, multi, bufs, events := 0, 0, 0, -1, 0, "r"
	if s.subs != nil {
		sub, psub, ssub = s.subs.Len(pubsub.Channels), s.subs.Len(pubsub.Patterns), s.subs.Len(pubsub.Shards)
	}
	if s.multi != nil {
		multi = len(s.multi.requests)
	}
	if unsent > 0 {
		bufs, events = 1, "rw"
	}
	now := time.Now().UnixMilli()
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d watch=%d"+
		" qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=%d rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d events=%s cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		s.id, s.addr, s.localAddr, fd, s.name, (now-s.created)/1000, (now-s.lastActive)/1000, flags, s.db, sub, psub, ssub, multi, s.watch.keys.Len(),
		s.unread, free, s.queuedBytes(), bufs, unsent, memory, events, cmd, s.userName(), s.tracking.RedirectID(), s.proto, s.libs[0], s.libs[1])
}

// flags returns the flags in CLIENT LIST.
func (s *session) flags() string {
	var b strings.Builder
	monitors := s.node.clients.monitors.Has(s)
	for _, f := range []struct {
		letter byte
		on     bool
	}{{'O', monitors}, {'P', s.subs != nil}, {'x', s.multi != nil}, {'b', s.waiting != nil}, {'d', s.watch.broken},
		{'c', s.closing}, {'e', s.noEvict}, {'T', s.noTouch}} {
		if f.on {
			b.WriteByte(f.letter)
		}
	}
	b.WriteString(s.tracking.Letters())
	if b.Len() == 0 {
		return "N"
	}
	return b.String()
}

func (s *session) queuedBytes() int {
	if s.multi == nil {
		return 0
	}
	return s.multi.bytes
}

func clientList(s *session, x *commands.Ctx) {
	f, err := command.ParseClientList(x.Args[2:])
	if err != nil {
		x.Err(err.Error())
		return
	}
	match := matcher(f, s)
	var b strings.Builder
	for _, c := range byID(append(s.node.clients.byID(), s.node.replConns()...)) {
		if match(c) {
			b.WriteString(c.describe())
			b.WriteByte('\n')
		}
	}
	x.Out = appendText(x, b.String())
}

// clientKill implements CLIENT KILL, with either a single address (the old form) or filters.
func clientKill(s *session, x *commands.Ctx) {
	f, err := command.ParseClientKill(x.Args[2:], func(name string) bool { return s.node.users.Resolve(name) != nil })
	if err != nil {
		x.Err(err.Error())
		return
	}
	match := matcher(f, s)
	switch killed := s.node.clients.kill(s, match) + s.node.killReplConns(match); {
	case !f.OldForm:
		x.Int(int64(killed))
	case killed == 0:
		x.Err("ERR No such client")
	default:
		x.OK()
	}
}

// matcher returns the test for the options of a caller's CLIENT LIST or CLIENT KILL.
func matcher(f command.ClientFilter, caller *session) func(*session) bool {
	return func(c *session) bool {
		return (!f.Local || c.isApplication()) && f.Matches(command.Client{ID: c.id, Age: (caller.node.Now - c.created) / 1000,
			Addr: c.addr, LocalAddr: c.localAddr, User: c.userName(), Type: c.clientType(), IsCaller: c == caller})
	}
}

// isApplication is false for the connections of proxies, replicas and sentinels.
func (s *session) isApplication() bool {
	return s.replConn == nil && !s.native && s.slot.Class() == admission.Client
}

func (s *session) clientType() string {
	switch {
	case s.isBundle: // its members have types of their own
		return "bundle"
	case s.subs != nil:
		return "pubsub"
	case s.replConn == nil:
		return "normal"
	case s.replConn.flags == masterFlag:
		return "master"
	}
	return "replica"
}

// kill closes the matching clients, each on its own event loop, and removes them from the node's
// tables immediately. If the calling client matches, it is closed after its reply.
func (t *clientTable) kill(caller *session, match func(*session) bool) (killed int) {
	for c := range t.all.Values {
		if c.closing || !match(c) {
			continue
		}
		killed++
		c.closing = true
		if c != caller {
			c.forget()
			c.conn.Loop().Post(c.conn.Close)
		}
	}
	return killed
}

// replConn describes the connection to a replica or to the master for CLIENT LIST and CLIENT KILL.
// Unlike a client connection, it is served by goroutines rather than by an event loop.
type replConn struct {
	flags, cmd string
	unsent     int64 // bytes of the replication stream that the node keeps for this replica
	end        func()
}

// The flags that CLIENT LIST shows for replication connections.
const (
	masterFlag  = "M"
	replicaFlag = "S"
)

// fd returns -1, because the descriptor is not known here.
func (f *replConn) fd() int { return -1 }

// replConns returns the connections to the replicas and, if it is up, the one to the master. It makes
// new sessions for them at each call. The engine lock is held.
func (n *Node) replConns() []*session {
	now := time.Now()
	var all []*session
	replicas := n.Feeds.Replicas()
	if standby, ok := n.Feeds.Standby(); ok {
		replicas = append(replicas, standby)
	}
	for _, r := range replicas {
		s, ok := r.Client.(*session)
		if !ok {
			continue
		}
		f := &replConn{flags: replicaFlag, cmd: "psync", unsent: int64(r.Behind), end: r.End}
		if r.State == repl.FeedOnline {
			f.cmd = "replconf"
		}
		all = append(all, &session{node: n, id: s.id, addr: s.addr, localAddr: s.localAddr, created: s.created, name: s.name,
			lastActive: now.Add(-r.Lag).UnixMilli(), proto: s.proto, db: s.db, libs: s.libs, user: s.user, replConn: f})
	}
	if st := n.upstream.Status(); st.State == repl.LinkConnected {
		all = append(all, &session{node: n, id: n.upstream.clientID, addr: st.Master.Addr, localAddr: st.LocalAddr, created: st.Since.UnixMilli(),
			lastActive: st.LastIO.UnixMilli(), proto: 2, replConn: &replConn{flags: masterFlag, cmd: "NULL", end: func() { n.Tasks.Go(n.roles.Reconnect) }}})
	}
	return all
}

// killReplConns closes the replication connections that match.
func (n *Node) killReplConns(match func(*session) bool) (killed int) {
	for _, c := range n.replConns() {
		if match(c) {
			killed++
			c.replConn.end()
		}
	}
	return killed
}

// newUpstreamID assigns a client ID to a new connection to the master. The engine lock is held.
func (n *Node) newUpstreamID() {
	n.upstream.clientID = n.clients.nextID()
}

// userName returns the ACL user name for CLIENT LIST. The connection from the master has no user and
// may run any command.
func (s *session) userName() string {
	if s.user == nil {
		return "(superuser)"
	}
	return s.user.Name()
}
