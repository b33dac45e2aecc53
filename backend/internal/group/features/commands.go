package features

import (
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/rdb"
)

// NewerForm returns a function that reports whether a replicated call of c is unknown to earlier
// releases, or nil if they know all its calls. Apart from field expiry, only Redis and Valkey masters
// send such calls, and a node passes them on to its own replicas unchanged.
func NewerForm(c *command.Command) func(args [][]byte) bool {
	switch c.Full {
	case "set":
		return func(args [][]byte) bool {
			return slices.ContainsFunc(args[3:], func(a []byte) bool { return oneOf(a, "ifeq", "ifne", "ifdeq", "ifdne") })
		}
	case "bitop":
		return func(args [][]byte) bool { return !oneOf(args[1], "and", "or", "xor", "not") }
	case "restore", "restore-asking":
		return func(args [][]byte) bool { return rdb.IsNewerPayload(args[3]) }
	case "function|restore":
		return func(args [][]byte) bool { return rdb.IsNewerPayload(args[2]) }
	case "xadd", "xtrim":
		return hasNewerStreamOption
	case "hsetex", "hgetex", "hgetdel", "hpersist", "hexpire", "hpexpire", "hexpireat", "hpexpireat",
		"msetex", "delex", "delifeq", "increx", "xdelex", "xackdel", "xnack", "xcfgset", "xidmprecord":
		return func([][]byte) bool { return true }
	}
	return nil
}

// hasNewerStreamOption skips the options that Redis 7.2 has, and looks at the next argument. It must
// not continue to the fields of an entry, which can have any name.
func hasNewerStreamOption(args [][]byte) bool {
	for i := 2; i < len(args); i++ {
		switch {
		case oneOf(args[i], "maxlen", "minid", "limit"):
			if i++; i < len(args) && oneOf(args[i], "=", "~") {
				i++
			}
		case !oneOf(args[i], "nomkstream"):
			return oneOf(args[i], "keepref", "delref", "acked", "idmp", "idmpauto")
		}
	}
	return false
}

func oneOf(arg []byte, words ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return len(w) == len(arg) && strings.EqualFold(w, string(arg)) })
}
