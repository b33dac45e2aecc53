package engine

import (
	"cmp"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// fakeNode speaks as much of the native protocol as the tests need, and keeps strings and
// lists.
type fakeNode struct {
	addr, runID string
	ln          net.Listener

	mu        sync.Mutex
	role      string
	epoch     int64
	offset    int64
	late      int64 // how much the offset grows after the reply: FLUSHALL that waits for a snapshot
	data      map[string]string
	log       []string                        // what was executed, in order
	refuse    string                          // reason of a routing refusal; "" = none
	plain     bool                            // know no HOLDFAST
	capa      string                          // what HELLO says of its abilities
	noCursors bool                            // it runs a release that cannot resume subscriptions
	resume    string                          // the reply to HOLDFAST RESUME, if not +OK
	order     string                          // the scan order that HELLO names
	group     string                          // the id that HELLO names, if not "g"
	placed    map[string]protocol.LongRequest // where a request came last, by its words
	swallow   bool                            // execute, and answer nothing any more
	truncates bool                            // send half of the next large reply, and then swallow
	noLogins  bool                            // refuse AUTH
	noAcks    bool                            // execute, and answer that it is not confirmed
	inTurns   bool                            // but what a transaction's commands answer before EXEC is
	links     map[string]map[uint64]string    // what was answered to requests that changed something
	knowsAll  bool                            // of links that are not among them it knows that they changed nothing
	audience  int                             // how many connections have subscribed
	ignores   string                          // a command that is not answered
	busy      int                             // so many questions for its position it answers with -BUSY
	confirm   *fakeNode                       // a replica that gets every write before its reply leaves
	conns     map[net.Conn]bool
	killed    bool
	accepted  int
	asked     int    // INFO, which is how polls ask
	info      string // what it answers beside its role

	pollDelay time.Duration // how long the reply to INFO takes
	heads     chan struct{} // if not nil, each answer to HOLDFAST HEAD leaves when it receives from here
	unproven  bool          // its holders are gone, so it does not answer HOLDFAST HEAD on a link for strong reads
	denial    string        // if not empty, its error for that query
	timeout   chan struct{} // if not nil, BLPOP times out when this is closed
	reach     func()        // what happens when HOLDFAST REACH finds it behind; if it still is, it refuses
	withheld  int           // so many bytes at the end of the next reply of over piecesFrom bytes wait for rest
	rest      chan struct{} // they leave when this is closed

	confirmations atomic.Int32 // how often the monitor has asked whether it is still the master
}

func startNode(t testing.TB, runID, role string) *fakeNode {
	t.Helper()
	ln, err := net.Listen("tcp", freeport.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	n := &fakeNode{addr: ln.Addr().String(), runID: runID, role: role, epoch: 1, offset: 100, ln: ln,
		data: map[string]string{}, conns: map[net.Conn]bool{}, links: map[string]map[uint64]string{}, placed: map[string]protocol.LongRequest{}}
	t.Cleanup(n.kill)
	go n.accept(ln)
	return n
}

func (n *fakeNode) accept(ln net.Listener) {
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		n.mu.Lock()
		n.conns[c] = true
		n.accepted++
		if n.killed { // it was accepted just before the listener closed
			c.Close()
		}
		n.mu.Unlock()
		go n.serve(c)
	}
}

// kill closes the listener and every connection, as a dead process does.
func (n *fakeNode) kill() {
	n.ln.Close()
	n.set(func() { n.killed = true })
	n.cut()
}

func (n *fakeNode) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		c.Close()
		delete(n.conns, c)
	}
}

func (n *fakeNode) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (n *fakeNode) executed() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), n.log...)
}

// fakeConn is the node's side of one connection.
type fakeConn struct {
	strong           bool
	native, poisoned bool
	cursors          bool
	untold           bool              // LINK has not asked for MetExpired frames
	said             protocol.Position // the last pair it told
	multi            bool
	queued           [][]string
	link             string
	counted          uint64
}

func (n *fakeNode) serve(c net.Conn) {
	defer func() {
		c.Close()
		n.set(func() { delete(n.conns, c) })
	}()
	var r resp.Requests
	var in []byte
	var state fakeConn
	chunk := make([]byte, 64<<10)
	for {
		k, err := c.Read(chunk)
		if err != nil {
			return
		}
		in = append(in, chunk[:k]...)
		var out []byte
		for {
			args, size, err := r.Next(in)
			if err != nil {
				return
			}
			if size == 0 {
				break
			}
			words := make([]string, len(args))
			for i, a := range args {
				words[i] = string(a)
			}
			in = in[size:]
			if len(words) == 0 || len(words) > 1 && words[1] == "PIPELINES" { // neither has a reply; see emptyLine
				continue
			}
			n.mu.Lock()
			out = n.execute(&state, out, words)
			if n.truncates && !n.swallow && len(out) > readSize {
				out, n.swallow = out[:len(out)/2], true
			}
			heads, pollDelay, timeout := n.heads, n.pollDelay, n.timeout
			n.mu.Unlock()
			if heads != nil && strings.Join(words, " ") == "HOLDFAST HEAD" {
				<-heads
			} else if timeout != nil && words[0] == "BLPOP" {
				<-timeout
				out = append(out, "*-1\r\n"...)
			} else if words[0] == "INFO" {
				time.Sleep(pollDelay)
			}
		}
		if err := n.sendReplies(c, out); err != nil {
			return
		}
	}
}

// sendReplies writes out, and pauses before the bytes that are withheld.
func (n *fakeNode) sendReplies(c net.Conn, out []byte) error {
	var withheld int
	var rest chan struct{}
	if len(out) > piecesFrom {
		n.set(func() { withheld, rest, n.withheld = n.withheld, n.rest, 0 })
	}
	_, err := c.Write(out[:len(out)-withheld])
	if err == nil && withheld > 0 {
		<-rest
		_, err = c.Write(out[len(out)-withheld:])
	}
	return err
}

func (n *fakeNode) execute(s *fakeConn, out []byte, args []string) []byte {
	name := strings.ToUpper(args[0])
	n.offset, n.late = n.offset+n.late, 0
	s.counted++
	n.placed[strings.Join(args, " ")] = protocol.LongRequest{Link: s.link, Number: s.counted}
	switch name {
	case "ROLE":
		if n.ignores == name {
			return out
		}
		return resp.AppendBulkString(resp.AppendArray(out, 1), map[string]string{"master": "master"}[n.role]+map[string]string{"replica": "slave"}[n.role])
	case "HELLO":
		return append(out, "%0\r\n"...)
	case "INFO":
		n.asked++
		if n.ignores == name {
			return out
		}
		return resp.AppendBulkString(out, "role:master\r\n"+n.info)
	case "ACL": // it knows no users
		return append(out, "-ERR unknown command 'ACL'\r\n"...)
	case "SELECT", "AUTH":
		if name == "AUTH" && n.noLogins {
			return append(out, "-WRONGPASS invalid username-password pair or user is disabled.\r\n"...)
		}
		if !s.multi {
			return append(out, "+OK\r\n"...)
		}
	case "CLIENT":
		return resp.AppendInt(out, 7)
	case "HOLDFAST":
		switch {
		case n.plain:
			return append(out, "-ERR unknown command\r\n"...)
		case args[1] == "LINK":
			s.untold = args[len(args)-1] != protocol.LinkExpired
			s.link, s.counted = args[2], 0
			n.links[s.link] = map[uint64]string{}
			return resp.AppendInt(out, 4096)
		case args[1] == "LINKPOS":
			return n.position(out, args)
		case args[1] == "HEAD" || args[1] == "REACH":
			return n.fresh(s, out, args)
		case args[1] == "RESUME" && n.resume != "":
			return append(out, n.resume+"\r\n"...)
		case args[1] == "CURSORS", args[1] == "RESUME", args[1] == "REPLAY":
			s.cursors = true
			return append(out, "+OK\r\n"...)
		}
		if strings.EqualFold(args[1], "EPOCH") && n.busy > 0 {
			n.busy--
			return append(out, "-BUSY with a script\r\n"...)
		}
		if strings.EqualFold(args[1], "EPOCH") {
			return protocol.AppendEpochReply(out, protocol.Position{Epoch: uint64(n.epoch), Offset: uint64(n.offset)})
		}
		s.native, s.strong = true, args[len(args)-1] == "STRONG"
		capa := n.capa
		if !n.noCursors {
			capa += " " + protocol.CapCursors
		}
		return protocol.HelloReply{RunID: n.runID, Role: n.role, Managed: true, Group: cmp.Or(n.group, "g"), Capabilities: capa + " " + protocol.CapExpired, ScanOrder: n.order}.AppendTo(out)
	}
	if n.refuse != "" && name != "MULTI" { // which a node takes in any role
		s.poisoned = true
	}
	if s.poisoned {
		return protocol.AppendRefused(out, n.refuse+" not here")
	}
	before := n.offset
	reply := n.transaction(s, name, args)
	if s.link != "" && n.offset != before {
		n.links[s.link][s.counted] = string(reply)
	}
	if n.swallow || name == n.ignores {
		return out
	}
	if n.noAcks && !(n.inTurns && s.multi) {
		return protocol.AppendUnconfirmed(out, "NOACKS not confirmed")
	}
	p := protocol.Position{Epoch: uint64(n.epoch), Offset: uint64(n.offset)}
	if p != s.said {
		s.said = p
		out = protocol.AppendNodePosition(out, p)
	}
	if n.role == "replica" && !s.untold && args[len(args)-1] == "expired" {
		out = protocol.AppendReplicaConfirmed(out, protocol.MetExpired, protocol.Position{})
	}
	if s.cursors && name == "SUBSCRIBE" {
		out = protocol.AppendCursor(out, protocol.Cursor{Position: p})
	}
	if n.confirm != nil {
		r := n.confirm
		r.mu.Lock()
		for k, v := range n.data {
			r.data[k] = v
		}
		r.epoch, r.offset = n.epoch, n.offset
		r.mu.Unlock()
		out = protocol.AppendReplicaConfirmed(out, r.runID, p)
	}
	return append(out, reply...)
}

// fresh is HOLDFAST HEAD and HOLDFAST REACH.
func (n *fakeNode) fresh(s *fakeConn, out []byte, args []string) []byte {
	if s.strong { // the monitor asks after any pause of the test, which must not count as a client's request
		n.confirmations.Add(1)
	} else {
		n.log = append(n.log, args[1])
	}
	if args[1] == "REACH" {
		offset, _ := strconv.ParseInt(args[3], 10, 64)
		if n.offset < offset && n.reach != nil {
			n.reach()
		}
		if s.poisoned = n.offset < offset; s.poisoned {
			return protocol.AppendRefused(out, protocol.Lagging+" not yet")
		}
		return append(out, "+OK\r\n"...)
	}
	if s.strong && n.denial != "" {
		return append(out, "-"+n.denial+"\r\n"...)
	}
	if s.strong && n.unproven {
		return out
	}
	if s.poisoned = n.role != "master" || n.refuse != ""; s.poisoned {
		return protocol.AppendRefused(out, "READONLY not here")
	}
	if n.busy > 0 {
		n.busy--
		return append(out, "-BUSY with a script\r\n"...)
	}
	return protocol.AppendEpochReply(out, protocol.Position{Epoch: uint64(n.epoch), Offset: uint64(n.offset)})
}

// position is HOLDFAST LINKPOS.
func (n *fakeNode) position(out []byte, args []string) []byte {
	replies, known := n.links[args[2]]
	if !known && !n.knowsAll {
		return append(out, "$-1\r\n"...)
	}
	after, _ := strconv.ParseUint(args[3], 10, 64)
	maps.DeleteFunc(replies, func(seq uint64, _ string) bool { return seq <= after })
	out = protocol.AppendLinkOutcomes(out, 0, len(replies))
	for seq, reply := range replies {
		out = protocol.AppendLinkOutcome(out, seq, []byte(reply))
	}
	return out
}

// takesOver has the data of another node, and knows the outcome of all requests there.
func (n *fakeNode) takesOver(from *fakeNode) {
	from.mu.Lock()
	defer from.mu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.data, n.links, n.knowsAll = maps.Clone(from.data), maps.Clone(from.links), true
}

// transaction runs a request at once, or queues it after MULTI.
func (n *fakeNode) transaction(s *fakeConn, name string, args []string) []byte {
	switch {
	case name == "MULTI":
		s.multi = true
		return []byte("+OK\r\n")
	case name == "EXEC":
		reply := resp.AppendArray(nil, len(s.queued))
		for _, q := range s.queued {
			reply = append(reply, n.run(strings.ToUpper(q[0]), q)...)
		}
		s.multi, s.queued = false, nil
		return reply
	case s.multi:
		s.queued = append(s.queued, args)
		return []byte("+QUEUED\r\n")
	}
	return n.run(name, args)
}

func (n *fakeNode) run(name string, args []string) []byte {
	n.log = append(n.log, strings.Join(args, " "))
	switch name {
	case "GET":
		if v, ok := n.data[args[1]]; ok {
			return resp.AppendBulkString(nil, v)
		}
		return []byte("$-1\r\n")
	case "MGET":
		var values []string
		for _, key := range args[1:] {
			values = append(values, n.data[key])
		}
		return resp.AppendCommand(nil, values...)
	case "SET":
		n.data[args[1]] = args[2]
		n.offset += 10
		return []byte("+OK\r\n")
	case "INCR":
		v, _ := strconv.ParseInt(n.data[args[1]], 10, 64)
		n.data[args[1]] = strconv.FormatInt(v+1, 10)
		n.offset += 10
		return resp.AppendInt(nil, v+1)
	case "FLUSHALL":
		clear(n.data)
		n.late = 10
		return []byte("+OK\r\n")
	case "WATCH", "UNWATCH", "SELECT":
		return []byte("+OK\r\n")
	case "BLPOP":
		v, ok := n.data[args[1]]
		if !ok {
			return nil // for ever
		}
		delete(n.data, args[1])
		n.offset += 10
		return resp.AppendCommand(nil, args[1], v)
	case "SUBSCRIBE":
		n.audience++
		return resp.AppendInt(resp.AppendBulkString(resp.AppendBulkString(resp.AppendArray(nil, 3), "subscribe"), args[1]), 1)
	case "PUBLISH":
		return resp.AppendInt(nil, int64(n.audience))
	case "PING":
		return []byte("*2\r\n$4\r\npong\r\n$0\r\n\r\n")
	case "SCAN", "SSCAN", "WHO":
		return resp.AppendBulkString(nil, n.runID)
	}
	return []byte("-ERR unknown command\r\n")
}
