package route

import (
	"bytes"
	"slices"

	"holdfast/backend/command"
)

// NewerReadTest returns a function that reports whether a request for cmd is a read that Redis 7.2 and
// earlier releases of Holdfast reject. It returns nil if cmd has no such form. The function may mistake
// a key or pattern for an option, which only keeps the read away from older replicas.
func NewerReadTest(cmd *command.Command) func(args [][]byte) bool {
	switch cmd.Full {
	case "digest", "httl", "hpttl", "hexpiretime", "hpexpiretime":
		return func([][]byte) bool { return true }
	case "bitcount":
		return func(args [][]byte) bool { return len(args) == 3 } // a start without an end
	case "hscan":
		return hasWord("novalues")
	case "zscan":
		return hasWord("noscores")
	case "xread":
		return hasWord("+")
	}
	return nil
}

func hasWord(word string) func(args [][]byte) bool {
	want := []byte(word)
	matches := func(arg []byte) bool { return bytes.EqualFold(arg, want) }
	return func(args [][]byte) bool { return slices.ContainsFunc(args, matches) }
}
