package proxy

import (
	"bytes"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// handshake is what the proxy asks on a new connection before the first request: whether the
// node is native and what it serves. It also logs in, and selects the protocol and the
// database.
//
// The proxy asks what it wants to know as its own user, since the session's user may have few
// rights. Only then does the connection log in as the session's user. Each of the two parts
// leaves in one write. On a connection to a native node a third part follows, by which the node
// numbers the requests (lostconn.go).
type handshake struct {
	steps        []handshakeStep
	next         func(uc *upstreamConn) // the second part, once the first is answered; nil: there is none
	askAgain     bool                   // the node refused to answer the proxy's user something: the session's user is to ask
	dbSelected   bool                   // the database is selected
	loginRefused bool                   // the session's user is not let in
	stranger     bool                   // the server is not a node of the group, so its errors are not for clients
}

// handshakeStep is one request of a handshake. reply gets the answer, and returns why the
// connection cannot be used, or "".
type handshakeStep struct {
	args  []string
	reply func(uc *upstreamConn, v resp.Value) (trouble string)
}

// begin starts as the proxy's own user or, if it has none, as the default user.
func (h *handshake) begin(uc *upstreamConn) {
	key, own := uc.upstream.set.key, uc.upstream.loop.proxy.own
	if own.login {
		h.add(func(uc *upstreamConn, v resp.Value) string {
			if trouble := takeOwnLogin(uc, v); key.cred == own {
				return trouble
			}
			return "" // the session's user may be let in all the same
		}, own.authArgs()...)
	}
	h.introduce(uc)
	if key.cred == own {
		h.selectState(uc)
		h.send(uc)
		return
	}
	h.next = (*upstreamConn).logInAsSessionUser
	if key.db != 0 { // which the session's user may have lost the right to
		h.add(func(uc *upstreamConn, v resp.Value) string {
			uc.handshake.dbSelected = v.Err() == nil
			return ""
		}, "SELECT", itoa(key.db))
	}
	h.send(uc)
}

// logInAsSessionUser makes the connection that of the session's user. If the node refuses that
// user, the session must not go on as the user that the connection had before.
func (uc *upstreamConn) logInAsSessionUser() {
	h, key := &uc.handshake, uc.upstream.set.key
	h.add(func(uc *upstreamConn, v resp.Value) string {
		if key.cred.user == "" && uc.upstream.set.sessions > 0 && strings.HasPrefix(v.Text, "ERR AUTH <password> called without any password") {
			h.next = (*upstreamConn).logInAsDefaultUser
			return ""
		}
		return uc.loginTrouble(key.cred, v)
	}, key.cred.authArgs()...)
	if h.askAgain && key.cred.login {
		h.introduce(uc)
	}
	h.selectState(uc)
	h.send(uc)
}

// logInAsDefaultUser is for a session that logged in with the default user's password when that
// user had one. Now it needs none, and any password does if the user is named.
func (uc *upstreamConn) logInAsDefaultUser() {
	cred := credentials{"default", uc.upstream.set.key.cred.pass, true}
	uc.handshake.add(func(uc *upstreamConn, v resp.Value) string { return uc.loginTrouble(cred, v) }, cred.authArgs()...)
	uc.handshake.send(uc)
}

// loginTrouble says why a node does not let a session's user in; "" if it does.
func (uc *upstreamConn) loginTrouble(cred credentials, v resp.Value) string {
	if v.Err() != nil && !cred.login {
		return noAuth
	}
	uc.handshake.loginRefused = v.Err() != nil
	return errorText(v)
}

// selectState asks for the protocol and the database of the session.
func (h *handshake) selectState(uc *upstreamConn) {
	key := uc.upstream.set.key
	must := func(_ *upstreamConn, v resp.Value) string { return errorText(v) }
	if key.proto == 3 {
		h.add(must, "HELLO", "3")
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

// takeOwnLogin takes the answer to the AUTH of the proxy's own user. If the node refuses that
// user, the log says so: only the operator can change that.
func takeOwnLogin(uc *upstreamConn, v resp.Value) (trouble string) {
	trouble = errorText(v)
	uc.upstream.loop.proxy.logLogin(uc.addr, trouble)
	return trouble
}

// introduce asks what the node is, and says that the connection is a proxy's.
func (h *handshake) introduce(uc *upstreamConn) {
	ask := func(reply func(*upstreamConn, resp.Value) string, args ...string) {
		h.add(func(uc *upstreamConn, v resp.Value) string {
			uc.handshake.askAgain = uc.handshake.askAgain || isAboutUser(v)
			return reply(uc, v)
		}, args...)
	}
	ask(takeHello, protocol.HelloArgs(true, uc.upstream.loop.proxy.strong)...)
	if uc.upstream.leadsToMaster() {
		ask(takeRole, "ROLE")
	}
	if uc.upstream.owner != nil {
		ask(dedicatedID, "CLIENT", "ID") // after HELLO: a busy node answers this to proxies only
	}
}

func (h *handshake) add(reply func(*upstreamConn, resp.Value) string, args ...string) {
	h.steps = append(h.steps, handshakeStep{args, reply})
}

// reply takes the next answer. The last one opens the connection.
func (h *handshake) reply(uc *upstreamConn, frame []byte) {
	v, err := resp.Parse(frame)
	if err != nil {
		uc.fail(uc.addr + ": " + err.Error())
		return
	}
	if len(h.steps) == 0 {
		uc.fail(uc.addr + " greets with more than it was asked for")
		return
	}
	step := h.steps[0]
	h.steps = h.steps[1:]
	trouble := step.reply(uc, v)
	switch {
	case trouble == "" && len(h.steps) == 0 && h.next != nil:
		then := h.next
		h.next = nil
		then(uc)
	case trouble == "" && len(h.steps) == 0 && uc.id == "" && uc.canNumberRequests():
		h.numberRequests(uc)
		h.send(uc)
	case trouble == "" && len(h.steps) == 0:
		uc.handshakeDone()
	case trouble == "":
	case v.Err() != nil && !h.stranger && !uc.upstream.isTemporary(frame):
		uc.loginFailed(trouble)
	default:
		uc.fail(uc.addr + ": " + trouble)
	}
}

// isTemporary reports whether an error in a handshake will pass: the node does not serve now, or
// cannot say yet what became of the lost connection's requests.
func (u *upstream) isTemporary(frame []byte) bool {
	return isRefusal(frame) || bytes.HasPrefix(frame, []byte("-MAX")) || u.lost != nil && u.lost.askNext && bytes.HasPrefix(frame, []byte("-BUSY "))
}

// handshakeDone opens the connection for requests.
func (uc *upstreamConn) handshakeDone() {
	u := uc.upstream
	if u.leadsToMaster() && !u.loop.isMaster(uc) {
		uc.fail(uc.addr + " is not the process that was made master")
		return
	}
	uc.open, uc.openedAt, u.userMayBeGone = true, u.loop.proxy.clock.now(), false
	uc.node.failures = 0
	uc.learnWhoAnswers()
	u.connected()
	if uc.native && !u.leadsToMaster() {
		uc.askPosition() // the first read finds a replica of which something is known
	}
}

// loginFailed passes the node's refusal of the session's user or database on to all clients
// whose requests wait for this connection: a wrong password, a database that does not exist.
// What a replica refuses the master may allow.
func (uc *upstreamConn) loginFailed(text string) {
	u := uc.upstream
	u.disconnect(text, false)
	if u.node != nil { // its requests are the master's now
		u.loginRefusedAt = max(1, u.loop.proxy.clock.coarse())
		return
	}
	owner, reply, barred := u.owner, resp.AppendError(nil, text), uc.handshake.loginRefused
	for u.queue.len() > 0 {
		e := *u.queue.peek()
		u.queue.pop()
		if e.client == nil {
			e.giveUpOwn()
			continue
		}
		if e.kind == kindLocalReply {
			e.client.write(e.localReply())
		} else if e.maybeExecuted() && !e.noReply {
			u.loop.stats.countOutcome(unknown)
			e.client.write(outcomeReply(unknown, &e, lostBeforeReply(uc.addr)))
		} else if !e.noReply {
			e.client.write(reply)
		}
		if e.extra != nil && e.extra.onFail != nil {
			e.extra.onFail()
		}
		e.client.countAnswered(1)
		if barred && e.client.upstreams == u.set {
			e.client.logOut()
		}
	}
	if barred && owner != nil {
		owner.logOut()
	}
	if barred && u == u.set.master {
		for _, c := range u.loop.clients {
			if c.upstreams == u.set {
				c.logOut()
			}
		}
	}
	u.set.forgetUnused()
}

// logOut closes a client whose user the master no longer lets in. At a single server it would
// have stayed logged in for as long as its connection lasted, or been closed together with its
// user. So it is closed, and may log in again.
func (c *client) logOut() {
	if c.authenticated {
		c.closeWhenAnswered()
	}
}

func errorText(v resp.Value) string {
	if err := v.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// takeRole keeps requests to the master away from a plain Redis that is a replica. If the user
// may not ask for the role, the node is taken to be a master.
func takeRole(_ *upstreamConn, v resp.Value) string {
	if v.Err() != nil && strings.HasPrefix(v.Text, "LOADING ") {
		return v.Text
	}
	if len(v.Elems) > 0 && v.Elems[0].Text != "master" {
		return "it is a replica now"
	}
	return ""
}

// dedicatedID notes by which number the node knows a dedicated connection, for CLIENT UNBLOCK
// and redirections.
func dedicatedID(uc *upstreamConn, v resp.Value) string {
	if v.Err() == nil {
		uc.clientID = v.Int
	}
	return ""
}

// takeHello learns whether the node speaks the native protocol. An error says that it does not,
// unless the error is about the user, which says nothing of the node: such a connection is used
// like one to a plain Redis.
func takeHello(uc *upstreamConn, v resp.Value) string {
	hello, _ := protocol.ParseHelloReply(v) // a proxy can do without what is missing
	if err := uc.checkGroup(v, hello); err != nil {
		uc.handshake.stranger = true
		return err.Error()
	}
	if v.Err() != nil {
		if !uc.native && !isAboutUser(v) {
			uc.node.native = false
		}
		return ""
	}
	uc.learnNode(hello)
	if role := uc.hello.Role; uc.upstream.leadsToMaster() && role != "" && role != protocol.RoleMaster {
		return "it does not serve as master (role " + role + ")"
	}
	return ""
}

// learnNode notes what a native node has said of itself.
func (uc *upstreamConn) learnNode(hello protocol.HelloReply) {
	uc.native, uc.node.native, uc.hello = true, true, hello
	uc.node.noteProcess(uc.upstream.loop.proxy, hello.RunID)
	uc.node.scanOrder = hello.ScanOrder
	if hello.Can(protocol.CapWatch) {
		uc.upstream.loop.proxy.watchLongRequests(uc.addr, controlAddr(uc.addr, hello.ControlPort))
	}
}

// isAboutUser reports whether an answer refuses the user, and so says nothing about the node.
func isAboutUser(v resp.Value) bool {
	return v.Err() != nil && (strings.HasPrefix(v.Text, "NOAUTH ") || strings.HasPrefix(v.Text, "NOPERM "))
}
