package backend

import (
	"sync/atomic"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/internal/clients/proxysession"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/clients/relay"
	"holdfast/backend/internal/clients/tracking"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/internal/repl/replycache"
	"holdfast/backend/netio"
	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// session is the state of one client connection, owned by that connection's event loop. Fields that
// other goroutines read or change (for CLIENT LIST, CLIENT KILL, or to wake a blocked client) are
// guarded by the engine lock. Only the event loop accesses s.replica, s.pending and s.softSince.
type session struct {
	node   *Node
	conn   *netio.Conn
	slot   *admission.Slot // the connection's entry in the table that enforces maxclients; nil for a pseudo-client
	parser resp.Requests

	id         int64
	addr       string
	localAddr  string
	created    int64    // when the client connected, in Unix milliseconds
	lastActive int64    // when the client's requests last ran, in Unix milliseconds
	last       *handler // the last command; nil before the first one, and if the command was unknown
	unread     int      // bytes received and not executed
	tooLarge   string   // error reply for the oversized request that is being discarded; empty if there is none
	noPrefetch int      // number of upcoming request batches that skip prefetching keys into the CPU cache

	proto        int
	db           int
	name         string
	libs         [2]string // name and version of the client library, from CLIENT SETINFO
	user         *acl.User // the client's ACL user; nil for the node's own pseudo-clients, which may do everything
	authed       bool      // the client has logged in, or did not need to
	login        acl.Login // user name and password hash with which the client authenticated
	ownCert      bool      // the client is logged in by the certificate of this connection
	native       bool      // the client is a Holdfast proxy, and receives status messages between replies
	checks       bool      // the client has sent HOLDFAST HELLO or protocol.CheckMark
	strongReads  bool      // the client is a proxy that has asked for linearizable reads (see visible.go)
	freshReads   bool      // the client is a proxy whose reads need the master's read time (see readtime.go)
	refusedWith  string    // error that rejected an earlier request on this proxy connection; if set, all later requests get the same error
	linkID       string    // ID that a proxy gave this connection with HOLDFAST LINK; empty if none
	linkProxy    string    // protocol.ProxyOfLink of that ID
	linkToMaster bool      // the node was the master then
	linkEpoch    uint64    // epoch of the node's data when the proxy sent HOLDFAST HELLO
	linkShared   bool      // this proxy connection carries the requests of many clients
	isBundle     bool      // the connection carries the bytes of links, and nothing else may be sent on it
	linkExpired  bool      // the proxy wants to know which reads meet an expired key (reach.go)
	linkSkips    bool      // a slow script or paused write blocks this proxy connection, so later requests are ignored until HOLDFAST ALONE; the proxy resends them on another connection
	linkPaused   bool      // the next request is a write delayed by CLIENT PAUSE; it must run, although linkSkips makes the node ignore the requests after it
	noEvict,
	noTouch bool // set by CLIENT NO-EVICT and CLIENT NO-TOUCH

	keeper  *replycache.Keeper // replies that a later write on this proxy connection may overtake; nil until HOLDFAST PIPELINES
	senders protocol.Senders   // the clients behind the requests on this proxy connection

	proxy           proxyRights
	linkGrant       protocol.Grant    // zero unless the link carries clients of the floating address (addressFence)
	linkPass        proxysession.Pass // zero unless the link has named a session (sessionFence)
	linkRetry       *netio.Timer      // see awaitsHeartbeat
	followsSettings bool              // the client is a proxy that has subscribed to setting changes with HOLDFAST SETTINGS

	enlisted *relay.Proxy // nil unless a proxy has sent HOLDFAST ENLIST

	multi    *transaction
	watch    watchSet
	subs     *pubsub.Subscriptions // Pub/Sub subscriptions; nil if there are none
	waiting  *waiter               // what the client is waiting for; nil if it is not blocked
	tracking *tracking.Client      // CLIENT TRACKING state; nil if tracking is off

	cursors       *cursorLink // nil unless a proxy has sent HOLDFAST CURSORS
	wasSubscribed bool        // the client has had subscriptions; only its event loop uses it
	replayed      int64       // bytes of the unsent output that come from a replay, which output limits ignore; only its event loop uses it

	replica   replicaHandshake  // what a replica has said about itself before PSYNC
	replConn  *replConn         // set if the session only represents a replication connection in CLIENT LIST
	reported  protocol.Position // epoch and replication offset last reported to the proxy on this connection
	lastWrite uint64            // offset just after the session's last write, for WAIT
	request   uint64            // number of the latest request on a proxy connection, starting at 1
	shownLink *enginelock.Link  // shows that number to observeLongRequests

	// posted is the number of replies that other goroutines have queued for this client and that its
	// event loop has not sent yet. Later requests of this client must not be answered before these
	// replies.
	posted  atomic.Int32
	mailbox mailbox

	debugMode debugMode // mode set by SCRIPT DEBUG
	console   *console  // debugger console of the EVAL that is being debugged; nil means none

	closing   bool // nothing more is read from this client
	replyMode replyMode
	batch     batch
	reach     reachWait
	holdup    holdup

	pending         ackgate.PendingReplies
	closeWhenSent   bool         // close the connection once the replies in s.pending have been sent
	memory          atomic.Int64 // bytes that this client contributes to ClientMemory; written by its event loop
	unsent          atomic.Int64 // bytes of s.memory that are unsent replies; written by the client's event loop
	bufferedBytes   atomic.Int64 // bytes used by commands queued in MULTI, watched keys, subscriptions and tracking prefixes
	subscribed      atomic.Bool  // the client has subscriptions; lets limitOutput check without the engine lock
	overOutputLimit atomic.Bool  // the client has exceeded client-output-buffer-limit
	dropped         atomic.Bool  // the client is about to be closed, and its memory does not count anymore
	recounts        bool         // the client's memory usage will be recalculated at the end of this event loop iteration
	softSince       int64        // Unix milliseconds since which the output exceeds the soft limit, or 0
}

// replyMode is the state of CLIENT REPLY.
type replyMode uint8

const (
	replyOn       replyMode = iota
	replyOff                // replies are suppressed
	replySkip               // the next reply is suppressed
	replySkipping           // the reply to the current request is suppressed, after CLIENT REPLY SKIP
)

// Data executes the complete requests in the client's input and returns the number of bytes consumed.
// It takes the engine lock and reads the time once for all of them, so that a pipeline shares these
// costs.
func (s *session) Data(_ *netio.Conn, in []byte) int {
	if s.slot.Class() == admission.Unidentified && !s.screen(in) {
		return 0
	}
	if s.native && s.conn.Unsent() > linkBacklog {
		s.conn.PauseUntilSent()
		return 0
	}
	n := s.node
	n.Mu.LockDuringScript()
	if s.console != nil && !s.closing {
		took := s.console.feed(in)
		n.Mu.Unlock()
		return took
	}
	if n.Mu.Yielded() && n.scripts.stalls(s) || s.waiting != nil || s.posted.Load() > 0 || s.closing || n.Stopped || awaitsHeartbeat(s) {
		n.Mu.Unlock()
		s.countMemory()
		s.limitInput(len(in))
		return 0
	}
	s.sendPosted()
	took, more := n.runBatch(s, in)
	wake := n.Unit.Publish()
	closing := s.closing
	n.Mu.Unlock()
	if wake {
		loopState(s.conn.Loop()).published = true
		n.Feeds.ExpectFlush()
	}
	switch {
	case s.replica.detached:
		s.handOver(in[took:])
		return len(in)
	case s.proxy.detached != nil:
		detachProxy(s)
		return len(in)
	case closing:
		s.closeAfterReplies()
		return len(in)
	case more:
		s.conn.Yield()
	}
	return took
}

// closeAfterReplies closes the connection when the pending replies have been sent.
func (s *session) closeAfterReplies() {
	if s.pending.Empty() {
		s.conn.CloseAfterWrite()
		return
	}
	s.closeWhenSent = true
	s.conn.Pause()
}

// limitInput stops reading from a waiting client that has more than 1 MiB of buffered input, so that
// it cannot fill the memory with requests.
func (s *session) limitInput(buffered int) {
	const most = 1 << 20
	if buffered > most {
		s.conn.Pause()
	}
}

// bufferBeforeLogin bounds the input and the unread output of a client that has yet to log in, in bytes.
const bufferBeforeLogin = 1 << 20

// limitRequest closes a client whose incomplete request and open transaction together exceed
// client-query-buffer-limit. The limit is lower before the login (networking.c, readQueryFromClient).
func (s *session) limitRequest() {
	limit := s.node.Config().ClientQueryBufferMax
	if s.parser.Unauthenticated {
		limit = min(limit, bufferBeforeLogin)
	}
	if int64(s.unread+s.queuedBytes()) > limit && !s.native && !s.closing {
		s.node.Counters.QueryLimit++
		s.node.Log.Warn("Closing client that reached max query buffer length: " + s.describe())
		s.closing = true
	}
}

// resume continues with the requests that a client has sent while it had to wait. It runs on the client's
// event loop.
func (s *session) resume() {
	switch {
	case s.closeWhenSent: // the connection is about to be closed
	case s.conn.Paused():
		s.conn.Resume()
	default:
		s.conn.Redeliver()
	}
}

// Ended is called by netio when the client has closed its side of the connection. The connection stays
// open for pending replies, but not for a blocked command, as in Redis.
func (s *session) Ended(*netio.Conn) (stay bool) {
	s.closeWhenSent = !s.pending.Empty()
	return s.closeWhenSent
}

// Closed is called by netio when the connection is closed.
func (s *session) Closed(*netio.Conn, error) {
	n := s.node
	n.Mu.LockDuringScript()
	defer n.Mu.Unlock()
	s.forget()
	s.pending.Drop()
	s.countMemory()
}

// forget removes a client that is closed, or about to be, from all lists. The engine lock is held.
func (s *session) forget() {
	n := s.node
	s.cursors.noteClosed(s.closing || s.dropped.Load())
	s.closing = true
	if s.console != nil {
		s.console.leave()
	}
	s.slot.Release()
	s.unblock()
	s.endProxyLink()
	s.unwatch()
	s.unsubscribeAll()
	s.untrack()
	s.endMulti()
	n.clients.proxies.Remove(s.enlisted)
	n.clients.all.Delete(s.id)
	s.endMonitor()
	n.scripts.stalled.Delete(s)
	n.pause.stalled.Delete(s)
}

// closeIfIdle closes a client that has been idle for as long as the timeout directive allows. It runs
// once a second on the client's event loop, with the engine lock held.
func (s *session) closeIfIdle(now time.Time) {
	idle, timeout := s.conn.SampleIdle(now), s.node.Config().Timeout
	if timeout > 0 && idle >= timeout && s.canTimeOut() {
		s.node.Log.Debug("Closing idle client", "addr", s.addr)
		s.forget()
		s.conn.Loop().Post(s.conn.Close)
	}
}

// canTimeOut reports whether the idle timeout applies to the client. As in Redis, subscribers,
// monitors, replicas and clients that are waiting for a reply are exempt. So are proxies, which apply
// the timeout to their own clients.
func (s *session) canTimeOut() bool {
	n := s.node
	monitors := n.clients.monitors.Has(s)
	paused := n.pause.stalled.Has(s)
	waits := s.waiting != nil || paused || !s.pending.Empty() || s.posted.Load() > 0 || n.Mu.Yielded()
	return !waits && !monitors && s.subs == nil && !s.native && !s.replica.detached && s.console == nil
}
