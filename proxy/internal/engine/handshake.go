package engine

import (
	"bytes"
	"errors"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/nodeconn"
)

// handshake sets up a new connection to a node. It has up to three phases, each sent in one write:
//
//  1. As the proxy's own user, find out the node's type and role. The session's user may lack the
//     permissions for that.
//  2. Log in as the session's user, and select the protocol and database.
//  3. Ask a Holdfast node to number the requests, so that their outcomes can be recovered if the
//     connection is lost (lostconn.go).
type handshake struct {
	steps        []handshakeStep
	next         func(uc *upstreamConn) // starts the next phase; nil if there is none
	answered     bool                   // the node has sent a reply, if only that it has too many clients
	askAgain     bool                   // the node denied the proxy's user a handshake command; repeat the commands as the client's user
	dbSelected   bool                   // SELECT has already succeeded on this connection
	loginRefused bool                   // the node rejected the session's credentials
	nodeFull     bool                   // the node is at its connection limit, and refused this connection for a single client
	otherGroup   bool                   // the server does not belong to this group, so its errors are not forwarded to clients
	generation   generation             // of the session's user, as the node has reported it
	deletions    deletionCount          // of a plain master, before the login
}

// handshakeStep is one request of a handshake. The function reply receives the node's answer, and
// returns the reason why the connection cannot be used, or "" on success.
type handshakeStep struct {
	args  []string
	reply func(uc *upstreamConn, v resp.Value) (trouble string)
}

// begin sends the first phase of the handshake, as the proxy's own user or, if none is configured, as
// the default user.
func (h *handshake) begin(uc *upstreamConn) {
	key, own := uc.upstream.set.key, uc.upstream.loop.engine.own
	if own.Login {
		h.add(func(uc *upstreamConn, v resp.Value) string {
			if trouble := takeOwnLogin(uc, v); key.cred == own {
				return trouble
			}
			return "" // the proxy's own login is not essential here, because the client's credentials may still work
		}, own.AuthArgs()...)
	}
	h.introduce(uc)
	if key.cred == own {
		h.selectState(uc)
		h.send(uc)
		return
	}
	h.next = (*upstreamConn).logInAsSessionUser
	h.askDeletionCount(uc)
	if key.db != 0 { // run SELECT as the proxy's user, because the session's user may no longer be allowed to
		h.add(func(uc *upstreamConn, v resp.Value) string {
			uc.handshake.dbSelected = v.Err() == nil
			return ""
		}, "SELECT", itoa(key.db))
	}
	h.send(uc)
}

// logInAsSessionUser authenticates the connection as the session's user. A failure is fatal to the
// connection, which would otherwise keep the permissions of the proxy's user.
func (uc *upstreamConn) logInAsSessionUser() {
	h, key := &uc.handshake, uc.upstream.set.key
	if key.cred.ByCertificate && !uc.hello.Can(protocol.CapLogin) {
		h.loginRefused = true
		uc.loginFailed(nodeconn.NoCertificateLogin)
		return
	}
	h.add(func(uc *upstreamConn, v resp.Value) string {
		if key.cred.User == "" && uc.upstream.set.sessions > 0 && strings.HasPrefix(v.Text, "ERR AUTH <password> called without any password") {
			h.next = (*upstreamConn).logInAsDefaultUser
			return ""
		}
		return uc.loginTrouble(key.cred, v)
	}, key.cred.AuthArgs()...)
	if h.askAgain && key.cred.Login {
		h.introduce(uc)
	}
	h.selectState(uc)
	h.send(uc)
}

// logInAsDefaultUser retries a failed AUTH <password> as AUTH default <password>. This is needed if
// the default user's password was removed after the client logged in. Redis then rejects the first
// form, but accepts any password in the second.
func (uc *upstreamConn) logInAsDefaultUser() {
	cred := nodeconn.Credentials{User: "default", Pass: uc.upstream.set.key.cred.Pass, Login: true}
	uc.handshake.add(func(uc *upstreamConn, v resp.Value) string { return uc.loginTrouble(cred, v) }, cred.AuthArgs()...)
	uc.handshake.send(uc)
}

// loginTrouble returns the reason why a node rejected the session's AUTH, or "".
func (uc *upstreamConn) loginTrouble(cred nodeconn.Credentials, v resp.Value) string {
	if v.Err() != nil && !cred.Login {
		return noAuth
	}
	uc.handshake.loginRefused = v.Err() != nil
	return errorText(v)
}

// selectState adds the handshake steps that switch the connection to the session's protocol version
// and database.
func (h *handshake) selectState(uc *upstreamConn) {
	key := uc.upstream.set.key
	must := func(_ *upstreamConn, v resp.Value) string { return errorText(v) }
	if key.proto == 3 {
		h.add(func(uc *upstreamConn, v resp.Value) string {
			takeIdentity(uc, v)
			return errorText(v)
		}, "HELLO", "3")
	} else if uc.wantsIdentity() {
		h.add(takeIdentity, "HELLO", "2")
	}
	if key.db != 0 && !h.dbSelected {
		h.add(must, "SELECT", itoa(key.db))
	}
	if uc.upstream.dryRun {
		h.openDryRun()
	}
}

func (h *handshake) send(uc *upstreamConn) {
	b := uc.nc.Buf()
	for _, s := range h.steps {
		b = resp.AppendCommand(b, s.args...)
	}
	uc.nc.SetBuf(b)
}

// takeOwnLogin handles the reply to the proxy's own AUTH. A failure is logged, because only the operator
// can fix it.
func takeOwnLogin(uc *upstreamConn, v resp.Value) (trouble string) {
	trouble = errorText(v)
	uc.upstream.loop.engine.logLogin(uc.addr, trouble)
	return trouble
}

// introduce adds the steps that identify the node and announce the connection as a proxy's.
func (h *handshake) introduce(uc *upstreamConn) {
	ask := func(reply func(*upstreamConn, resp.Value) string, args ...string) {
		h.add(func(uc *upstreamConn, v resp.Value) string {
			uc.handshake.askAgain = uc.handshake.askAgain || isAuthError(v)
			return reply(uc, v)
		}, args...)
	}
	redisSentinel := uc.shard.topology.RedisTerm != 0
	if uc.upstream.leadsToMaster() && redisSentinel {
		ask(takeMasterInfo, "INFO")
	}
	if uc.shard.loop.cluster == nil {
		ask(takeHello, protocol.HelloArgs(true, uc.upstream.loop.engine.strong)...)
	} else {
		ask(takeNodeID, "CLUSTER", "MYID")
		if !uc.upstream.leadsToMaster() {
			ask(takeReadOnly, "READONLY")
		}
	}
	if uc.upstream.leadsToMaster() {
		ask(takeRole, "ROLE")
	}
	if uc.upstream.leadsToMaster() && uc.shard.hasPlainMaster() && !redisSentinel {
		ask(takeScanOrder, "INFO", "server")
		ask(takeLoading, "INFO", "persistence")
	}
	if uc.upstream.owner != nil {
		ask(dedicatedID, "CLIENT", "ID") // must follow HOLDFAST HELLO, because a busy node answers CLIENT ID only to a known proxy
	}
}

func (h *handshake) add(reply func(*upstreamConn, resp.Value) string, args ...string) {
	h.steps = append(h.steps, handshakeStep{args, reply})
}

// reply handles the node's reply to the oldest unanswered handshake step. After the last step, it
// opens the connection for requests.
func (h *handshake) reply(uc *upstreamConn, frame []byte) {
	v, err := resp.Parse(frame)
	if err != nil {
		uc.fail(uc.addr + ": " + err.Error())
		return
	}
	if len(h.steps) == 0 {
		uc.fail(uc.addr + " sent an unexpected reply during the handshake")
		return
	}
	step := h.steps[0]
	h.steps, h.answered = h.steps[1:], true
	trouble := step.reply(uc, v)
	switch {
	case trouble == "" && len(h.steps) == 0 && h.next != nil:
		then := h.next
		h.next = nil
		then(uc)
	case trouble == "" && len(h.steps) == 0 && uc.id == "" && uc.canNumberRequests():
		h.askGeneration(uc)
		h.numberRequests(uc)
		h.send(uc)
	case trouble == "" && len(h.steps) == 0:
		uc.handshakeDone()
	case trouble == "":
	case h.nodeFull:
		uc.rejectOwner(trouble)
	case v.Err() != nil && !h.otherGroup && !uc.upstream.isTemporary(frame):
		uc.loginFailed(uc.withNodeAdvice(trouble))
	default:
		uc.fail(uc.addr + ": " + trouble)
	}
}

// isTemporary reports whether the handshake error in frame is worth a retry: the node is not serving,
// or is too busy to report the outcome of the requests that were in flight on the previous connection.
func (u *upstream) isTemporary(frame []byte) bool {
	return isRefusal(frame) || bytes.HasPrefix(frame, []byte("-MAX")) || u.lost != nil && u.lost.askNext && bytes.HasPrefix(frame, []byte("-BUSY "))
}

// handshakeDone opens the connection for requests.
func (uc *upstreamConn) handshakeDone() {
	u := uc.upstream
	if u.leadsToMaster() && !u.shard.isMaster(uc) {
		uc.fail(uc.addr + " is not the current master: it has restarted or been replaced")
		return
	}
	uc.open, uc.openedAt, u.userMayBeGone = true, u.loop.engine.clock.now(), false
	uc.node.failures = 0
	uc.prepareFreshness()
	uc.dialSlot.release()
	uc.startKeepAlive()
	uc.compareGenerations()
	uc.compareDeletionCounts()
	u.set.key.tracker.connected(uc)
	u.connected()
	if uc.native && !u.leadsToMaster() {
		uc.askPosition() // ask for the replica's replication position now, so that it is known before the first read
	}
}

// loginFailed forwards a handshake error, such as a wrong password or an invalid database, to all clients
// with requests in the upstream. Requests for a replica go to the master instead, which may accept them.
func (uc *upstreamConn) loginFailed(text string) {
	u := uc.upstream
	u.disconnect(text, false)
	if u.node != nil { // the node is a replica, and u.disconnect has already moved the requests to the master's queue
		u.loginRefusedAt = max(1, u.loop.engine.clock.coarse())
		return
	}
	owner, reply, barred := u.owner, resp.AppendError(nil, text), uc.handshake.loginRefused
	u.loginError, u.loginRefusedAt = reply, u.loop.engine.clock.now()
	deleted := barred && u.lost != nil && u.lost.addr == uc.addr // the same node has ended the connection and refuses the user, as after ACL DELUSER
	for u.queue.len() > 0 {
		e := *u.queue.peek()
		u.queue.pop()
		if e.client == nil {
			e.giveUpOwn()
			continue
		}
		if deleted && e.number() > 0 && !e.routed && e.client.upstreams == u.set {
			e.client.closeUnanswered()
		}
		switch {
		case e.kind == kindLocalReply:
			e.answer(e.localReply())
		case e.maybeExecuted():
			u.loop.stats.countOutcome(unknown)
			e.answer(outcomeReply(unknown, &e, lostBeforeReply(uc.addr)))
		default:
			e.answer(reply)
		}
		if barred && e.client.upstreams == u.set {
			e.client.logOut()
		}
	}
	u.closeSubscribers(text)
	if barred && owner != nil {
		owner.logOut()
	}
	if barred && u == u.pool.master {
		for _, c := range u.loop.clients {
			if c.upstreams == u.set {
				c.logOut()
			}
		}
	}
	u.set.forgetUnused()
}

// rejectOwner handles a node's refusal to accept another dedicated connection: it sends the error to
// the client that owns the connection, and closes that client. If the client had requests in flight on
// a lost connection, the proxy keeps reconnecting until hold-timeout instead.
func (uc *upstreamConn) rejectOwner(text string) {
	u := uc.upstream
	owner := u.owner
	if owner == nil || u.lost != nil && u.queue.len() > 0 {
		uc.fail(uc.addr + ": " + text)
		return
	}
	uc.loginFailed(text)
	u.connectLater(text)
	owner.closeWhenAnswered()
}

// logOut closes a client whose credentials the master no longer accepts, so that it can reconnect and log
// in again. Redis never logs out a connection while keeping it open.
func (c *client) logOut() {
	if c.access.authenticated {
		c.closeWhenAnswered()
	}
}

// closeUnanswered closes a client after the replies that it has been given so far. Its other requests
// get no reply.
func (c *client) closeUnanswered() {
	c.loop.fence.release(c)
	c.closed, c.leaving = true, true
	c.conn.CloseAfterWrite()
}

func errorText(v resp.Value) string {
	if err := v.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// takeRole checks the reply to ROLE, so that requests for the master are not sent to a plain Redis
// that is a replica. If the user may not run ROLE, the node is assumed to be a master.
func takeRole(uc *upstreamConn, v resp.Value) string {
	if v.Err() != nil && strings.HasPrefix(v.Text, "LOADING ") {
		return v.Text
	}
	if len(v.Elems) > 0 && v.Elems[0].Text != "master" {
		uc.shard.nextTerm()
		return "the node is now a replica"
	}
	return ""
}

// takeLoading fails the handshake with a plain master that is loading its data. It answers ROLE and executes PUBLISH
// meanwhile, but refuses the PING that ends the restoring of subscriptions.
func takeLoading(uc *upstreamConn, v resp.Value) string {
	if resp.ParseInfo(v.Text)["loading"] == "1" {
		const why = "the master is loading its data"
		uc.upstream.loop.engine.logUnreachable(uc.addr, errors.New(why))
		return why
	}
	return ""
}

// dedicatedID records the node's client ID for a dedicated connection, which CLIENT UNBLOCK needs.
func dedicatedID(uc *upstreamConn, v resp.Value) string {
	if v.Err() == nil {
		uc.clientID = v.Int
	}
	return ""
}

// takeHello handles the reply to HOLDFAST HELLO, which shows whether the server is a Holdfast node. An
// error reply means that it is a plain Redis. An authentication error proves nothing about the node,
// but this connection is still treated as one to a plain Redis.
func takeHello(uc *upstreamConn, v resp.Value) string {
	hello, _ := protocol.ParseHelloReply(v) // missing fields are tolerated
	if err := uc.checkGroup(v, hello); err != nil {
		uc.handshake.otherGroup = true
		return err.Error()
	}
	if v.Err() != nil {
		if !uc.native && !isAuthError(v) {
			uc.node.native = false
		}
		uc.startRoleCheck()
		return ""
	}
	uc.learnNode(hello)
	if role := uc.hello.Role; uc.upstream.leadsToMaster() && role != "" && role != protocol.RoleMaster {
		uc.shard.nextTerm()
		return "it does not serve as master (role " + role + ")"
	}
	return ""
}

// learnNode records the details that a Holdfast node has reported about itself in its reply to
// HOLDFAST HELLO.
func (uc *upstreamConn) learnNode(hello protocol.HelloReply) {
	uc.native, uc.node.native, uc.hello = true, true, hello
	uc.lacksNewerReads = !hello.Can(protocol.CapFieldExpiry) // the same release added both
	uc.knowsRounds = hello.Can(protocol.CapFresh)
	uc.node.knowsRounds = uc.knowsRounds
	uc.node.noteProcess(uc.upstream.loop.engine, hello.RunID)
	uc.progress, uc.node.scanOrder = uc.node.progress, hello.ScanOrder
	uc.upstream.loop.engine.nodes.Version.NoteHello(hello)
	if hello.Can(protocol.CapWatch) {
		uc.upstream.loop.engine.monitor.WatchLongRequests(uc.addr, hello.ControlPort)
	}
}

// isAuthError reports whether v is a NOAUTH or NOPERM error.
func isAuthError(v resp.Value) bool {
	return v.Err() != nil && (strings.HasPrefix(v.Text, "NOAUTH ") || strings.HasPrefix(v.Text, "NOPERM "))
}

// takeMasterInfo handles the reply to INFO in the handshake with a master that Redis Sentinel manages.
// The reply reveals a restart or a demotion long before the sentinels report it.
func takeMasterInfo(uc *upstreamConn, v resp.Value) (trouble string) {
	if v.Err() != nil {
		return ""
	}
	if err := uc.shard.loop.engine.source.RedisSentinel().CheckMaster(uc.addr, uc.shard.topology.RedisTerm, v.Text, time.Now()); err != nil {
		return err.Error()
	}
	return takeScanOrder(uc, v)
}
