package repl

import "errors"

var errOlder = errors.New("the master is at feature level 1 (expiring hash fields), which the replica's release does not know: upgrade the replica, or lower the level")

// olderReplicas says what Holdfast replicas that do not know expiring hash fields may receive.
type olderReplicas struct {
	refused  bool
	safeFrom uint64 // the stream before this offset may have commands that they would skip
}

// older reports whether the replica is a Holdfast node that does not know expiring hash fields.
func (h *Hello) older() bool { return h.Native && !h.KnowsFieldExpiry }

// Older returns the address of a connected Holdfast replica that does not know expiring hash fields, or "".
func (m *Feeds) Older() (addr string) {
	for _, f := range m.all() {
		if f.hello.older() && f.ctx.Err() == nil {
			return f.name()
		}
	}
	return ""
}

// RefuseOlder sets whether Holdfast replicas that do not know expiring hash fields are refused. Those
// that are connected get nothing that is published after it returns.
func (m *Feeds) RefuseOlder(refuse bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if refuse == m.older.refused {
		return
	}
	m.older = olderReplicas{refused: refuse, safeFrom: m.cfg.Stream.Published()}
	for _, f := range m.feeds {
		if refuse && f.hello.older() {
			f.end(errOlder)
		}
	}
}

// admitOlder refuses an older replica, or changes its request to a full resync if it could not apply the
// part of the stream that it has missed.
func (f *feed) admitOlder(q *Request) error {
	if !f.hello.older() {
		return nil
	}
	f.m.mu.Lock()
	older := f.m.older
	f.m.mu.Unlock()
	if older.refused {
		_ = f.write([]byte("-ERR " + errOlder.Error() + "\r\n"))
		return errOlder
	}
	if q.Pos < older.safeFrom {
		q.ID = "?"
	}
	return nil
}
