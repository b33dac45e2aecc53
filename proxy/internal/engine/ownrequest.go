package engine

import (
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// ownEntry returns the entry for a request of the proxy itself, which no client waits for. onReply gets each of
// its replies. If the connection is lost or hold-timeout passes first, the request is dropped and onFail runs,
// which must not use the queue. Both functions may be nil. The request must be a single command, because an
// error reply ends the entry, and further replies would go to the entries behind it.
func ownEntry(replies int, onReply func(reply []byte), onFail func()) entry {
	e := entry{repliesLeft: int32(replies), kind: kindOwn}
	if onReply != nil {
		e.extra = &extra{onFail: onFail, onReply: observe(onReply)}
	} else if onFail != nil {
		e.extra = &extra{onFail: onFail}
	}
	return e
}

// pushOwn queues a request of the proxy itself; see ownEntry.
func (nq *nodeQueue) pushOwn(request []byte, replies int, onReply func(reply []byte), onFail func()) {
	nq.push(ownEntry(replies, onReply, onFail), request)
}

var epochRequest = resp.AppendCommand(nil, protocol.EpochArgs()...)

// askPosition asks a Holdfast node for its replication position. known is false if the reply has none.
func (nq *nodeQueue) askPosition(answer func(at protocol.Position, known bool), onFail func()) {
	nq.pushOwn(epochRequest, 1, func(reply []byte) {
		v, _ := resp.Parse(reply)
		answer(protocol.ParseEpochReply(v))
	}, onFail)
}

// askToUnblock has the node end the command that is blocked on nq's connection, with an error.
func (nq *nodeQueue) askToUnblock() {
	nq.shard.ownPool().master.pushOwn(resp.AppendCommand(nil, "CLIENT", "UNBLOCK", itoa(int(nq.conn.clientID)), "ERROR"), 1, nil, nil)
}
