package engine

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/reload"
)

// tracking is a client's CLIENT TRACKING state, which the proxy restores on each new connection. Outside a cluster, the
// client is told to flush its cache once tracking is restored, and also after hold-timeout without a connection.
type tracking struct {
	request     []byte       // a CLIENT TRACKING ON with the current options and prefixes; nil if tracking is off
	redirect    *redirection // the REDIRECT target of invalidations; nil if the client receives them itself
	tracksAll   bool         // BCAST was enabled without a prefix, so it covers all keys even if prefixes were added
	caching     bool         // CLIENT CACHING applies to the next command
	cachingSent bool         // CLIENT CACHING was sent, possibly not yet confirmed
	flushOwed   bool         // the client has yet to be told to flush its cache, because it speaks RESP2
	outage      *netio.Timer // fires after hold-timeout; not nil from the loss of the connection until tracking is restored
}

// isOn reports whether the client tracks keys. t may be nil.
func (t *tracking) isOn() bool { return t != nil && t.request != nil }

func (t *tracking) mode() trackingMode { return parseTrackingMode(t.request) }

// set records a CLIENT TRACKING that a node has accepted. As in Redis, options replace earlier ones and prefixes add up.
func (t *tracking) set(on bool, request []byte, to *redirection) {
	if !on {
		t.request, t.redirect, t.tracksAll, t.caching = nil, nil, false, false
		return
	}
	m := parseTrackingMode(request)
	t.tracksAll = t.tracksAll || m.has("BCAST") && len(m.prefixes) == 0
	m.prefixes = slices.Compact(slices.Sorted(slices.Values(append(m.prefixes, t.mode().prefixes...))))
	t.request, t.redirect = m.request(), to
}

// requests returns the CLIENT TRACKING requests that restore the tracking mode on a new
// connection. BCAST for all keys (the empty prefix) needs a separate request, because a node rejects a
// request with overlapping prefixes.
func (t *tracking) requests() [][]byte {
	if !t.isOn() {
		return nil
	}
	if m := t.mode(); t.tracksAll && len(m.prefixes) > 0 {
		return [][]byte{t.request, trackingMode{options: m.options}.request()}
	}
	return [][]byte{t.request}
}

// cachingRequest returns the CLIENT CACHING that applies to the next command, or nil.
func (t *tracking) cachingRequest() []byte {
	switch m := t.mode(); {
	case t.caching && m.has("OPTIN"):
		return resp.AppendCommand(nil, "CLIENT", "CACHING", "YES")
	case t.caching && m.has("OPTOUT"):
		return resp.AppendCommand(nil, "CLIENT", "CACHING", "NO")
	}
	return nil
}

// skipsNext reports whether CLIENT CACHING NO keeps the next command from being tracked. t may be nil.
func (t *tracking) skipsNext() bool { return t != nil && t.caching && t.mode().has("OPTOUT") }

// noteCaching updates t.caching after cmd has been answered: a successful CLIENT CACHING sets it, and
// the next command other than CLIENT clears it.
func (t *tracking) noteCaching(cmd *command.Command, reply []byte) {
	t.caching = t.caching && keepsCaching(cmd) || cmd == cachingCommand && reply[0] == '+'
}

// observe returns a hook that puts the REDIRECT target into the reply to CLIENT GETREDIR or CLIENT
// TRACKINGINFO. For CLIENT CACHING it records that the command was sent, and marks it as a
// prerequisite. It returns nil if t is nil.
func (t *tracking) observe(cmd *command.Command) *extra {
	switch {
	case t == nil:
		return nil
	case cmd == cachingCommand:
		t.cachingSent = true
		return &extra{prerequisite: true}
	}
	return &extra{onReply: func(frame []byte) ([]byte, bool) {
		if t.redirect == nil {
			return nil, false
		}
		return t.redirect.describe(frame)
	}}
}

// setCaching executes CLIENT CACHING and returns its reply.
func (t *tracking) setCaching(choice []byte) []byte {
	needs := map[string]string{"YES": "OPTIN", "NO": "OPTOUT"}[string(bytes.ToUpper(choice))]
	switch {
	case needs == "":
		return errSyntax
	case !t.mode().has(needs):
		return appendError("ERR CLIENT CACHING " + upper(string(choice)) + " is only valid when tracking is enabled in " + needs + " mode.")
	}
	t.caching = true
	return ok
}

// cancelCaching reports whether a node still applies CLIENT CACHING to its next command, although cmd has used it up.
func (t *tracking) cancelCaching(cmd *command.Command) bool {
	cancel := t.cachingSent && !keepsCaching(cmd)
	t.cachingSent = t.cachingSent && !cancel
	return cancel
}

// lose records that the node has forgotten the tracked keys. flush runs if they stay untracked for hold-timeout.
func (t *tracking) lose(l *loop, flush func()) {
	t.outage.Stop()
	t.outage = l.io.After(l.engine.cfg.HoldTimeout, flush)
}

// stopWaiting undoes lose, and reports whether there was anything to undo.
func (t *tracking) stopWaiting() (wasLost bool) {
	t.outage.Stop()
	wasLost, t.outage = t.outage != nil, nil
	return wasLost
}

// flush reports whether a client with the given protocol can be told now to flush its cache. Otherwise that is owed.
func (t *tracking) flush(proto int) bool {
	t.flushOwed = t.isOn() && t.redirect == nil && proto == 2
	return t.isOn() && !t.flushOwed
}

// save returns the state for the next process, except for the REDIRECT target, which a reload.Member names.
func (t *tracking) save() *reload.Subscriptions {
	return &reload.Subscriptions{Tracking: t.request, TracksAll: t.tracksAll, Caching: t.caching, FlushOwed: t.flushOwed}
}

// adopt takes over what save has returned.
func (t *tracking) adopt(s *reload.Subscriptions) {
	*t = tracking{request: s.Tracking, tracksAll: s.TracksAll, caching: s.Caching, cachingSent: s.Caching, flushOwed: s.FlushOwed}
}

// adoptRedirect completes adopt once the target has arrived.
func (t *tracking) adoptRedirect(to *redirection) { t.redirect = to }

// trackingMode is a parsed CLIENT TRACKING ON that a node has accepted.
type trackingMode struct {
	options  []string // the arguments other than PREFIX, such as BCAST, in upper case
	prefixes []string
}

// parseTrackingMode parses an encoded CLIENT TRACKING ON request. It returns the zero trackingMode if
// request is nil.
func parseTrackingMode(request []byte) (m trackingMode) {
	v, _ := resp.Parse(request)
	words := v.Strings()
	for i := 3; i < len(words); i++ {
		if strings.EqualFold(words[i], "prefix") && i+1 < len(words) {
			i++
			m.prefixes = append(m.prefixes, words[i])
		} else {
			m.options = append(m.options, upper(words[i]))
		}
	}
	return m
}

func (m trackingMode) has(option string) bool { return slices.Contains(m.options, option) }

func (m trackingMode) request() []byte {
	words := append([]string{"CLIENT", "TRACKING", "ON"}, m.options...)
	for _, p := range m.prefixes {
		words = append(words, "PREFIX", p)
	}
	return resp.AppendCommand(nil, words...)
}

// keepsCaching reports whether CLIENT CACHING still applies after a command, as it does after any
// subcommand of CLIENT.
func keepsCaching(cmd *command.Command) bool {
	return cmd != nil && cmd.Parent == cachingCommand.Parent
}

// flags returns the flags that CLIENT TRACKINGINFO shows for the mode.
func (m trackingMode) flags(caching bool) []string {
	flags := []string{"on"}
	for _, option := range []string{"bcast", "optin", "optout", "noloop"} {
		if !m.has(upper(option)) {
			continue
		}
		if flags = append(flags, option); caching && option == "optin" {
			flags = append(flags, "caching-yes")
		} else if caching && option == "optout" {
			flags = append(flags, "caching-no")
		}
	}
	return flags
}
