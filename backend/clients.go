package backend

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/pubsub"
	"holdfast/backend/internal/repl"
)

// clientTable tracks the connected clients and their memory use. The engine lock guards its non-atomic
// fields.
type clientTable struct {
	all      map[int64]*session
	lastID   int64
	monitors map[*session]struct{} // clients that have called MONITOR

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
	all := make([]*session, 0, len(t.all))
	for _, c := range t.all {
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
		s.id, s.addr, s.localAddr, fd, s.name, (now-s.created)/1000, (now-s.lastActive)/1000, flags, s.db, sub, psub, ssub, multi, len(s.watch.keys),
		s.unread, free, s.queuedBytes(), bufs, unsent, memory, events, cmd, s.userName(), s.tracking.RedirectID(), s.proto, s.libs[0], s.libs[1])
}

// flags returns the flags in CLIENT LIST.
func (s *session) flags() string {
	var b strings.Builder
	_, monitors := s.node.clients.monitors[s]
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
	match := func(*session) bool { return true }
	switch {
	case len(x.Args) == 4 && strings.EqualFold(string(x.Args[2]), "type"):
		test, problem := ofType(string(x.Args[3]))
		if problem != "" {
			x.Err(problem)
			return
		}
		match = test
	case len(x.Args) > 3 && strings.EqualFold(string(x.Args[2]), "id"):
		ids := make(map[int64]bool)
		for _, word := range x.Args[3:] {
			id, err := strconv.ParseInt(string(word), 10, 64)
			if err != nil {
				x.Err("ERR Invalid client ID")
				return
			}
			ids[id] = true
		}
		match = func(c *session) bool { return ids[c.id] }
	case len(x.Args) != 2:
		x.Err(errSyntax)
		return
	}
	var b strings.Builder
	for _, c := range byID(append(s.node.clients.byID(), s.node.replConns()...)) {
		if match(c) {
			b.WriteString(c.describe())
			b.WriteByte('\n')
		}
	}
	x.Out = appendText(x, b.String())
}

// ofType returns a predicate for the TYPE option of CLIENT LIST and CLIENT KILL, or an error text if
// the type is unknown.
func ofType(name string) (test func(*session) bool, problem string) {
	switch strings.ToLower(name) {
	case "normal":
		return func(c *session) bool { return c.subs == nil && c.replConn == nil }, ""
	case "pubsub":
		return func(c *session) bool { return c.subs != nil }, ""
	case "master", "primary":
		return func(c *session) bool { return c.replConn != nil && c.replConn.flags == masterFlag }, ""
	case "replica", "slave":
		return func(c *session) bool { return c.replConn != nil && c.replConn.flags == replicaFlag }, ""
	}
	return nil, "ERR Unknown client type '" + name + "'"
}

// clientKill implements CLIENT KILL, with either a single address (the old form) or filters.
func clientKill(s *session, x *commands.Ctx) {
	if len(x.Args) == 3 {
		addr := string(x.Args[2])
		match := func(c *session) bool { return c.addr == addr }
		if s.node.clients.kill(s, match)+s.node.killReplConns(match) == 0 {
			x.Err("ERR No such client")
			return
		}
		x.OK()
		return
	}
	f, problem := killFilter(s, x.Args[2:])
	if problem != "" {
		x.Err(problem)
		return
	}
	x.Int(int64(s.node.clients.kill(s, f.match) + s.node.killReplConns(f.match)))
}

// filter selects the clients that CLIENT KILL closes.
type filter struct {
	tests []func(*session) bool
	spare *session // client that is never killed: the caller with SKIPME yes, otherwise nil
}

func (f *filter) match(c *session) bool {
	if c == f.spare {
		return false
	}
	for _, test := range f.tests {
		if !test(c) {
			return false
		}
	}
	return true
}

func killFilter(s *session, options [][]byte) (f filter, problem string) {
	f.spare = s
	if len(options)%2 != 0 {
		return f, errSyntax
	}
	for i := 0; i < len(options); i += 2 {
		if problem := f.option(s, strings.ToLower(string(options[i])), string(options[i+1])); problem != "" {
			return f, problem
		}
	}
	return f, ""
}

func (f *filter) option(s *session, name, value string) (problem string) {
	test := func(*session) bool { return true }
	switch name {
	case "id":
		id, err := strconv.ParseInt(value, 10, 64)
		if err != nil || id <= 0 {
			return "ERR client-id should be greater than 0"
		}
		test = func(c *session) bool { return c.id == id }
	case "addr":
		test = func(c *session) bool { return c.addr == value }
	case "laddr":
		test = func(c *session) bool { return c.localAddr == value }
	case "user":
		user := s.node.users.Find(value)
		if user == nil {
			return "ERR No such user '" + value + "'"
		}
		test = func(c *session) bool { return c.user == user }
	case "type":
		if test, problem = ofType(value); problem != "" {
			return problem
		}
	case "maxage":
		age, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return "ERR maxage is not an integer or out of range"
		}
		if age <= 0 {
			return "ERR maxage should be greater than 0"
		}
		test = func(c *session) bool { return (s.node.Now-c.created)/1000 >= age }
	case "skipme":
		switch strings.ToLower(value) {
		case "yes":
			f.spare = s
		case "no":
			f.spare = nil
		default:
			return errSyntax
		}
	default:
		return errSyntax
	}
	f.tests = append(f.tests, test)
	return ""
}

// kill closes the matching clients, each on its own event loop, and removes them from the node's
// tables immediately. If the calling client matches, it is closed after its reply.
func (t *clientTable) kill(caller *session, match func(*session) bool) (killed int) {
	for _, c := range t.all {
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
	for _, r := range n.Feeds.Replicas() {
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
