package backup

import (
	"context"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
)

// The pause after a failure doubles from firstRetry up to one of the other two.
const (
	firstRetry = 100 * time.Millisecond
	quickRetry = 2 * time.Second
	slowRetry  = time.Minute // for work that is as large as the data
)

// cancelWait is how long a canceled request may take to end.
const cancelWait = time.Second

// retry calls try until it succeeds, and keeps its last error in *report. It gives up when the term ends, since the
// next master continues the backup, or when wanted returns false. wanted may be nil, and runs under the engine lock.
func (t *term) retry(report *error, longest time.Duration, try func() error, wanted func() bool) (succeeded bool) {
	for pause := firstRetry; ; pause = min(2*pause, longest) {
		err, again := try(), false
		if err != nil && t.ctx.Err() != nil {
			return false
		}
		t.locked(func() {
			t.report(report, err)
			t.checkChain()
			again = !t.ended && (wanted == nil || wanted())
		})
		if err == nil || !again || engine.Sleep(t.ctx, pause) != nil {
			return err == nil
		}
	}
}

// report stores the result of an attempt, and logs when the backup begins to fail or recovers.
func (t *term) report(last *error, err error) {
	failed := t.err() != nil
	if *last = err; err != nil {
		t.stats.Failures++
	}
	switch {
	case t.ended:
	case !failed && err != nil:
		t.Log.Error("The backup fails, and is retried; clients are not affected", "url", t.stats.URL, "err", err)
	case failed && t.err() == nil:
		t.Log.Warn("The backup works again", "url", t.stats.URL)
	}
}

// request calls the store, which has its own timeouts. It returns soon after ctx has ended even if the call
// does not, as on a file system whose server is gone. That call is left behind, so that the node can stop.
func request(ctx context.Context, call func() error) error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	select {
	case <-result: // a working store is not written after the node has stopped
	case <-time.After(cancelWait):
	}
	return ctx.Err()
}

func (t *term) request(call func() error) error { return request(t.ctx, call) }

func (t *term) list() (*archive.Catalog, error) { return t.listGroup(t.dir.Group) }

func (t *term) listGroup(group string) (*archive.Catalog, error) {
	var catalog *archive.Catalog
	err := t.request(func() (err error) {
		catalog, err = archive.Load(t.ctx, t.store, group)
		return err
	})
	if err != nil {
		return nil, err
	}
	return catalog, nil
}

// stat returns why an object cannot be read, or nil.
func (t *term) stat(name string) error {
	return t.request(func() error { return t.store.Stat(t.ctx, name) })
}

// put stores an object. Repeating it does no harm, because a name always has the same content.
func (t *term) put(name string, body *spool) error {
	if err := t.request(func() error { return t.store.Put(t.ctx, name, body, body.size) }); err != nil {
		return err
	}
	t.locked(func() {
		t.stats.Bytes += body.size
		t.stats.LastUpload = time.Now()
	})
	return nil
}
