package engine

import (
	"bytes"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/netio/portcheck"
	"holdfast/backend/protocol"
)

// beginsCheck reports whether a client's first input shows it to be one of Holdfast's own checks, or the QUIT of a
// load balancer (quitReply).
func beginsCheck(in []byte) bool {
	return bytes.HasPrefix(in, []byte(protocol.CheckMark)) || portcheck.IsQuestion(in) ||
		string(in) == "QUIT\r\n" || string(in) == "*1\r\n$4\r\nQUIT\r\n"
}

// continuesCheck reports whether a check may send this request. Any other makes its client an application.
func continuesCheck(args [][]byte) bool {
	if cmd := command.Find(args); cmd != nil {
		return protocol.IsCheck(cmd.Full, args)
	}
	return protocol.MayCheck(strings.ToLower(string(args[0]))) // such as HOLDFAST.TOP
}
