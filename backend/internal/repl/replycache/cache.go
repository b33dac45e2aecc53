// Package replycache keeps the replies to the last write requests of every proxy link. A
// link is the stream of requests that a proxy sends under one id (HOLDFAST LINK). When its
// connection breaks, the proxy asks which of its unanswered requests were executed (HOLDFAST
// LINKPOS) and takes their replies from here, instead of executing them a second time. A Keeper adds
// the replies to the requests that those writes have overtaken.
//
// The package writes no files. The replies are carried by marks in the replication stream, and by the text of
// Cache.String in snapshots. A mark is a record inside a unit that names the request which wrote the unit.
package replycache

import (
	"bytes"
	"container/list"
	"strconv"
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// Cache holds the recent write replies of all links. A node fills the cache from the requests that it executes, from
// its master's stream or from its append-only file, with the same result. The rules:
//
//  1. A request's number and reply are stored in a mark inside the unit that holds the request's
//     changes. They therefore enter the cache atomically with the changes: on the master, on a replica,
//     and when the append-only file is read.
//  2. If a unit has no mark and the previous unit came from request n of a link, the unit belongs to
//     request n+1 of that link. The master omits the mark only when the unit is a single command for
//     which every node computes the same reply. A pipeline of writes on one link therefore needs no
//     further marks. A unit with neither a command nor a mark does not count.
//  3. The cache keeps the newest replies of each link, at most MaxReplies, until the proxy has them (Release).
//  4. When there are too many links, every node evicts the links whose last write is oldest. The cache
//     remembers the stream position of the newest evicted write. A link that is not in the cache has
//     written nothing after that position. So if it is known to have written nothing earlier either,
//     none of its writes were executed. Proxies learn such a position long before they need it (assurance.go).
//  5. The cache is saved and loaded together with the data. After loading data that has no cache, the
//     node knows nothing about the requests executed before (Cache.blind).
//  6. A master marks its next unit whenever a replica may disagree about the previous one (Forget, ExpectMarks).
//  7. A reply that may belong to another request is not kept, and counts as missing (Load).
//
// Callers of all methods must hold the engine lock.
type Cache struct {
	links map[string]*list.Element // the elements of c.order, by link ID; each holds a *link
	order *list.List               // all *link entries, least recently written first; a pointer because a list.List must not be copied
	bytes int                      // total size of all replies
	blind bool                     // the data was loaded without a reply cache, so earlier requests are unknown

	overtakenBytes int // total size of the reports on overtaken requests

	assurance assurance

	// If incomplete is true, the cache may lack the replies to older writes. c.missing is then the
	// position in the replication stream up to which replies may be absent.
	incomplete bool
	missing    protocol.Position

	last    lastUnit
	payload []byte // reused buffer for the result of Mark
}

// lastUnit identifies the request that produced the last unit of the replication stream.
type lastUnit struct {
	link    string // ID of the proxy's request stream (HOLDFAST LINK); empty if the client is not a proxy
	seq     uint64
	unknown bool // true if it is unknown which request made the last write; the next write must then name its request in the stream
	omitted bool // the last unit with a mark may have been omitted, so a unit without one may belong to any link (see Omit)
	suspect bool // a unit without a mark belongs either to link or to none (see Load)
}

// Request identifies a request and carries its reply.
type Request struct {
	Link  string // ID of the proxy's request stream (HOLDFAST LINK); empty if the client is not a proxy
	Seq   uint64 // sequence number of the request on that link, starting at 1
	Reply []byte
}

// link holds the cached replies for one stream of requests from a proxy.
type link struct {
	id      string
	end     protocol.Position // position in the replication stream after the link's last write
	missing uint64            // replies of requests up to this number may be missing
	earlier uint64            // so may those up to this one, if an earlier entry of the link may have been evicted
	replies replyLog

	quietSince time.Duration // when Abandoned first saw the last write; 0 until then
	shrunk     bool          // shrink has dropped replies whose receipt has not come

	overtaken replyLog // for each write that has overtaken requests, the reports on them
}

// MaxReplies is how many replies the cache keeps per link. The cache assumes that a proxy never has more unanswered
// requests than this on one link.
const MaxReplies = 4096

// Size limits of a Cache. A link is one stream of requests from a proxy.
const (
	maxLinks     = 1 << 18  // each blocked client has a link, and after a failover a second one while the first is unresolved
	maxBytes     = 16 << 20 // maximum bytes of all cached replies together, for each linksPerRoom links (Cache.room)
	maxLinkBytes = 1 << 20  // maximum bytes of cached replies per link
	maxReply     = 64 << 10 // maximum bytes of one reply; a larger reply is cached as empty
)

// Mark returns the payload of the mark for r: the record in the replication stream that tells replicas
// which proxy request caused a write. It returns nil if replicas can infer this from the previous
// write. computable is true if the unit is one command, to which a replica will give the reply of r. The
// payload is valid until the next call.
func (c *Cache) Mark(r *Request, computable bool) []byte {
	switch {
	case r.Link == "" && c.last.link == "" && !c.last.unknown:
		return nil
	case r.Link == "":
		c.payload = repl.AppendMarkPayload(c.payload[:0])
		return c.payload
	}
	repeatable := computable && sameEverywhere(r.Reply)
	if repeatable && c.last.link == r.Link && c.last.seq+1 == r.Seq && !c.last.unknown {
		return nil
	}
	b := append(repl.AppendMarkPayload(c.payload[:0]), r.Link...)
	b = strconv.AppendUint(append(b, ':'), r.Seq, 10)
	if !repeatable {
		b = append(b, ':')
		if len(r.Reply) <= maxReply {
			b = append(b, r.Reply...)
		}
	}
	c.payload = b
	return b
}

// sameEverywhere reports whether RESP2 and RESP3 encode a reply alike: a status, an integer
// or a string. A replica that executes the command does not know which of the two the client
// speaks.
func sameEverywhere(reply []byte) bool {
	return len(reply) > 1 && (reply[0] == '+' || reply[0] == ':' || reply[0] == '$' && reply[1] != '-')
}

// Add records r as the latest write, and caches its reply if it came from a proxy. end is the position
// in the replication stream after the write.
func (c *Cache) Add(r *Request, end protocol.Position) {
	if c.last.link != r.Link { // skip a redundant assignment, which would cost a GC write barrier per pipelined request
		c.last.link = r.Link
	}
	c.last.seq, c.last.unknown, c.last.omitted, c.last.suspect = r.Seq, false, false, false
	if r.Link != "" {
		c.put(r, end)
	}
}

// Replay updates the cache after this node has executed a command or transaction from its master's
// stream or from a file. mark is the accompanying record that names the proxy request, or nil if there
// is none. reply is the reply to the last command executed.
func (c *Cache) Replay(mark, reply []byte, end protocol.Position) {
	r := Request{Reply: reply}
	switch {
	case mark != nil:
		if !r.parse(repl.MarkContent(mark), c.last.link) { // unknown format, written by a later release
			c.Omit(end)
			c.miss(end)
			return
		}
	case c.last.omitted:
		c.miss(end)
		return
	case c.last.link == "":
		return
	case c.last.suspect:
		c.skipSuspect(end)
		return
	default:
		r.Link, r.Seq = c.last.link, c.last.seq+1
	}
	c.Add(&r, end)
}

// parse fills r from the content of a mark. The content is empty, "link:seq" or "link:seq:reply". If the link is
// lastLink, as it usually is, parse allocates nothing.
func (r *Request) parse(content []byte, lastLink string) bool {
	if len(content) == 0 {
		return true
	}
	id, rest, ok := bytes.Cut(content, []byte(":"))
	digits, reply, hasReply := bytes.Cut(rest, []byte(":"))
	if r.Link, r.Seq = lastLink, parseUint(digits); r.Link != string(id) {
		r.Link = string(id)
	}
	if hasReply {
		r.Reply = reply
	}
	return ok && r.Seq > 0
}

// put copies r's reply into the cache. It then enforces the cache's limits.
func (c *Cache) put(r *Request, end protocol.Position) {
	if c.links == nil {
		c.links, c.order = make(map[string]*list.Element), list.New()
	}
	if c.blind {
		c.blind = false
		c.miss(end)
	}
	l := c.newest(r)
	c.assurance.noteWrite(l.end)
	before := l.replies.size()
	l.put(r, end)
	c.bytes += l.replies.size() - before
	if c.bytes > c.room() {
		c.shrink()
	}
	for len(c.links) > maxLinks {
		c.miss(c.remove(c.order.Front()).end)
	}
}

// newest returns the cache entry of the proxy link that sent r, creating the entry if needed, and
// marks it most recently used.
func (c *Cache) newest(r *Request) *link {
	if e := c.order.Back(); e != nil && e.Value.(*link).id == r.Link { // fast path: r came from the same sender as the previous write, as in a pipeline
		return e.Value.(*link)
	}
	if e := c.links[r.Link]; e != nil {
		c.order.MoveToBack(e)
		return e.Value.(*link)
	}
	l := &link{id: r.Link}
	if c.incomplete { // earlier replies of this link may have been evicted
		l.earlier = r.Seq - 1
	}
	c.links[r.Link] = c.order.PushBack(l)
	return l
}

// put adds r's reply, and drops the link's oldest replies while they exceed MaxReplies or
// maxLinkBytes.
func (l *link) put(r *Request, end protocol.Position) {
	l.end, l.missing = end, min(l.missing, r.Seq-1) // Load may have counted requests that had not arrived
	l.quietSince = 0
	if len(r.Reply) > maxReply {
		r.Reply = nil
	}
	l.replies.add(r.Seq, r.Reply)
	for l.replies.n > MaxReplies || l.replies.size() > maxLinkBytes {
		l.missing = l.replies.dropFirst()
	}
}

func (c *Cache) remove(e *list.Element) *link {
	l := c.order.Remove(e).(*link)
	delete(c.links, l.id)
	c.bytes -= l.replies.size()
	c.overtakenBytes -= l.overtaken.size()
	return l
}

// miss records that the cache may lack the replies to writes up to the stream position end.
func (c *Cache) miss(end protocol.Position) {
	c.incomplete = true
	if c.missing.Before(end) {
		c.missing = end
	}
}

// Reply is the cached reply to a proxy's request number Seq. Text is empty if the reply was too large
// to keep.
type Reply struct {
	Seq  uint64
	Text []byte
}

// After returns, in order, the cached replies to the writes numbered above seq in the proxy's request
// stream with the given id. They are valid until the cache changes. The second result is the highest
// request number whose reply may have been dropped. The third result is false if the cache has no
// entry for id and may have lost one. To decide that, After uses the last parameter: a replication
// position before which the request stream is known to have written nothing.
func (c *Cache) After(id string, seq uint64, since protocol.Position) (replies []Reply, missing uint64, known bool) {
	e, complete := c.links[id], !c.blind && (!c.incomplete || c.missing.Before(since))
	if e == nil {
		return nil, 0, complete
	}
	l := e.Value.(*link)
	if missing = l.missing; !complete {
		missing = max(missing, l.earlier)
	}
	l.replies.each(func(n uint64, text []byte) {
		if n > seq {
			replies = append(replies, Reply{n, text})
		}
	})
	return replies, missing, true
}

// Forget empties the cache and records that earlier requests are unknown. It is used when a loaded
// snapshot contains no reply cache. The node's replicas still know the link of the last unit.
func (c *Cache) Forget() {
	*c = Cache{blind: true, last: lastUnit{unknown: c.last.unknown || c.last.link != ""}}
}

// ExpectMarks makes this node mark the next unit that it writes, unless no link has ever written. It is called after
// a full resync, at a promotion and when a replica connects. The nodes may then disagree about the link of the last
// unit: one may have loaded no cache or a suspect one, or may run 0.3.0 and have missed a mark.
func (c *Cache) ExpectMarks() {
	if c.blind || c.incomplete || len(c.links) > 0 {
		c.last.unknown = true
	}
}
