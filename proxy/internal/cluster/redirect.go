package cluster

import (
	"bytes"
	"strconv"
)

// RedirectKind says where a request that a node has refused should go next.
type RedirectKind uint8

// Kinds of redirects.
const (
	Retry RedirectKind = iota // to the slot's owner, after a pause
	Moved                     // to another node, which owns the slot
	Ask                       // to another node, which is importing the slot, preceded by ASKING
)

// Redirect is a node's notice that it has not executed a request, and that another attempt may succeed.
type Redirect struct {
	Kind RedirectKind
	Slot int    // only for Moved and Ask
	Addr string // only for Moved and Ask: the other node, as the cluster announces it
}

// ParseRedirect returns the redirect in a reply, and false for any other reply. It also recognizes the
// reply to an EXEC that was aborted because of a redirect.
func ParseRedirect(reply []byte) (Redirect, bool) {
	text, isError := bytes.CutPrefix(reply, []byte("-"))
	if !isError {
		return Redirect{}, false
	}
	text = bytes.TrimPrefix(text, []byte("EXECABORT Transaction discarded because of: "))
	code, rest, _ := bytes.Cut(bytes.TrimSuffix(text, []byte("\r\n")), []byte(" "))
	switch string(code) {
	case "MOVED":
		return parseTarget(Moved, rest)
	case "ASK":
		return parseTarget(Ask, rest)
	case "TRYAGAIN", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "READONLY":
		// An error that names a script was raised by a command in it, so the script has run in part.
		return Redirect{Kind: Retry}, !bytes.Contains(rest, []byte(" script: "))
	}
	return Redirect{}, false
}

// parseTarget parses the slot and address that follow MOVED or ASK.
func parseTarget(kind RedirectKind, text []byte) (Redirect, bool) {
	number, addr, _ := bytes.Cut(text, []byte(" "))
	slot, err := strconv.Atoi(string(number))
	if err != nil || slot < 0 || slot >= Slots || !bytes.ContainsRune(addr, ':') || bytes.ContainsRune(addr, ' ') {
		return Redirect{}, false
	}
	return Redirect{kind, slot, string(addr)}, true
}
