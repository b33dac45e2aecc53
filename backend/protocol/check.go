package protocol

import "strings"

// CheckMark is the empty request with which Holdfast's tools begin a connection that only checks on a component. Every
// server ignores it without a reply, so it needs no permission and no round trip. Only the requests that IsCheck accepts
// are then left out of the statistics, so that no client can hide its work behind the mark.
const CheckMark = "*0\r\n"

// MayCheck reports whether checks use the command with this full name, such as "config|get".
func MayCheck(name string) bool {
	switch name {
	case "auth", "hello", "ping", "info", "role", "quit", "replconf", "config|get", "slowlog|get", "acl|whoami", "acl|getuser", "acl|dryrun", "client|id", "setrange":
		return true
	}
	return strings.HasPrefix(name, "holdfast")
}

// IsCheck reports whether a request for the named command can be part of a check.
func IsCheck(name string, args [][]byte) bool {
	return MayCheck(name) && (name != "setrange" || len(args) == 4 && string(args[1]) == ProbeKey && len(args[3]) == 0)
}
