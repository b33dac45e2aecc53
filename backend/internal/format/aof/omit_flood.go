package aof

import "holdfast/backend/internal/repl"

// The parts of the unit that a master writes for one PUBLISH from a proxy: MULTI, the message, a mark and EXEC.
const (
	multiAndMessage = "*1\r\n$5\r\nMULTI\r\n*3\r\n"
	pingWithPayload = "*2\r\n$4\r\nPING\r\n"
	execCommand     = "*1\r\n$4\r\nEXEC\r\n"
)

// floodSize returns the size of the complete units of that form at the beginning of b. A flood of messages has
// little else, and reading it with a cursor would cost more than writing it to the disk.
func floodSize(b []byte) (size int) {
	for {
		name, rest := cutBulk(cutText(b[size:], multiAndMessage))
		if !repl.IsMessage(name) {
			return size
		}
		_, rest = cutBulk(rest)
		_, rest = cutBulk(rest)
		payload, rest := cutBulk(cutText(rest, pingWithPayload))
		if rest = cutText(rest, execCommand); rest == nil || !repl.IsMark(payload) {
			return size
		}
		size = len(b) - len(rest)
	}
}

// cutText returns what follows text at the beginning of b, or nil if b begins otherwise.
func cutText(b []byte, text string) []byte {
	if len(b) < len(text) || string(b[:len(text)]) != text {
		return nil
	}
	return b[len(text):]
}

// cutBulk returns the contents of the bulk string at the beginning of b, and what follows it. Both are nil if it is
// incomplete.
func cutBulk(b []byte) (text, rest []byte) {
	size, i := 0, len("$")
	for ; i < len(b) && b[i] != '\r'; i++ {
		size = size*10 + int(b[i]-'0')
	}
	from := i + len("\r\n")
	if end := from + size + len("\r\n"); end <= len(b) {
		return b[from : from+size], b[end:]
	}
	return nil, nil
}
