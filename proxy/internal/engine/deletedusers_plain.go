package engine

import (
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/login"
)

// A server without generations (deletedusers.go) cannot say whether a user has been deleted and created again. The
// proxy takes it for deleted if:
//
//  1. ACL DELUSER has passed through this proxy; or
//  2. a plain master has closed the user's connection, and the same process has executed ACL DELUSER or ACL LOAD since
//     that connection opened. If the command concerned another user, the clients lose their connection as they would
//     without a proxy.

var delUserCommand = command.Named("acl|deluser")

// noticeDeletion returns the reply hook for an ACL DELUSER request, which applies rule 1.
func (eng *Engine) noticeDeletion(request []byte) *extra {
	v, _ := resp.Parse(request)
	words := v.Strings()
	closeClients := func(l *loop) {
		for c := range l.clients.Values {
			if c.generation == 0 && c.queues.hasDeletableUser() && slices.Contains(words[2:], c.queues.key.cred.User) {
				l.closeDeleted(c)
			}
		}
	}
	return eng.changesUsers(func(reply []byte) {
		if reply[0] == ':' && len(words) > 2 {
			eng.eachLoop(closeClients)
		}
	}, usersNamedBy(request)...)
}

// askDeletionCount adds the handshake step for rule 2. The connection must still be logged in as the proxy's own user.
func (h *handshake) askDeletionCount(qc *queueConn) {
	if nq := qc.nodeQueue; nq != nq.pool.master || !nq.set.hasDeletableUser() || !nq.shard.hasPlainMaster() {
		return
	}
	h.add(func(qc *queueConn, v resp.Value) string {
		if v.Err() == nil {
			stats := resp.ParseInfo(v.Text)
			qc.handshake.deletions = login.Deletions{Process: qc.process, Calls: stats.Sub("cmdstat_acl|deluser").Int("calls") + stats.Sub("cmdstat_acl|load").Int("calls")}
		}
		return ""
	}, "INFO", "commandstats")
}

// noteLogin applies rule 2 when a connection has opened.
func (qc *queueConn) noteLogin() {
	nq := qc.nodeQueue
	if !nq.login.Open(qc.handshake.deletions) {
		return
	}
	for c := range nq.loop.clients.Values {
		if c.queues == nq.set {
			nq.loop.closeDeleted(c)
		}
	}
}
