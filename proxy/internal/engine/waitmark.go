package engine

import (
	"bytes"
	"crypto/rand"
	"strconv"
	"time"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
)

// waitMark is the request that precedes WAIT or WAITAOF on a dedicated connection, so that the count covers
// the writes that the client has made on other connections. The marks are tried in this order.
type waitMark uint8

const (
	byMessage  waitMark = iota // markRequest; not in a cluster, which sends messages over its bus
	byFunction                 // functionMark
	byScript                   // markScript; only at a cluster's master that is over maxmemory
	byOffsets                  // ROLE, which is repeated until it shows enough replicas; only for WAIT
)

// markRequest publishes on a channel that nobody subscribes to.
var markRequest = resp.AppendCommand(nil, "PUBLISH", "__holdfast__:wait", "")

// functionMark needs no key and changes nothing, but is replicated: it restores an empty list of functions.
var functionMark = resp.AppendCommand(nil, "FUNCTION", "RESTORE", emptyFunctionDump, "APPEND")

// emptyFunctionDump consists of RDB version 10 and its checksum.
const emptyFunctionDump = "\x0a\x00\x5d\x9b\x5c\x40\x0f\x7f\xa2\xda"

// markScript causes keyspace events.
const markScript = "#!lua flags=allow-oom\nredis.call('SET', KEYS[1], '') return redis.call('DEL', KEYS[1])"

const (
	markPatience = 100 * time.Millisecond // a mark that takes longer is probably held by CLIENT PAUSE WRITE
	offsetsEvery = "10"                   // the time between two requests of byOffsets, in ms
)

// request returns the mark for sh, or nil for a Holdfast node, which needs none. For markScript, it searches
// for an unused key in a slot that the shard owns and that is not moving.
func (m waitMark) request(sh *shard) []byte {
	switch {
	case sh.masterIsNative():
		return nil
	case m == byMessage:
		return markRequest
	case m == byOffsets:
		return resp.AppendCommand(nil, "ROLE")
	}
	for i, v := 0, sh.loop.cluster; m == byScript && i < 8*cluster.Slots; i++ {
		tag := itoa(i)
		if slot := cluster.Slot([]byte(tag)); v.owner(slot) == sh && !v.isMoving(slot) {
			return resp.AppendCommand(nil, "EVAL", markScript, "1", "__holdfast__:wait:{"+tag+"}"+rand.Text())
		}
	}
	return functionMark
}

// markSearch finds a mark that one shard's master accepts.
type markSearch struct {
	mark    waitMark
	paused  bool   // a mark has been given up after markPatience
	refusal []byte // the master's error for the first mark that it refused
	offset  int64  // for byOffsets: the master's offset in its first reply, plus 1; 0 before that
}

func newMarkSearch(l *loop) markSearch {
	if l.cluster != nil {
		return markSearch{mark: byFunction}
	}
	return markSearch{}
}

// next chooses the mark to try after the master has refused the present one, and reports whether there is any.
func (s *markSearch) next(l *loop, refusal []byte, forWait bool) bool {
	if s.refusal == nil {
		s.refusal = bytes.Clone(refusal)
	}
	switch {
	case s.mark == byOffsets && s.paused: // wait for the end of the pause
		s.mark = newMarkSearch(l).mark
	case s.mark == byMessage, s.mark == byFunction && l.cluster != nil && isOutOfMemory(refusal):
		s.mark++
	case s.mark != byOffsets && forWait && !s.paused:
		s.mark = byOffsets
	default:
		return false
	}
	return true
}

// countReplicas returns how many replicas in a reply to ROLE have reached the master's offset in the first one.
// A replica's reply shows none.
func (s *markSearch) countReplicas(role []byte) (n int64) {
	v, _ := resp.Parse(role)
	if len(v.Elems) != 3 {
		return 0
	}
	if s.offset == 0 {
		s.offset = v.Elems[1].Int + 1
	}
	for _, replica := range v.Elems[2].Elems {
		if f := replica.Strings(); len(f) == 3 {
			if offset, _ := strconv.ParseInt(f[2], 10, 64); offset+1 >= s.offset {
				n++
			}
		}
	}
	return n
}
