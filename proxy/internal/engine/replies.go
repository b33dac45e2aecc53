package engine

import (
	"bytes"
	"crypto/subtle"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/multi"
)

// Replies that the proxy generates itself.
var (
	ok          = []byte("+OK\r\n")
	pong        = []byte("+PONG\r\n")
	queuedReply = []byte(multi.Queued)

	errNoAuth    = appendError(noAuth)
	errSyntax    = appendError("ERR syntax error")
	errAborted   = []byte(multi.Aborted)
	errProtected = appendError("DENIED The proxy runs in protected mode because protected-mode is enabled and no password is set: it takes connections from the loopback interface only. Set requirepass, or protected-mode no.")
	errMaxOpen   = appendError("ERR max number of clients reached")
)

const noAuth = "NOAUTH Authentication required."

func appendError(text string) []byte { return resp.AppendError(nil, text) }

func wrongArity(cmd *command.Command) []byte {
	return appendError("ERR wrong number of arguments for '" + cmd.Full + "' command")
}

// notThroughProxy refuses a command that a proxy cannot pass on.
func notThroughProxy(cmd *command.Command) []byte {
	return appendError("ERR " + upper(strings.ReplaceAll(cmd.Full, "|", " ")) + " is " + protocol.PhraseNotByProxy)
}

// is reports whether an argument equals word, ignoring case.
func is(b []byte, word string) bool {
	return len(b) == len(word) && bytes.EqualFold(b, []byte(word))
}

// sameSecret compares two passwords. The time that it takes gives away only their length.
func sameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// integer parses an integer as strictly as Redis does: no leading zeros or plus sign.
func integer(b []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(b)
}

func itoa(n int) string { return strconv.Itoa(n) }

func upper(s string) string { return strings.ToUpper(s) }
