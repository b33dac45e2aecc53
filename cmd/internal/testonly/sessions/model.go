package sessions

import "slices"

// model is the expected state of the subject, the session's main connection, after all requests
// generated so far have run.
type model struct {
	resp3 bool
	db    int
	user  string // the authenticated ACL user; empty for the default user
	named bool

	inMulti   bool
	watching  bool
	watchedAt int // index of the step that sent WATCH

	waiting *wait // the blocking command in progress

	subscriptions [len(subscriptionKinds)][]string

	tracking   string // the CLIENT TRACKING mode; empty if tracking is off
	noLoop     bool
	redirected bool
	prefixes   []string
	caching    bool // CLIENT CACHING was the last request
	cached     []cachedKey
}

func (m *model) blocked() bool { return m.waiting != nil }

func (m *model) subscribed() bool {
	return slices.ContainsFunc(m.subscriptions[:], func(names []string) bool { return len(names) > 0 })
}

// restricted reports whether the connection is subscribed and uses RESP2, in which case Redis accepts
// only a few commands from it.
func (m *model) restricted() bool { return !m.resp3 && m.subscribed() }

// betweenCommands reports whether the next request is neither inside MULTI nor preceded by CLIENT
// CACHING.
func (m *model) betweenCommands() bool { return !m.inMulti && !m.caching }

// accepts reports whether the connection may send an arbitrary command, although the command may have
// to wait behind a blocking one.
func (m *model) accepts() bool { return m.betweenCommands() && !m.restricted() }

// responsive reports whether a PING on the connection would be answered at once and leave its state
// unchanged.
func (m *model) responsive() bool { return m.betweenCommands() && !m.blocked() }

// free reports whether the connection may send an arbitrary command, and the server would run it at
// once.
func (m *model) free() bool { return m.accepts() && !m.blocked() }

func (m *model) tracksReads() bool { return m.tracking != "" && m.tracking != "BCAST" }

func (m *model) hearsKeyspace() bool {
	return slices.Contains(m.subscriptions[patterns], keyspacePattern)
}

// features returns the names of the Redis features that the connection is using, for the coverage
// report.
func (m *model) features() (names []string) {
	for name, has := range map[string]bool{
		"RESP2":                  !m.resp3,
		"RESP3":                  m.resp3,
		"database":               m.db != 0,
		"user":                   m.user != "",
		"name":                   m.named,
		"MULTI":                  m.inMulti,
		"WATCH":                  m.watching,
		"SUBSCRIBE":              len(m.subscriptions[channels]) > 0,
		"PSUBSCRIBE":             len(m.subscriptions[patterns]) > 0,
		"SSUBSCRIBE":             len(m.subscriptions[shardChannels]) > 0,
		"keyspace events":        m.hearsKeyspace(),
		"tracking " + m.tracking: m.tracking != "",
		"tracking NOLOOP":        m.noLoop,
		"tracking REDIRECT":      m.redirected,
		"tracking, two prefixes": len(m.prefixes) > 1,
		"tracking, CACHING":      m.caching,
		"blocked, with a queue":  m.blocked() && m.waiting.queue,
	} {
		if has {
			names = append(names, name)
		}
	}
	if m.blocked() {
		names = append(names, m.waiting.feature)
	}
	return names
}
