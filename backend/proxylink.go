package backend

import (
	"io"
	"net"
	"time"

	"holdfast/backend/dense"
	"holdfast/backend/internal/clients/deadproxy"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/health"
	"holdfast/backend/internal/repl/replycache"
	"holdfast/backend/internal/role"
	"holdfast/backend/netio"
	"holdfast/backend/netio/admission"
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
)

// A proxy sends its clients' requests over links: connections with an ID, on which both sides number
// the requests (HOLDFAST LINK). Package replycache keeps the replies, so that the proxy can fetch them
// after a connection breaks.
//
// A SHARED link carries the requests of many clients. When a script on it runs past
// busy-reply-threshold, all other requests would have to wait, including SCRIPT KILL. So the node
// notifies the proxy and skips the requests that follow the script on this link. The proxy resends
// them on a new link, where they get -BUSY. It keeps the old link for the script's client, and sends
// HOLDFAST ALONE on it to end the skipping. A write that is delayed by CLIENT PAUSE is handled like a
// slow script (freePausedLink).

// proxyLinks tracks the proxy connections that have registered with HOLDFAST LINK. The engine lock
// guards all fields except "long", "dead", "address" and "sessions".
type proxyLinks struct {
	conns    dense.Map[string, *session] // proxy connections, by the ID that each was given with HOLDFAST LINK
	long     health.RequestFeed
	dead     deadproxy.Watcher[*session]
	address  addressFence
	sessions sessionFence
	replies  replycache.Cache

	notice    protocol.Pipelines // reused for parsing
	allowance replycache.Allowance

	markedAt uint64 // the confirmed offset at the last renewWatchMarks
	ledEpoch uint64 // the last epoch in which this process was the master; 0 if there is none
}

// fence runs when the node, whose data is from dataEpoch, is promoted to master of epoch. If another
// node has been master since this one last was, fence closes the links from that earlier time. A proxy
// may have given up such a link and repeated its requests at the other master, while the network is
// still retransmitting the originals. They would take effect a second time here.
func (l *proxyLinks) fence(dataEpoch, epoch uint64) {
	if l.ledEpoch != 0 && dataEpoch != l.ledEpoch {
		for s := range l.conns.Values {
			if s.linkEpoch <= l.ledEpoch {
				s.closeProxyLink()
			}
		}
	}
	l.ledEpoch = epoch
}

// nativeLink implements HOLDFAST LINK, with which a proxy gives its connection an ID. The following
// requests are numbered from 1, so that the proxy can ask for their outcome if the connection breaks.
// The reply is the maximum number of unanswered requests that the proxy may have on the connection.
func nativeLink(s *session, x *commands.Ctx) {
	n := s.node
	args, named := protocol.CutProxySession(x.Args[2:])
	args, grant := protocol.CutGrant(args)
	args, expired := protocol.CutLinkOption(args, protocol.LinkExpired)
	args, fresh := protocol.CutLinkOption(args, protocol.LinkFresh)
	id, shared, ok := protocol.ParseLinkArgs(args)
	if !s.native || !ok {
		x.Err("ERR HOLDFAST LINK id [SHARED] [FRESH] [EXPIRED] [GRANT grant] [SESSION session], after HOLDFAST HELLO 1 PROXY")
		return
	}
	if !s.proxy.mayName(id) {
		x.Err(notOwnLink)
		return
	}
	if grant != (protocol.Grant{}) {
		if text := n.links.address.admit(grant, n.Role.Epoch, s.proxy.limited, n.links.conns); text != "" {
			x.Err(text)
			return
		}
	}
	pass, admitted := n.links.sessions.hear(named, 0)
	if !admitted {
		x.Err(protocol.SessionEndedText)
		return
	}
	if !shared && !s.becomeClient() {
		n.Counters.Rejected++
		x.Err(admission.Full)
		return
	}
	if other := n.links.conns.Get(id); other != nil && other != s {
		other.closeProxyLink()
	}
	s.endProxyLink()
	s.linkID, s.linkShared, s.request, s.shownLink = id, shared, 0, &enginelock.Link{ID: id}
	s.linkProxy, s.linkToMaster = protocol.ProxyOfLink(id), n.Role.Kind == role.Master
	s.keeper, s.linkGrant, s.linkPass, s.linkExpired = nil, grant, pass, expired
	n.links.conns.Put(id, s)
	s.freshReads = fresh
	if n.Role.Kind == role.Master { // a proxy opens new links to a replica that is promoted
		n.links.dead.Add(s, s.conn, s.linkProxy)
	}
	x.Int(replycache.MaxReplies)
}

// nativeAlone implements HOLDFAST ALONE, with which a proxy declares that a shared connection now
// serves only one client. The node stops skipping requests on it.
func nativeAlone(s *session, x *commands.Ctx) {
	s.linkShared, s.linkSkips = false, false
	x.OK()
}

// nativeBundle implements HOLDFAST BUNDLE. Only links with the same login can join, so the connection gains no rights.
// It must be one to which the node sends nothing else.
func nativeBundle(s *session, x *commands.Ctx) {
	if !s.native || s.linkID != "" || !s.pending.Empty() {
		x.Err("ERR HOLDFAST BUNDLE, after HOLDFAST HELLO 1 PROXY and in place of HOLDFAST LINK")
		return
	}
	netio.NewBundle(s.conn, func(id []byte) *netio.Conn {
		s.node.Mu.LockDuringScript()
		defer s.node.Mu.Unlock()
		if link := s.node.links.conns.Get(string(id)); link != nil && link.user == s.user && s.proxy.mayName(link.linkID) {
			return link.conn
		}
		return nil
	})
	s.isBundle, s.batch.yields = true, true
	x.OK()
}

// moveOthers tells the proxy to move its other clients off a shared connection that a slow script is
// blocking. It runs on that connection's event loop, which has executed none of the requests that
// follow the script.
func (s *session) moveOthers() {
	if s.linkShared && !s.linkSkips && !s.closing {
		s.linkSkips = true
		s.sendHere(protocol.AppendSlowScript(nil), 0, 0)
	}
}

// skipsRequest reports whether a request must be ignored because it follows a slow script or a paused
// write on a shared proxy connection. The proxy resends such requests on another connection.
func (s *session) skipsRequest(args [][]byte) bool {
	if !s.linkSkips || s.linkPaused {
		return false
	}
	h := s.node.commands.lookup(args)
	return h == nil || h.cmd.Full != "holdfast|alone"
}

// closeProxyLink closes a proxy connection. Requests that it has sent but that have not run yet are
// never executed.
func (s *session) closeProxyLink() {
	s.forget()
	s.conn.Loop().Post(s.conn.Close)
}

// closeSilentLink also closes the link's bundle. The proxy's next links would join it, and wait there for a retransmission.
func (s *session) closeSilentLink() {
	s.conn.Loop().Post(func() { s.conn.Carrier().Close() })
	s.closeProxyLink()
}

// heartbeat is a frame that proxies of all releases ignore, because no replica has this run ID.
var heartbeat = protocol.AppendReplicaConfirmed(nil, "alive", protocol.Position{})

// sendHeartbeat gives the machine of a link's proxy something to acknowledge. It skips a link whose output waits for
// replicas: a proxy leaves a replaced master only when such a link has fallen quiet.
func sendHeartbeat(s *session, done func()) {
	s.conn.Loop().Post(func() {
		if s.pending.Empty() {
			s.conn.Unbundle() // the evidence is the state of the link's own socket
			s.sendHere(heartbeat, 0, 0)
		}
		s.conn.Loop().Post(done) // after the loop has flushed its output
	})
}

// closeDeadLinks closes the links of a proxy whose machine is silent. If it was only cut off, it learns the outcome of
// its requests with LINKPOS.
func closeDeadLinks(ip string, links []*session) {
	n := links[0].node
	n.Mu.LockDuringScript()
	for _, s := range links {
		s.closeSilentLink()
	}
	n.Mu.Unlock()
	n.Log.Warn("Closed the connections of a proxy whose machine does not answer, so that its blocked clients take no more data",
		"ip", ip, "connections", len(links), "silent-for", n.links.dead.Limit())
}

// nativeLinkPos implements HOLDFAST LINKPOS id after epoch offset run-id [OVERTAKEN]. A proxy sends it
// when its connection with the given id has broken, to learn which of the numbered requests on that
// connection took effect.
//
// LINKPOS closes the proxy's broken connection, and reports on its requests with numbers above the
// "after" argument. The result starts with the highest request number whose reply may be missing from
// the reply cache. Then come the number and the reply of each request that changed data; an oversized
// reply is returned empty. The epoch and offset arguments are a replication position at which the node
// named by run-id had executed none of these requests. The result is null if the reply cache may have
// lost entries since that position. OVERTAKEN adds the reports of the link's replycache.Keeper.
//
// The reply is delayed until enough replicas have acknowledged the current offset, so that every later
// master gives the same answer. A master that acknowledges writes alone, and cannot write its file, may lose
// these writes in a restart. It answers null instead of their replies.
func nativeLinkPos(s *session, x *commands.Ctx) {
	n := s.node
	l, ok := protocol.ParseLinkPosArgs(x.Args[2:])
	if !s.native || !ok {
		x.Err("ERR HOLDFAST LINKPOS id after epoch offset run-id, after HOLDFAST HELLO 1 PROXY")
		return
	}
	if !s.proxy.mayName(l.ID) {
		x.Err(notOwnLink)
		return
	}
	if other := n.links.conns.Get(l.ID); other != nil && other != s {
		other.closeProxyLink()
	}
	s.batch.waitsFor = max(s.batch.waitsFor, n.Stream.Offset())
	replies, missing, known := n.links.replies.After(l.ID, l.After, l.At)
	if !known || n.unrelated(l.At, l.RunID) || n.aof.Bypassed() && (len(replies) > 0 || missing > l.After) {
		x.Null()
		return
	}
	if !l.Overtaken {
		x.Out = appendReplies(protocol.AppendLinkOutcomes(x.Out, missing, len(replies)), replies)
		return
	}
	x.Out = appendReplies(protocol.AppendOvertakenOutcomes(x.Out, missing, len(replies)), replies)
	overtaken := n.links.replies.OvertakenAfter(l.ID, l.After)
	x.Array(2 * len(overtaken))
	x.Out = appendReplies(x.Out, overtaken)
}

func appendReplies(b []byte, replies []replycache.Reply) []byte {
	for _, r := range replies {
		b = protocol.AppendLinkOutcome(b, r.Seq, r.Text)
	}
	return b
}

// unrelated reports whether a replication position, reported by the node process runID, may belong to
// a replication history other than this node's. Until sentinels have promoted a first master (epoch
// 0), offsets from different processes cannot be compared.
func (n *Node) unrelated(at protocol.Position, runID string) bool {
	return (at.Epoch == 0 || n.Stream.History().DataEpoch() == 0) && runID != n.RunID
}

// endProxyLink unregisters the link ID that a proxy gave this connection with HOLDFAST LINK, if any.
func (s *session) endProxyLink() {
	if s.linkID != "" && s.node.links.conns.Get(s.linkID) == s {
		s.node.links.conns.Delete(s.linkID)
	}
	if s.linkID != "" {
		s.node.links.dead.Remove(s)
	}
	s.linkID = ""
}

// assureWaiting tells proxies that their unanswered requests have not run as of the current replication
// offset, so that they can still retry them safely. Normally, a request's absence from the reply cache
// shows that it did not run. That no longer holds once this node or the next master has evicted later
// writes, so the cache asks for an assurance in time. The engine lock is held.
func (n *Node) assureWaiting() {
	if n.links.replies.NeedsAssurance(n.links.conns.Len()) && n.Stream.Active() {
		n.links.assure(n.Stream.Position())
	}
}

func (l *proxyLinks) assure(now protocol.Position) {
	l.replies.NoteAssurance(now)
	frame := protocol.AppendStillBlocked(nil, now)
	for s := range l.conns.Values {
		switch {
		case s.waiting == nil: // or the next request of a quiet link would be dated by its last reply
			s.send(frame, 0, 0)
		case s.waiting.keys != nil: // other requests, such as FLUSHALL, wait after they have taken effect
			s.send(frame, now.Offset, 0)
		}
	}
}

// assureAfterOmissions is like assureWaiting, for a replica that has just reconnected. It may have loaded
// an append-only file, and then does not know which links sent the omitted messages (replycache.Cache.Omit).
func (l *proxyLinks) assureAfterOmissions(node *engine.State) {
	if node.Stream.MessagesEnd() == 0 || node.Tasks.Canceled() {
		return
	}
	node.Tasks.Go(func() {
		node.Mu.Lock()
		defer node.Mu.Unlock()
		if node.Unit.Leads && !node.Stopped {
			l.assure(node.Stream.Position())
		}
	})
}

const (
	pollInterval     = 25 * time.Millisecond
	idlePollInterval = 2 * pollInterval // poll interval while no proxy request is executing
	repeatEvery      = time.Second      // how often HOLDFAST WATCH repeats its message, so that both sides notice a dead connection
)

// watch implements HOLDFAST WATCH. It reports the current long-running request to a proxy: immediately, on
// every change, and once a second. Input from the proxy is ignored. token is the proxy's, if it has one.
func (s *controlSession) watch(conn net.Conn, token string) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = conn.SetReadDeadline(time.Time{})
		_, _ = io.Copy(io.Discard, conn)
	}()
	defer func() { conn.Close(); <-ended }()

	messages, cancel := s.node.links.long.Subscribe(func(stop <-chan struct{}) { observeLongRequests(s.node, stop) })
	defer cancel()
	for !isRevoked(s.node, token) {
		select {
		case <-ended:
			return
		case message := <-messages:
			if message.Link != "" && (s.user.OnlyProxy(watchCommand) || !s.user.Check(watchCommand, nil).OK()) { // the latter after a deletion
				message.Link = protocol.LinkAlias(message.Link)
			}
			s.out = message.AppendTo(s.out[:0])
			_ = conn.SetWriteDeadline(time.Now().Add(controlWrite))
			if _, err := conn.Write(s.out); err != nil {
				return
			}
		}
	}
}

// observeLongRequests polls for a proxy request that has been executing for a long time, and reports
// it to the proxies that have sent HOLDFAST WATCH. It returns when stop is closed.
func observeLongRequests(n *Node, stop <-chan struct{}) {
	var w health.RequestWatcher
	said := time.Now()
	look := time.NewTimer(pollInterval)
	defer look.Stop()
	for {
		link, request := n.Mu.Executing()
		rested := n.rest.Over()
		if w.Look(link, request) || time.Since(said) >= repeatEvery {
			said = time.Now()
			n.links.long.Publish(w.Message())
		}
		switch {
		case request != 0:
			look.Reset(pollInterval)
		case rested != nil: // the node is idle; the next command closes rested and wakes this loop
			look.Reset(pace.Until(repeatEvery))
		default:
			look.Reset(pace.Until(idlePollInterval))
		}
		select {
		case <-stop:
			return
		case <-rested:
		case <-look.C:
		}
	}
}
