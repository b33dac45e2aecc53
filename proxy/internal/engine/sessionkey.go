package engine

import (
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/reload"
)

// sessionKey is what sessions must have in common to share a connection to a node. Each key has its own queueSet, and a
// client changes a setting by moving to another set (changeSession). A failover does not touch the key: the handshake
// of each new connection applies it (selectState).
type sessionKey struct {
	reload.Selection
	cred    nodeconn.Credentials
	stripe  int      // selects one of the parallel connections configured by shared-connections
	tracker *tracker // set for a client with CLIENT TRACKING in a cluster, which shares no connection
	tenure
}

// tenure names the period in which a client has connected, so that the master can fence its requests afterwards.
// The client keeps it for as long as it is connected.
type tenure struct {
	grant        protocol.Grant // set for a client at the floating address (floating_fence.go)
	proxySession string         // set for a client that may leave for another proxy (proxysession.go)
}

// defaults is what a new connection has selected.
var defaults = reload.Selection{Proto: 2}

func (c *client) selectDB(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	db, okay := integer(args[1])
	switch {
	case !okay:
		return c.reply(appendError("ERR value is not an integer or out of range"))
	case db < 0:
		return c.reply(appendError("ERR DB index is out of range"))
	}
	key := c.queues.key
	key.DB = int(db)
	return c.changeSession(key, []string{"SELECT", itoa(int(db))}, func() { confirm(c, ok) })
}

// changeProtocol switches the session to the protocol and credentials in key, which the master does
// not have to verify. If the client has a dedicated connection, HELLO is sent on it; otherwise no node
// is contacted.
func (c *client) changeProtocol(key sessionKey, then func()) bool {
	if c.dedicated != nil && key != c.queues.key {
		return c.changeSession(key, []string{"HELLO", itoa(key.Proto)}, then)
	}
	c.moveTo(c.loop.queueSetFor(key))
	then()
	return true
}

// changeSession sends the master the command "ask" (AUTH, HELLO or SELECT). If the master accepts it,
// the session switches to the protocol, user and database in "key", and the callback runs. The command
// normally goes over a shared connection that has the new settings. A client with its own connection
// to the master uses that connection instead, so that WATCH and subscriptions are kept.
func (c *client) changeSession(key sessionKey, ask []string, then func()) bool {
	nq := c.dedicated
	if nq == nil {
		nq = bypassGate(c, c.loop.queueSetFor(key).anyMaster())
		nq = nq.scriptWatch.bypass(nq)
	}
	if !nq.ready() {
		nq.applicant = c
	}
	c.suspend()
	x := &extra{
		showsNoData:  true,
		prerequisite: key != c.queues.key || ask[0] != "SELECT", // a SELECT of the current database changes nothing
		onFail: func() {
			c.proceed()
			c.muted() // the failed request counts as the one whose reply CLIENT REPLY SKIP suppresses
		},
		onReply: func(frame []byte) ([]byte, bool) {
			c.proceed()
			if frame[0] == '-' || c.closed {
				return nil, c.muted()
			}
			if c.dedicated != nil {
				c.dedicated.join(c.loop.queueSetFor(key))
			}
			c.moveTo(c.loop.queueSetFor(key))
			then()
			return nil, true
		},
	}
	e := entry{client: c, repliesLeft: 1, kind: kindRead, extra: x, noReply: c.RepliesOff || c.SkipReplies > 0}
	c.sendCheck(nq, e, ask)
	return true
}

// moveTo switches the session to another set of node queues, after a change of its protocol, user or database.
func (s *session) moveTo(set *queueSet) {
	from := s.queues
	if from != nil {
		from.sessions--
	}
	s.queues, s.numbers = set, s.numbers[:0]
	set.sessions, set.idleSince = set.sessions+1, 0
	set.watchUser(from)
}

// selectState adds the handshake steps that switch the connection to the session's protocol version
// and database.
func (h *handshake) selectState(qc *queueConn) {
	key := qc.nodeQueue.set.key
	if key.Proto == 3 {
		h.add(func(qc *queueConn, v resp.Value) string {
			takeIdentity(qc, v)
			return errorText(v)
		}, "HELLO", "3")
	} else if qc.wantsIdentity() {
		h.add(takeIdentity, "HELLO", "2")
	}
	if key.DB != 0 && !h.dbSelected {
		h.add(func(_ *queueConn, v resp.Value) string { return errorText(v) }, "SELECT", itoa(key.DB))
	}
	if qc.nodeQueue.dryRun {
		h.openDryRun()
	}
}

// state returns the key for the next process, whose keyOf takes it over.
func (k sessionKey) state(eng *Engine) reload.Key {
	grant, _ := eng.grants.Resolve(k.grant)
	return reload.Key{Selection: k.Selection, Grant: grant, ProxySession: k.proxySession, User: []byte(k.cred.User), Password: []byte(k.cred.Pass), LogsIn: k.cred.Login, IsProxysUser: k.cred.Ordinary() == eng.own.Ordinary() && k.cred.Login}
}

func (eng *Engine) keyOf(s reload.Key, stripe int) sessionKey {
	cred := nodeconn.Credentials{User: string(s.User), Pass: string(s.Password), Login: s.LogsIn}
	// A client that gave a user's own password stays that user if the proxy gets another one, which may be limited.
	switch ordinary := eng.own.Ordinary(); {
	case !s.IsProxysUser:
	case cred.UserName() == eng.own.UserName():
		cred = eng.own
	case cred.Ordinary().UserName() == ordinary.UserName(), eng.cfg.RequirePass != "", eng.reload.otherData:
		cred = ordinary
	}
	return sessionKey{Selection: s.Selection, cred: cred, stripe: stripe, tenure: tenure{s.Grant, eng.inheritSession(s.ProxySession)}}
}
