package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// Failure returns the error for a request that was sent in several parts, or nil if no part has failed.
// changes says whether the request changes anything.
//
//  1. One failed part fails the request. A sum or a list never leaves out a shard.
//  2. If a part has or may have changed something, the error is UNKNOWN. Any other error would tell the
//     client that the request had no effect.
//  3. Otherwise the client gets the first error unchanged, as it would from a single server.
func Failure(cmd *command.Command, changes bool, replies []Reply) []byte {
	first := slices.IndexFunc(replies, Reply.Failed)
	if first < 0 {
		return nil
	}
	failed := replies[first]
	if !changes || !slices.ContainsFunc(replies, Reply.mayHaveChanged) {
		return failed.Frame
	}
	where := "for some keys"
	if failed.Node != "" {
		where = "at " + failed.Node
	}
	return resp.AppendError(nil, fmt.Sprintf("UNKNOWN outcome of %s: it may have taken effect in a part of the cluster only, because it failed %s: %s",
		Spelled(cmd), where, failed.value().Text))
}

// mayHaveChanged reports whether a write with this reply can have had an effect. A count of 0 means that
// it found nothing to remove.
func (r Reply) mayHaveChanged() bool {
	if r.Failed() {
		return bytes.HasPrefix(r.Frame, []byte("-UNKNOWN "))
	}
	return string(r.Frame) != ":0\r\n"
}

// Spelled returns the name of a command as users type it, such as CONFIG SET.
func Spelled(cmd *command.Command) string {
	return strings.ToUpper(strings.ReplaceAll(cmd.Full, "|", " "))
}
