package engine

import (
	"bytes"

	"holdfast/backend/resp"
)

// The functions of this file read encoded requests and replies without copying them.

// argumentsOf parses a request that is known to be valid. The arguments point into it.
func argumentsOf(request []byte) [][]byte {
	var parser resp.Requests
	args, _, _ := parser.Next(request)
	return args
}

func copyArgs(args [][]byte) []string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = string(arg)
	}
	return words
}

// eachRequest calls visit with the arguments and the bytes of each complete request in frames.
func eachRequest(parser *resp.Requests, frames []byte, visit func(args [][]byte, request []byte)) {
	for args, n, err := parser.Next(frames); n > 0 && err == nil; args, n, err = parser.Next(frames) {
		visit(args, frames[:n])
		frames = frames[n:]
	}
}

// cutLine splits b after its first line, and returns that line without the line ending.
func cutLine(b []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(b, []byte("\n"))
	return bytes.TrimSuffix(line, []byte("\r")), rest
}

// cutBulk returns the contents of the bulk string at the start of b, and the bytes after it. Both are
// nil if b does not begin with a complete bulk string.
func cutBulk(b []byte) (text, rest []byte) {
	size, rest := cutLine(b)
	if len(size) == 0 || size[0] != '$' {
		return nil, nil
	}
	n, okay := integer(size[1:])
	if !okay || n < 0 || int(n)+2 > len(rest) {
		return nil, nil
	}
	return rest[:n], rest[n+2:]
}

// firstBulks returns the first two elements of an aggregate if they are bulk strings.
func firstBulks(frame []byte) (first, second []byte) {
	_, rest := cutLine(frame)
	first, rest = cutBulk(rest)
	second, _ = cutBulk(rest)
	return first, second
}
