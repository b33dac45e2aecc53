package repl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"holdfast/backend/internal/store/types"
)

var errNoReceiver = errors.New("no replica is left to receive the snapshot")

// transfer sends one snapshot to all replicas that requested a full resync before the snapshot began.
// It is the io.Writer to which Source.Snapshot writes.
type transfer struct {
	m     *Feeds
	part  Part
	form  types.Dialect
	feeds []*feed // connections of the receiving replicas; guarded by m.mu until the transfer begins
	cut   Cut
	mark  string   // random string that ends the snapshot, for replicas that sent "capa eof"
	spool *os.File // temporary copy of the snapshot for replicas without "capa eof", or nil
	began bool     // the lines that precede the snapshot (+FULLRESYNC, $EOF) have been sent
	alive time.Time
}

// fullResync adds the replica to the next snapshot transfer. It keeps the connection alive until the
// transfer begins, and returns when the whole snapshot has been sent.
func (f *feed) fullResync() error {
	f.m.join(f)
	tick := time.NewTicker(keepalivePeriod)
	defer tick.Stop()
	for {
		select {
		case err := <-f.sent:
			return err
		case <-tick.C:
			f.keepalive()
		case <-f.ctx.Done():
			if f.retire() {
				return context.Cause(f.ctx)
			}
			return <-f.sent
		}
	}
}

// keepalive sends a newline to a replica that is waiting for a snapshot. It does nothing once the
// snapshot transfer has taken over the connection.
func (f *feed) keepalive() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.taken {
		return
	}
	_ = f.conn.SetWriteDeadline(time.Now().Add(keepalivePeriod))
	if _, err := f.conn.Write([]byte("\n")); err != nil {
		f.end(err)
	}
}

// take reserves the replica's connection for a snapshot transfer. It returns false if the replica is
// no longer waiting for the snapshot.
func (f *feed) take() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.taken = !f.ended
	return f.taken
}

// retire marks the replica as no longer waiting for a snapshot. It returns false if that is too late,
// because a transfer has already taken over the connection.
func (f *feed) retire() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = !f.taken
	return f.ended
}

// join adds replica f to a pending snapshot transfer that covers the part of the data that f
// requested. If no such transfer is pending, join starts one.
func (m *Feeds) join(f *feed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.IndexFunc(m.pending, func(t *transfer) bool { return t.part == f.hello.Part && t.form == f.hello.dialect() })
	if i < 0 {
		i = len(m.pending)
		t := &transfer{m: m, part: f.hello.Part, form: f.hello.dialect(), mark: NewID()}
		m.pending = append(m.pending, t)
		m.group.Go(t.run)
	}
	m.pending[i].feeds = append(m.pending[i].feeds, f)
}

// run waits for more replicas to join and for any other snapshot transfer to finish. Then it sends the
// snapshot.
func (t *transfer) run() {
	if t.form == types.UnknownDialect && t.m.refused.Swap(false) {
		wait(t.m.ctx, refusalPause)
	}
	t.gather()
	t.m.snapshotTurn <- struct{}{}
	defer func() { <-t.m.snapshotTurn }()
	t.m.mu.Lock()
	t.m.pending = slices.DeleteFunc(t.m.pending, func(other *transfer) bool { return other == t })
	t.m.mu.Unlock()
	t.claim()
	if len(t.feeds) == 0 {
		return
	}
	err := t.send()
	if err != nil && t.form == types.UnknownDialect {
		t.m.refused.Store(true)
	}
	if t.spool != nil {
		t.spool.Close()
	}
	for _, f := range t.feeds {
		f.sent <- err
	}
}

// gather waits for more replicas to share the snapshot, until the configured delay has passed or the
// configured number of replicas has joined.
func (t *transfer) gather() {
	const look = 20 * time.Millisecond
	for began := time.Now(); t.m.ctx.Err() == nil; wait(t.m.ctx, look) {
		limit, enough := t.m.cfg.SyncDelay()
		t.m.mu.Lock()
		here := len(t.feeds)
		t.m.mu.Unlock()
		if time.Since(began) >= limit || enough > 0 && here >= enough {
			return
		}
	}
}

// claim takes over the connections of the replicas that are still waiting for the snapshot, and
// removes the other replicas from t.feeds.
func (t *transfer) claim() {
	var live []*feed
	for _, f := range t.feeds {
		if f.take() {
			f.setState(FeedSnapshot)
			live = append(live, f)
		}
	}
	t.feeds = live
}

func (t *transfer) send() error {
	if err := t.openSpool(); err != nil {
		return err
	}
	if err := t.m.cfg.Source.Snapshot(t.m.ctx, t.part, t.form, t.begin, t); err != nil {
		return fmt.Errorf("snapshot for full resynchronization: %w", err)
	}
	t.each(func(f *feed) error {
		if f.hello.EOF {
			return f.write([]byte(t.mark))
		}
		return t.sendSpool(f)
	})
	t.m.cfg.Log.Info(fmt.Sprintf("Diskless rdb transfer, done reading from pipe, %d replicas still up.", len(t.feeds)))
	return nil
}

// begin records the position in the replication stream at which the snapshot is taken, and gives each
// replica a stream reader that starts there. Source.Snapshot calls begin with the engine lock held.
func (t *transfer) begin() Cut {
	t.cut = t.m.cfg.Stream.Cut()
	for _, f := range t.feeds {
		f.reader.Store(t.m.cfg.Stream.log.newReader(t.cut.Offset, f.member, f.end))
	}
	return t.cut
}

// Write sends a piece of the snapshot to every receiver, and waits for each up to repl-timeout. It
// fails when no receiver is left.
func (t *transfer) Write(p []byte) (int, error) {
	if !t.began {
		t.began = true
		t.each(t.header)
	}
	if t.spool != nil {
		if _, err := t.spool.Write(p); err != nil {
			return 0, err
		}
	}
	beat := time.Since(t.alive) > keepalivePeriod
	if beat {
		t.alive = time.Now()
	}
	t.each(func(f *feed) error {
		switch {
		case f.hello.EOF:
			return f.write(p)
		case beat:
			return f.write([]byte("\n"))
		}
		return nil
	})
	if len(t.feeds) == 0 {
		t.m.cfg.Log.Warn("Diskless rdb transfer, last replica dropped, killing fork child.")
		return 0, errNoReceiver
	}
	return len(p), nil
}

func (t *transfer) header(f *feed) error {
	var h string
	if !f.hello.Old {
		h = fmt.Sprintf("+FULLRESYNC %s %d\r\n", t.cut.ID, t.cut.Offset)
	}
	if f.hello.EOF {
		h += "$EOF:" + t.mark + "\r\n"
	}
	if h == "" {
		return nil
	}
	return f.write([]byte(h))
}

// each calls do for every replica that is receiving the snapshot. If do fails, that replica is removed
// from the transfer.
func (t *transfer) each(do func(*feed) error) {
	live := t.feeds[:0]
	for _, f := range t.feeds {
		err := context.Cause(f.ctx)
		if err == nil {
			err = do(f)
		}
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				f.timedOut()
			}
			f.sent <- err
			continue
		}
		live = append(live, f)
	}
	t.feeds = live
}

// wait sleeps for d or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
