package cluster

import (
	"bytes"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// Splits reports whether cmd treats each key independently, so that one request for each slot has the
// same result. MSETNX does not, although Redis 7.0 says so in its command tips.
func Splits(cmd *command.Command) bool {
	if cmd == nil {
		return false
	}
	switch cmd.Full {
	case "mget", "mset", "del", "unlink", "exists", "touch":
		return true
	}
	return false
}

// SplitAdvice ends the advice for a command that Splits accepts, and whose keys are in several slots.
const SplitAdvice = ", or set cluster-split = true at the proxy; a split command is not atomic"

// Split is a request divided by slot. Dividing it by shard would not do, because a node refuses keys of
// different slots even if it owns them all.
type Split struct {
	cmd    *command.Command
	partOf []uint16 // for each key of the request, the index of its part
}

// Part is the request for the keys of one slot.
type Part struct {
	Slot int
	Args [][]byte // they alias the arguments of the whole request
}

// SplitBySlot divides a request for a command that Splits accepts. The keys of a slot keep their order,
// repeated ones included. It returns no parts if the number of arguments is wrong.
func SplitBySlot(cmd *command.Command, args [][]byte) (Split, []Part) {
	if (len(args)-1)%cmd.Step != 0 {
		return Split{}, nil
	}
	keys := (len(args) - 1) / cmd.Step
	s := Split{cmd, make([]uint16, 0, keys)}
	parts, bySlot := make([]Part, 0, min(keys, Slots)), make(map[int]int, min(keys, Slots))
	for item := range slices.Chunk(args[1:], cmd.Step) {
		slot := Slot(item[0])
		i, seen := bySlot[slot]
		if !seen {
			i, bySlot[slot] = len(parts), len(parts)
			parts = append(parts, Part{slot, args[:1:1]})
		}
		parts[i].Args = append(parts[i].Args, item...)
		s.partOf = append(s.partOf, uint16(i))
	}
	return s, parts
}

// Merge returns the reply to the whole request, given the reply to each part.
func (s Split) Merge(replies []Reply) []byte {
	if failure := Failure(s.cmd, s.cmd.Has(command.Write), replies); failure != nil {
		return failure
	}
	switch s.cmd.Name {
	case "mget":
		return s.interleave(replies)
	case "mset":
		return replies[0].Frame
	}
	return sum(Request{}, replies)
}

// interleave puts the values from the parts of an MGET into the order of the request's keys.
func (s Split) interleave(replies []Reply) []byte {
	values := make([][]byte, len(replies))
	for i, r := range replies {
		_, values[i], _ = bytes.Cut(r.Frame, crlf)
	}
	merged := resp.AppendArray(make([]byte, 0, totalSize(replies)), len(s.partOf))
	var parser resp.Replies
	for _, part := range s.partOf {
		n, err := parser.Next(values[part])
		if n == 0 || err != nil {
			return resp.AppendError(nil, "ERR a node of the cluster answered MGET with too few values")
		}
		merged, values[part] = append(merged, values[part][:n]...), values[part][n:]
	}
	return merged
}
