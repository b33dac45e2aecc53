package route

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// Patience says how long a request waits at a new master for the other clients on which its reply depends.
type Patience uint8

// The values of Patience, in rising order.
const (
	NoWait    Patience = iota
	BriefWait          // a write or a health probe, which a lost machine must not delay for long
	FullWait           // a request whose purpose is to ask about other clients
)

// PatienceOf classifies a request to the master. For EXEC, frames is the whole transaction. cmd may be nil.
func PatienceOf(cmd *command.Command, frames []byte) (p Patience) {
	if cmd == nil {
		return NoWait
	}
	switch cmd.Full {
	case "pubsub|channels", "pubsub|numpat", "pubsub|numsub", "pubsub|shardchannels", "pubsub|shardnumsub":
		return FullWait
	case "publish", "spublish", "info", "memory|stats":
		return BriefWait
	case "eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro":
		var parser resp.Requests
		args, _, _ := parser.Next(frames)
		hasCode := strings.TrimSuffix(cmd.Name, "_ro") == "eval"
		names := func(word string) bool {
			return hasCode && len(args) > 1 && bytes.Contains(bytes.ToLower(args[1]), []byte(word)) ||
				slices.ContainsFunc(args, func(arg []byte) bool { return bytes.EqualFold(arg, []byte(word)) })
		}
		if names("pubsub") {
			return FullWait
		} else if !hasCode || names("publish") || names("spublish") || names("info") {
			return BriefWait
		}
	case "exec":
		var parser resp.Requests
		for args, n, _ := parser.Next(frames); n > 0 && n < len(frames); args, n, _ = parser.Next(frames) {
			p, frames = max(p, PatienceOf(command.Find(args), frames[:n])), frames[n:]
		}
	}
	return p
}
