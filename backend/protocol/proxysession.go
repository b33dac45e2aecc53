package protocol

import (
	"strconv"
	"strings"
	"time"
)

const (
	// AliveInterval is how often a proxy sends HOLDFAST ALIVE.
	AliveInterval = 250 * time.Millisecond
	// SessionLimit is for how long a load-balanced proxy may be frozen or isolated. The manual's HAProxy disconnects the
	// clients after three failed checks, of which the last begins this long after the first.
	SessionLimit = 1200 * time.Millisecond

	sessionWord = "SESSION"
)

// ProxySession names a period in which a proxy tells its masters that it runs. A reload continues it.
type ProxySession struct {
	ID        string // random, so that no other proxy can renew the session
	Balanced  bool   // the clients may leave for another proxy, so their requests end with the session
	Continued bool   // a master has known the session before
}

// String returns the wire form.
func (s ProxySession) String() string {
	text := s.ID + ":"
	if s.Balanced {
		text += "b"
	}
	if s.Continued {
		text += "c"
	}
	return text
}

// Args returns the last arguments of a LINK: none if s is zero, or if the node lacks CapRelease050.
func (s ProxySession) Args(node HelloReply) []string {
	if s.ID == "" || !node.Can(CapRelease050) {
		return nil
	}
	return []string{sessionWord, s.String()}
}

// CutProxySession removes the result of ProxySession.Args from the end of args. It leaves a malformed one in place.
func CutProxySession(args [][]byte) ([][]byte, ProxySession) {
	if at := len(args) - 2; at >= 0 && string(args[at]) == sessionWord {
		if s, ok := parseProxySession(args[at+1]); ok {
			return args[:at], s
		}
	}
	return args, ProxySession{}
}

func parseProxySession(text []byte) (_ ProxySession, ok bool) {
	id, flags, found := strings.Cut(string(text), ":")
	return ProxySession{id, strings.Contains(flags, "b"), strings.Contains(flags, "c")}, found && isLinkID([]byte(id))
}

// AliveArgs returns a proxy's heartbeat. The reply is the node's clock in milliseconds, and until is the time on that
// clock up to which the requests of a balanced session may run. A heartbeat that is delayed thus prolongs nothing.
func AliveArgs(s ProxySession, until time.Duration) []string {
	return []string{"HOLDFAST", "ALIVE", s.String(), strconv.FormatInt(max(until.Milliseconds(), 0), 10)}
}

// ParseAliveArgs reads the whole result of AliveArgs.
func ParseAliveArgs(args [][]byte) (s ProxySession, until time.Duration, ok bool) {
	if len(args) != 4 {
		return s, 0, false
	}
	s, ok = parseProxySession(args[2])
	ms, err := strconv.ParseUint(string(args[3]), 10, 43) // more would overflow a Duration
	return s, time.Duration(ms) * time.Millisecond, ok && err == nil
}
