package repl

import (
	"context"
	"sync"

	"holdfast/backend/resp"
)

// maxReport is the size of the largest Report that a replica sends. It holds about 100,000 users.
const maxReport = 16 << 20

// Files lets a replica in a group tell its master which users its files define.
type Files interface {
	// Connected is called after each handshake, before the master sends any data.
	Connected(Master)
	// Report returns what the master must know.
	Report() *Report
}

// KnowsFiles reports whether the master takes REPLCONF FILES.
func (m Master) KnowsFiles() bool { return m.SavesFrom > 0 }

// Report is a text that a replica sends on each connection and after each change. It is safe for concurrent use.
type Report struct {
	mu      sync.Mutex
	text    string
	changed chan struct{} // is closed by the next Set
}

// Set replaces the text. It must be called once before a link starts.
func (r *Report) Set(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changed != nil {
		close(r.changed)
	}
	r.text, r.changed = text, make(chan struct{})
}

// send sends the text as an option of REPLCONF until ctx ends. Errors are left to the next read.
func (r *Report) send(ctx context.Context, u *upstream, option string) {
	for ctx.Err() == nil {
		r.mu.Lock()
		text, changed := r.text, r.changed
		r.mu.Unlock()
		if len(text) <= maxReport {
			_ = u.write(resp.AppendCommand(nil, "REPLCONF", option, text))
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
