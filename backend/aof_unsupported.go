package backend

import (
	"fmt"
	"strings"

	"holdfast/backend/internal/rdb"
)

// lacksFeature reports whether err, the reply to a replayed command, means that the command uses an option
// or a payload that this node does not support. A server logs only commands that it has accepted, so such
// a reply cannot be the mistake of a client.
func lacksFeature(err error) bool {
	for _, reply := range []string{"ERR syntax error", rdb.ErrDumpVersion.Error(), rdb.ErrDumpData.Error()} {
		if err != nil && strings.HasPrefix(err.Error(), reply) {
			return true
		}
	}
	return false
}

// unsupportedAdvice returns the end of the error message for an unsupported command in the append-only
// file. It names the first argument, which is usually the key.
func unsupportedAdvice(args [][]byte) string {
	const advice = ". At the server that wrote the file, delete or convert the keys of types that Holdfast lacks, and run BGREWRITEAOF; " +
		"or set propagation-error-behavior ignore to lose such writes"
	if len(args) < 2 {
		return advice
	}
	return fmt.Sprintf(" (first argument %.128q)%s", args[1], advice)
}
