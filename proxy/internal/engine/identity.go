package engine

import (
	"cmp"
	"reflect"
	"slices"

	"holdfast/backend/resp"
)

// serverIdentity is what a server says about its software in reply to HELLO. The proxy repeats it to
// clients, because libraries choose commands by it.
type serverIdentity struct {
	name, version string
	modules       []resp.Value
}

// identity returns what the master that the loop last connected to said about itself.
func (l *loop) identity() serverIdentity {
	if l.server.version == "" || l.anyShard().masterIsNative() {
		return serverIdentity{name: "redis", version: l.engine.nodes.Version.Redis()}
	}
	return l.server
}

// wantsIdentity reports whether the handshake should send HELLO even if it does not change the protocol.
func (qc *queueConn) wantsIdentity() bool {
	nq := qc.nodeQueue
	return nq.leadsToMaster() && !qc.node.native && nq.loop.engine.source.GroupID() == ""
}

// takeIdentity handles the reply to HELLO in a handshake. It tolerates an error.
func takeIdentity(qc *queueConn, v resp.Value) (trouble string) {
	l, fields := qc.nodeQueue.loop, v.Pairs()
	id := serverIdentity{name: fields["server"].Text, version: fields["version"].Text}
	for _, m := range fields["modules"].Elems {
		id.modules = append(id.modules, resp.Value{Kind: '%', Elems: m.Elems}) // RESP2 sends a map as an array
	}
	slices.SortFunc(id.modules, func(a, b resp.Value) int { return cmp.Compare(a.Pairs()["name"].Text, b.Pairs()["name"].Text) })
	nq := qc.nodeQueue
	reconnects := nq == nq.pool.master && nq.attempts.reason != "" // an upgraded Valkey may report the same version as before
	if id.version != "" && nq.leadsToMaster() && (reconnects || !reflect.DeepEqual(id, l.server)) {
		l.server = id
		clear(l.learner.commands)
	}
	return ""
}

// awaitsIdentity connects to a master if the loop has never done so, and reports whether the client's HELLO
// has to wait for that. A client whose login the master checks causes a connection anyway.
func awaitsIdentity(c *client) bool {
	l := c.loop
	if l.server.version != "" || l.engine.source.GroupID() != "" || c.access.queryUnanswered || c.completion != nil {
		return false
	}
	master := c.queues.anyMaster()
	if !c.access.authenticated {
		if !l.engine.requiresLogin() {
			return false
		}
		master = l.anyShard().ownPool().master
	}
	if master.ready() || master.isDown() || master.shard.masterIsNative() {
		return false
	}
	c.ask(master, true, func([]byte) {}, "PING")
	return true
}
