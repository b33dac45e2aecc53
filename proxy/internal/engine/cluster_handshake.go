package engine

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// takeNodeID checks the reply to CLUSTER MYID. A node's address may have been given to another server,
// which would accept requests that belong to this cluster. If the node is busy or denies the command, the
// result of its last poll decides.
func takeNodeID(qc *queueConn, v resp.Value) (trouble string) {
	t, source := qc.shard.topology, qc.shard.loop.engine.source
	isNode := func(n topology.Node) bool { return n.RunID == v.Text }
	switch {
	case isNode(t.Master) || slices.ContainsFunc(t.Replicas, isNode):
		return ""
	case v.Err() != nil && !strings.Contains(v.Text, "cluster support disabled") && !source.IsOtherCluster(qc.addr):
		return ""
	}
	qc.handshake.otherGroup = true
	return "another server has taken the address of the cluster's node: if the cluster was rebuilt, restart the proxy"
}

// takeReadOnly checks the reply to READONLY, without which a replica redirects every read to its master.
func takeReadOnly(qc *queueConn, v resp.Value) (trouble string) {
	eng, trouble := qc.shard.loop.engine, errorText(v)
	if eng.source.SetError("READONLY at "+qc.addr, trouble) && isAuthError(v) {
		eng.log.Warn("replica serves no reads: add +readonly to the ACL rules of auth-user", "node", qc.addr, "err", trouble)
	}
	return trouble
}

// withNodeAdvice names the node in an error about a login that another node of the cluster has accepted.
func (qc *queueConn) withNodeAdvice(text string) string {
	if qc.shard.loop.cluster == nil || !qc.handshake.loginRefused || qc.nodeQueue.set.sessions == 0 {
		return text
	}
	return text + " (at " + qc.addr + ": every node of the cluster needs the same users and passwords)"
}

func isMoved(reply []byte) bool { return bytes.HasPrefix(reply, []byte("-MOVED ")) }

// logStrayRedirect logs, once, that a node belongs to a cluster that the proxy was not told about.
func (eng *Engine) logStrayRedirect(addr string) {
	if eng.source.SetError("redirects from "+addr, "the server is a cluster node") {
		eng.log.Warn("clients get -MOVED: if the server is a cluster node, name it with cluster instead of master", "node", addr)
	}
}
