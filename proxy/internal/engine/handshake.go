package engine

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/login"
	"holdfast/proxy/internal/multi"
	"holdfast/proxy/internal/nodeconn"
)

// handshake sets up a new connection to a node. It has up to three phases, each sent in one write:
//
//  1. As the proxy's own user, find out the node's type and role. The session's user may lack the
//     permissions for that.
//  2. Log in as the session's user, and select the protocol and database.
//  3. Ask a Holdfast node to number the requests, so that their outcomes can be recovered if the
//     connection is lost (package link).
type handshake struct {
	steps        []handshakeStep
	next         func(qc *queueConn)    // starts the next phase; nil if there is none
	lastStep     string                 // the command that the node has answered last
	answered     bool                   // the node has sent a reply, if only that it has too many clients
	askAgain     bool                   // the node denied the proxy's user a handshake command; repeat the commands as the client's user
	dbSelected   bool                   // SELECT has already succeeded on this connection
	loginRefused bool                   // the node rejected the session's credentials
	nodeFull     bool                   // the node is at its connection limit, and refused this connection for a single client
	otherGroup   bool                   // the server does not belong to this group, so its errors are not forwarded to clients
	unfenced     bool                   // the master has not admitted the grant or the session, which clients are not told either
	numbering    bool                   // the last phase has begun
	outcomes     *protocol.LinkOutcomes // what the node knows of the requests of the previous connection; may be nil
	rewatched    *multi.Guard           // the WATCH that the node continues; may be nil
	applicant    int64                  // ID of the client to which the node attributes the login
	generation   generation             // of the session's user, as the node has reported it
	deletions    login.Deletions        // of a plain master, before the login
}

// handshakeStep is one request of a handshake. The function reply receives the node's answer, and
// returns the reason why the connection cannot be used, or "" on success.
type handshakeStep struct {
	args  []string
	reply func(qc *queueConn, v resp.Value) (trouble string)
}

// begin starts the handshake as the proxy's own user or, if none is configured, as the default user.
func (h *handshake) begin(qc *queueConn) {
	eng := qc.nodeQueue.loop.engine
	as := eng.own
	as.User = eng.source.UserFor(as.User)
	h.sendFirstPhase(qc, as)
}

// repeatAsDefaultUser discards the other replies of a first phase in which the node has refused protocol.GroupUser.
func (h *handshake) repeatAsDefaultUser() {
	for i := range h.steps {
		h.steps[i].reply = func(*queueConn, resp.Value) string { return "" }
	}
	h.next = func(qc *queueConn) { h.sendFirstPhase(qc, qc.nodeQueue.loop.engine.own.Ordinary()) }
}

// sendFirstPhase includes the second phase if the session has the proxy's own password. A dry run's transaction
// begins later, because a repeated phase would be queued in it.
func (h *handshake) sendFirstPhase(qc *queueConn, as nodeconn.Credentials) {
	key, eng := qc.nodeQueue.set.key, qc.nodeQueue.loop.engine
	isOwn := key.cred == as || key.cred == eng.own
	mayJoin := as.User != protocol.GroupUser || !qc.nodeQueue.dryRun
	if as.Login {
		h.add(func(qc *queueConn, v resp.Value) string {
			if protocol.TriesDefault(as.User, v.Text) {
				h.repeatAsDefaultUser()
			} else if trouble := takeOwnLogin(qc, v); isOwn {
				return trouble
			}
			return "" // the proxy's own login is not essential here, because the client's credentials may still work
		}, as.AuthArgs()...)
	}
	h.introduce(qc)
	switch {
	case mayJoin && isOwn:
		h.selectState(qc)
		h.send(qc)
		return
	case mayJoin && key.cred == as.Ordinary() && !eng.settings.DefaultUserOff.Load(): // a refusal must name the client
		qc.logInAsSessionUser()
		return
	}
	h.next = (*queueConn).logInAsSessionUser
	h.askDeletionCount(qc)
	if key.DB != 0 { // run SELECT as the proxy's user, because the session's user may no longer be allowed to
		h.add(func(qc *queueConn, v resp.Value) string {
			qc.handshake.dbSelected = v.Err() == nil
			return ""
		}, "SELECT", itoa(key.DB))
	}
	h.send(qc)
}

// logInAsSessionUser authenticates the connection as the session's user. A failure is fatal to the
// connection, which would otherwise keep the permissions of the proxy's user.
func (qc *queueConn) logInAsSessionUser() {
	h, key := &qc.handshake, qc.nodeQueue.set.key
	if key.cred.ByCertificate && !qc.hello.Can(protocol.CapLogin) {
		h.loginRefused = true
		qc.loginFailed(nodeconn.NoCertificateLogin)
		return
	}
	h.nameApplicant(qc)
	h.add(func(qc *queueConn, v resp.Value) string {
		if key.cred.User == "" && qc.nodeQueue.set.sessions > 0 && strings.HasPrefix(v.Text, "ERR AUTH <password> called without any password") {
			h.next = (*queueConn).logInAsDefaultUser
			return ""
		}
		return qc.loginTrouble(key.cred, v)
	}, key.cred.AuthArgs()...)
	if h.askAgain && key.cred.Login {
		h.introduce(qc)
	}
	h.selectState(qc)
	h.send(qc)
}

// logInAsDefaultUser retries a failed AUTH <password> as AUTH default <password>. This is needed if
// the default user's password was removed after the client logged in. Redis then rejects the first
// form, but accepts any password in the second.
func (qc *queueConn) logInAsDefaultUser() {
	cred := nodeconn.Credentials{User: "default", Pass: qc.nodeQueue.set.key.cred.Pass, Login: true}
	qc.handshake.add(func(qc *queueConn, v resp.Value) string { return qc.loginTrouble(cred, v) }, cred.AuthArgs()...)
	qc.handshake.send(qc)
}

// loginTrouble returns the reason why a node rejected the session's AUTH, or "".
func (qc *queueConn) loginTrouble(cred nodeconn.Credentials, v resp.Value) string {
	if v.Err() != nil && !cred.Login {
		return noAuth
	}
	qc.handshake.loginRefused = v.Err() != nil
	return errorText(v)
}

func (h *handshake) send(qc *queueConn) {
	b := qc.nc.Buf()
	for _, s := range h.steps {
		b = resp.AppendCommand(b, s.args...)
	}
	qc.nc.SetBuf(b)
}

// takeOwnLogin handles the reply to the proxy's own AUTH. A failure is logged, because only the operator
// can fix it.
func takeOwnLogin(qc *queueConn, v resp.Value) (trouble string) {
	trouble = errorText(v)
	qc.nodeQueue.loop.engine.logLogin(qc.addr, trouble)
	return trouble
}

// introduce adds the steps that identify the node and announce the connection as a proxy's.
func (h *handshake) introduce(qc *queueConn) {
	ask := func(reply func(*queueConn, resp.Value) string, args ...string) {
		h.add(func(qc *queueConn, v resp.Value) string {
			qc.handshake.askAgain = qc.handshake.askAgain || isAuthError(v)
			return reply(qc, v)
		}, args...)
	}
	redisSentinel := qc.shard.topology.RedisTerm != 0
	if qc.nodeQueue.leadsToMaster() && redisSentinel {
		ask(takeMasterInfo, "INFO")
	}
	if qc.shard.loop.cluster == nil {
		ask(takeHello, protocol.HelloArgs(true, qc.nodeQueue.loop.engine.strong)...)
	} else {
		ask(takeNodeID, "CLUSTER", "MYID")
		if !qc.nodeQueue.leadsToMaster() {
			ask(takeReadOnly, "READONLY")
		}
	}
	if qc.nodeQueue.leadsToMaster() {
		ask(takeRole, "ROLE")
	}
	if qc.nodeQueue.leadsToMaster() && qc.shard.hasPlainMaster() && !redisSentinel {
		ask(takeScanOrder, "INFO", "server")
		ask(takeLoading, "INFO", "persistence")
		ask(takeMinReplicas, "INFO", "replication")
	}
	if qc.nodeQueue.owner != nil {
		ask(dedicatedID, "CLIENT", "ID") // must follow HOLDFAST HELLO, because a busy node answers CLIENT ID only to a known proxy
	}
}

func (h *handshake) add(reply func(*queueConn, resp.Value) string, args ...string) {
	h.steps = append(h.steps, handshakeStep{args, reply})
}

// reply handles the node's reply to the oldest unanswered handshake step. After the last step, it
// opens the connection for requests.
func (h *handshake) reply(qc *queueConn, frame []byte) {
	v, err := resp.Parse(frame)
	if err != nil {
		qc.fail(qc.addr + ": " + err.Error())
		return
	}
	if len(h.steps) == 0 {
		qc.fail(qc.addr + " sent an unexpected reply during the handshake")
		return
	}
	if strings.HasPrefix(v.Text, admission.Full) && qc.nodeQueue.makeRoomAtMaster() {
		qc.fail(qc.addr + ": " + v.Text)
		return
	}
	step := h.steps[0]
	h.steps, h.answered, h.lastStep = h.steps[1:], true, step.args[0]
	trouble := step.reply(qc, v)
	switch {
	case trouble == "" && len(h.steps) == 0 && h.next != nil:
		then := h.next
		h.next = nil
		then(qc)
	case trouble == "" && len(h.steps) == 0 && qc.nodeQueue == qc.nodeQueue.pool.bundles.opener:
		qc.nodeQueue.pool.bundles.ask(qc)
	case trouble == "" && len(h.steps) == 0 && !h.numbering && qc.canNumberRequests():
		h.askGeneration(qc)
		h.numberRequests(qc)
		h.send(qc)
	case trouble == "" && len(h.steps) == 0:
		qc.handshakeDone()
	case trouble == "":
	case h.nodeFull:
		qc.rejectOwner(trouble)
	case v.Err() != nil && !h.otherGroup && !h.unfenced && !qc.nodeQueue.isTemporary(frame):
		qc.loginFailed(qc.withNodeAdvice(trouble))
	default:
		qc.fail(qc.addr + ": " + trouble)
	}
}

// canNumberRequests reports whether the node should assign sequence numbers to the requests on this
// connection. A master uses them to report outcomes after a lost connection; a replica only to
// identify long-running requests.
func (qc *queueConn) canNumberRequests() bool {
	return qc.native && !qc.nodeQueue.dryRun && (qc.nodeQueue.leadsToMaster() || qc.hello.Can(protocol.CapShared))
}

// numberRequests adds the last steps. One asks for the outcomes of the requests that were in flight on the previous
// connection, if necessary, and one makes the node number the requests on the new connection.
func (h *handshake) numberRequests(qc *queueConn) {
	h.numbering = true
	if question := qc.nodeQueue.lost.Question(); question != nil {
		question.Overtaken = qc.hello.Can(protocol.CapPipelines)
		h.add(func(_ *queueConn, v resp.Value) string {
			h.outcomes = protocol.ParseLinkOutcomes(v)
			if strings.HasPrefix(v.Text, "BUSY ") { // retry later: the script that keeps the node busy may be a request of the lost connection
				return v.Text
			}
			return ""
		}, question.Args()...)
	}
	h.rewatch(qc)
	if qc.offersCursors() {
		h.add(func(*queueConn, resp.Value) string { return "" }, protocol.CursorsArgs()...)
	}
	id, shared := link.NewID(qc.nodeQueue.loop.engine.own.LinkOwner()), qc.hello.Can(protocol.CapShared) && !qc.nodeQueue.dedicated
	args := protocol.LinkArgs(id, shared)
	if qc.nodeQueue.leadsToMaster() && qc.nodeQueue.loop.engine.cfg.Consistency == "fresh" && qc.hello.Can(protocol.CapRelease060) {
		args = append(args, protocol.LinkFresh)
	}
	var grant, session []string
	named := qc.nodeQueue.loop.engine.sessions.ForLink(qc.nodeQueue.set.key.proxySession)
	g, known := qc.nodeQueue.loop.engine.grants.Resolve(qc.nodeQueue.set.key.grant)
	if qc.nodeQueue.leadsToMaster() {
		grant, session = g.Args(qc.hello), named.Args(qc.hello)
	} else if qc.hello.Can(protocol.CapExpired) {
		args = append(args, protocol.LinkExpired)
	}
	h.add(func(qc *queueConn, v resp.Value) string {
		if v.Text == admission.Full {
			h.nodeFull = true
			return v.Text
		}
		if v.Text == protocol.SessionEndedText {
			qc.nodeQueue.loop.engine.sessions.NoteRefusal(named.ID)
			h.unfenced = true
			return v.Text
		}
		if grant != nil && v.Err() != nil { // without a link, the node could not fence the connection
			if h.unfenced = true; known && v.Text == protocol.FencedText {
				qc.nodeQueue.set.closeFenced()
			}
			return v.Text
		}
		if v.Kind == ':' && v.Int > 0 { // the number of replies that the node stores
			qc.link = link.Open(id, int(v.Int), qc.position)
			qc.noteSession(named.ID)
			if l := qc.nodeQueue.loop; qc.namesWrongSession() { // it has changed during the handshake
				l.arm(&l.endedTimer, 0, l.closeEnded)
			}
		}
		return ""
	}, slices.Concat(args, grant, session)...)
}

// isTemporary reports whether the handshake error in frame is worth a retry: the node is not serving,
// or is too busy to report the outcome of the requests that were in flight on the previous connection.
func (nq *nodeQueue) isTemporary(frame []byte) bool {
	return isRefusal(frame) || bytes.HasPrefix(frame, []byte("-MAX")) || nq.lost.Question() != nil && bytes.HasPrefix(frame, []byte("-BUSY "))
}

// handshakeDone opens the connection for requests.
func (qc *queueConn) handshakeDone() {
	nq := qc.nodeQueue
	if nq.leadsToMaster() && !nq.shard.isMaster(qc) {
		qc.fail(qc.addr + " is not the current master: it has restarted or been replaced")
		return
	}
	qc.open, qc.openedAt = true, nq.loop.engine.clock.now()
	qc.node.failures, qc.receipt = 0, newReceipt(qc)
	qc.prepareFreshness()
	nq.loop.engine.leases.Lease().Observe(qc.position)
	qc.node.noteLocation(qc)
	qc.endDial()
	qc.startKeepAlive()
	qc.compareGenerations()
	qc.noteLogin()
	nq.set.key.tracker.connected(qc)
	nq.connected()
	if qc.native && !nq.leadsToMaster() {
		qc.askPosition() // ask for the replica's replication position now, so that it is known before the first read
	}
}

func errorText(v resp.Value) string {
	if err := v.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// takeRole checks the reply to ROLE, so that requests for the master are not sent to a plain Redis
// that is a replica. If the user may not run ROLE, the node is assumed to be a master.
func takeRole(qc *queueConn, v resp.Value) string {
	if v.Err() != nil && strings.HasPrefix(v.Text, "LOADING ") {
		return v.Text
	}
	if len(v.Elems) > 0 && v.Elems[0].Text != "master" {
		qc.shard.nextTerm()
		return "the node is now a replica"
	}
	return ""
}

// takeLoading fails the handshake with a plain master that is loading its data. It answers ROLE and executes PUBLISH
// meanwhile, but refuses the PING that ends the restoring of subscriptions.
func takeLoading(qc *queueConn, v resp.Value) string {
	if resp.ParseInfo(v.Text)["loading"] == "1" {
		const why = "the master is loading its data"
		qc.nodeQueue.loop.engine.logUnreachable(qc.addr, discovery.Failure{Why: why})
		return why
	}
	return ""
}

// takeMinReplicas learns from INFO whether the master refuses writes while it has too few replicas.
func takeMinReplicas(qc *queueConn, v resp.Value) string {
	qc.needsReplicas = strings.Contains(v.Text, goodReplicasField)
	return ""
}

// dedicatedID records the node's client ID for a dedicated connection, which CLIENT UNBLOCK needs.
func dedicatedID(qc *queueConn, v resp.Value) string {
	if v.Err() == nil {
		qc.clientID = v.Int
	}
	return ""
}

// takeHello handles the reply to HOLDFAST HELLO, which shows whether the server is a Holdfast node. An
// error reply means that it is a plain Redis. An authentication error proves nothing about the node,
// but this connection is still treated as one to a plain Redis.
func takeHello(qc *queueConn, v resp.Value) string {
	hello, _ := protocol.ParseHelloReply(v) // missing fields are tolerated
	if err := qc.checkGroup(v, hello); err != nil {
		qc.handshake.otherGroup = true
		return err.Error()
	}
	if v.Err() != nil {
		if !qc.native && !isAuthError(v) {
			qc.node.native = false
		}
		qc.startRoleCheck()
		return ""
	}
	qc.learnNode(hello)
	if role := qc.hello.Role; qc.nodeQueue.leadsToMaster() && role != "" && role != protocol.RoleMaster {
		qc.shard.nextTerm()
		return "it does not serve as master (role " + role + ")"
	}
	return ""
}

// learnNode records the details that a Holdfast node has reported about itself in its reply to
// HOLDFAST HELLO.
func (qc *queueConn) learnNode(hello protocol.HelloReply) {
	qc.native, qc.node.native, qc.hello = true, true, hello
	qc.lacksNewerReads = !hello.Can(protocol.CapFieldExpiry) // the same release added both
	qc.senders.wanted = hello.Can(protocol.CapRelease030)
	qc.knowsRounds, qc.knowsLease = hello.Can(protocol.CapFresh), hello.Can(protocol.CapRelease040)
	qc.needsReplicas, qc.release050 = hello.NeedsReplicas, hello.Can(protocol.CapRelease050)
	qc.node.knowsRounds = qc.knowsRounds
	qc.node.noteProcess(qc.nodeQueue.loop.engine, hello.RunID)
	qc.progress, qc.node.scanOrder = qc.node.progress, hello.ScanOrder
	qc.nodeQueue.loop.engine.nodes.Version.NoteHello(hello)
	if hello.Can(protocol.CapWatch) {
		qc.nodeQueue.loop.engine.monitor.WatchLongRequests(qc.addr, hello.ControlPort)
	}
}

// isAuthError reports whether v is a NOAUTH or NOPERM error.
func isAuthError(v resp.Value) bool {
	return v.Err() != nil && (strings.HasPrefix(v.Text, "NOAUTH ") || strings.HasPrefix(v.Text, "NOPERM "))
}

// takeMasterInfo handles the reply to INFO in the handshake with a master that Redis Sentinel manages.
// The reply reveals a restart or a demotion long before the sentinels report it.
func takeMasterInfo(qc *queueConn, v resp.Value) (trouble string) {
	if v.Err() != nil {
		return ""
	}
	if err := qc.shard.loop.engine.source.RedisSentinel().CheckMaster(qc.addr, qc.shard.topology.RedisTerm, v.Text, time.Now()); err != nil {
		return err.Error()
	}
	takeMinReplicas(qc, v)
	return takeScanOrder(qc, v)
}
