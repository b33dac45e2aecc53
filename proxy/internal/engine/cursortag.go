package engine

import (
	"bytes"
	"hash/crc32"
	"strconv"

	"holdfast/backend/resp"
)

// Each Redis process visits keys and members in an order of its own. A client keeps its connection through
// a failover, so its scan would continue in another order and miss some of them. The proxy therefore puts a
// tag of the process into each cursor, and starts the scan over if another process answers. This covers every
// scan of a plain master except SCAN in a cluster, whose cursor also names the shard (cluster_scan.go).
//
// The tag takes bits 32 to 52, as in the cursors of a Holdfast node. Redis ignores those bits, so requests
// are forwarded as they are. A cursor without a tag, such as one from a script, is trusted.
const (
	cursorTagShift = 32
	cursorTags     = 1<<21 - 1
	startOver      = 1 << cursorTagShift // position 0, which is valid in every process; a plain 0 would end the scan
)

// cursorCheck corrects the reply to one request with a cursor.
type cursorCheck struct {
	cursor uint64
	master *node // the master at the time of the request
}

func newCursorCheck(master *node, args [][]byte) cursorCheck {
	k, at := cursorCheck{master: master}, 2
	if is(args[0], "scan") {
		at = 1
	}
	if at < len(args) {
		k.cursor, _ = strconv.ParseUint(string(args[at]), 10, 64) // the node rejects a bad number
	}
	return k
}

// tag returns the reply with the cursor that the client should continue from. n is the master that serves
// the request now, or nil if there is none.
func (k cursorCheck) tag(n *node, reply []byte) []byte {
	rest, isPage := bytes.CutPrefix(reply, []byte("*2\r\n"))
	if !isPage || n == nil || n.native {
		return reply
	}
	number, elements := cutBulk(rest)
	next, err := strconv.ParseUint(string(number), 10, 64)
	if next>>cursorTagShift != 0 {
		n.wideCursors = n.scanOrder
	}
	tag := 1 + uint64(crc32.ChecksumIEEE([]byte(n.scanOrder))%cursorTags)
	atStart := uint32(k.cursor) == 0
	switch sentTag := k.cursor >> cursorTagShift; {
	case err != nil, atStart && next == 0:
		return reply
	case n != k.master: // either master may have answered
		next = startOver
	case n.scanOrder == "", n.scanOrder == n.wideCursors:
		return reply
	case !atStart && sentTag != 0 && sentTag <= cursorTags && sentTag != tag:
		next = startOver
	case next == 0:
		return reply
	default:
		next |= tag << cursorTagShift
	}
	return append(resp.AppendBulkInt(resp.AppendArray(nil, 2), int64(next)), elements...)
}

// tagCursorOfShard returns the hook for the reply to a scan outside a cluster.
func tagCursorOfShard(sh *shard, request []byte) *extra {
	k := newCursorCheck(sh.master, argumentsOf(request))
	return &extra{onReply: func(reply []byte) ([]byte, bool) { return k.tag(sh.master, reply), true }}
}

// tagCursorOfSlot returns the callback for the reply to a scan of one key in a cluster. After a redirect, the
// cursor belongs to the node that has answered, which may not be the slot's owner in the proxy's layout.
func tagCursorOfSlot(r *router, slot int, args [][]byte) func([]byte) []byte {
	master := func() *node {
		if sh := r.view.owner(slot); sh != nil {
			return sh.master
		}
		return nil
	}
	k := newCursorCheck(master(), args)
	return func(reply []byte) []byte {
		if q := r.ring.at(r.ring.head).refused; q != nil {
			return cursorCheck{k.cursor, q.answeredBy}.tag(q.answeredBy, reply)
		}
		return k.tag(master(), reply)
	}
}
