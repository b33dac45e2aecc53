package cluster

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/backend/resp"
)

// eventPrefixes begin the names of the channels on which a server publishes its keyspace events. Unlike
// other messages, these events do not reach the rest of the cluster.
var eventPrefixes = [][]byte{[]byte("__keyspace@"), []byte("__keyevent@"), []byte("__subkeyspace"), []byte("__subkeyevent")}

// IsEventChannel reports whether a channel carries keyspace events.
func IsEventChannel(channel []byte) bool {
	return slices.ContainsFunc(eventPrefixes, func(prefix []byte) bool { return bytes.HasPrefix(channel, prefix) })
}

// MayMatchEvents reports whether a pattern may match a channel that carries keyspace events. It examines
// only the text before the first special character.
func MayMatchEvents(pattern string) bool {
	special := strings.IndexAny(pattern, `*?[\`)
	if special < 0 {
		return IsEventChannel([]byte(pattern))
	}
	literal := []byte(pattern[:special])
	return IsEventChannel(literal) || slices.ContainsFunc(eventPrefixes, func(prefix []byte) bool { return bytes.HasPrefix(prefix, literal) })
}

// MarkPrefix begins the names of the channels on which a proxy follows messages across the cluster bus. Clients
// must not see them.
const MarkPrefix = "__holdfast__:order:"

// IsMark reports whether a channel's name begins with MarkPrefix.
func IsMark(channel []byte) bool { return bytes.HasPrefix(channel, []byte(MarkPrefix)) }

// WithoutMarks removes the channels that begin with MarkPrefix from a reply to PUBSUB CHANNELS.
func WithoutMarks(reply []byte) []byte {
	v, err := resp.Parse(reply)
	if err != nil || v.Err() != nil {
		return reply
	}
	return resp.AppendCommand(nil, slices.DeleteFunc(v.Strings(), func(name string) bool { return IsMark([]byte(name)) })...)
}

// channelUnion merges replies to PUBSUB SHARDCHANNELS. Two masters may list a channel whose slot is moving.
func channelUnion(_ Request, replies []Reply) []byte {
	var names []string
	for _, r := range replies {
		names = append(names, r.value().Strings()...)
	}
	slices.Sort(names)
	return resp.AppendCommand(nil, slices.Compact(names)...)
}

// subscriberCounts merges replies to PUBSUB SHARDNUMSUB, which alternate between channels and counts.
func subscriberCounts(req Request, replies []Reply) []byte {
	shards, names := parsed(replies), req.Args[2:]
	b := resp.AppendArray(nil, 2*len(names))
	for i, name := range names {
		var count int64
		for _, shard := range shards {
			if at := 2*i + 1; at < len(shard.Elems) {
				count += shard.Elems[at].Int
			}
		}
		b = resp.AppendInt(resp.AppendBulkString(b, name), count)
	}
	return b
}
