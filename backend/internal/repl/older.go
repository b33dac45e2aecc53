package repl

import (
	"fmt"
	"slices"

	"holdfast/backend/protocol"
)

// olderReplicas says what Holdfast replicas that do not know a feature level may receive.
type olderReplicas struct {
	required protocol.FeatureLevel // replicas that do not know it are refused
	highest  protocol.FeatureLevel // the highest level that was ever required
	safeFrom uint64                // the stream before this offset may have commands of that level
}

// refusal returns the error for a replica that does not know the required level.
func (o olderReplicas) refusal() error {
	remedy := "upgrade the replica, or lower the level"
	if o.required > protocol.FieldExpiryLevel {
		remedy = "upgrade the replica to " + o.required.Capability() + " or later"
	}
	return fmt.Errorf("the master is at feature level %d, which the replica's release does not know: %s", o.required, remedy)
}

// lacks reports whether the replica is a Holdfast node that does not know the level. Level 3 adds nothing that a standby
// must understand, so the two sites can raise it one after the other.
func (h *Hello) lacks(level protocol.FeatureLevel) bool {
	if h.Standby != "" {
		level = min(level, protocol.Release030Level)
	}
	return h.Native && h.KnownLevel < level
}

// Older returns the address of a connected Holdfast replica that does not know expiring hash fields, or "".
func (m *Feeds) Older() (addr string) {
	for _, f := range m.all() {
		if f.hello.lacks(protocol.FieldExpiryLevel) && f.ctx.Err() == nil {
			return f.name()
		}
	}
	return ""
}

// RequireLevel refuses the Holdfast replicas that do not know the level. Those that are connected get
// nothing that is published after it returns.
func (m *Feeds) RequireLevel(level protocol.FeatureLevel) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if level == m.older.required {
		return
	}
	m.older = olderReplicas{required: level, highest: max(level, m.older.highest), safeFrom: m.cfg.Stream.Published()}
	for _, f := range slices.Concat(m.feeds, m.standbys) {
		if f.hello.lacks(level) {
			f.end(m.older.refusal())
		}
	}
}

// admitOlder refuses an older replica, or changes its request to a full resync if it could not apply the
// part of the stream that it has missed.
func (f *feed) admitOlder(q *Request) error {
	f.m.mu.Lock()
	older := f.m.older
	f.m.mu.Unlock()
	if f.hello.lacks(older.required) {
		_ = f.write([]byte("-ERR " + older.refusal().Error() + "\r\n"))
		return older.refusal()
	}
	if f.hello.lacks(older.highest) && q.Pos < older.safeFrom {
		q.ID = "?"
	}
	return nil
}
