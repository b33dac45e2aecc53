package snapshot

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"time"

	"holdfast/backend/internal/pacing"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
)

const (
	// stepSize is the number of bytes after which a step checks whether its turn is over.
	stepSize = 8 << 10
	// share is the percentage of the time that a snapshot earns beside long commands (see package pacing). It is
	// pacing.MaxShare while keys or elements are added faster than the snapshot passes them.
	share = 25
	// restFactor is the longest pause between two steps of a snapshot, as a multiple of the step. Beside short
	// commands, a snapshot thus runs at least 1/25 of the time, which bounds its duration. While a replica waits
	// for a snapshot, restFactorReplica applies instead, and the snapshot runs at least 1/9 of the time.
	restFactor        = 24
	restFactorReplica = 8
	// busyLoop is the fraction of time for which a saturated event loop holds the engine lock to run
	// commands. The loop spends the rest on network I/O.
	busyLoop = 0.3
	// maxWhole is the length in bytes of the longest string that is encoded in one step. A longer
	// string is encoded in parts, and is therefore written uncompressed.
	maxWhole = 4 << 20
	// tidyStep is how many elements are cleaned up at a time, after an aborted snapshot or after
	// encoding a large key.
	tidyStep = 1000
)

// walk is one snapshot in progress.
type walk struct {
	owner  *Snapshotter
	engine Engine
	data   *store.Store
	walk   *store.Walk
	pacer  *pacing.Pacer
	paused time.Time     // end of the last step
	held   time.Duration // how long the last step held the engine lock beyond the time that it had earned
	wrote  time.Duration // how long it took to write the output of the last step
	busy   float64       // fraction of the pause before the last step during which commands held the lock
	spent  int64         // total ns for which commands had held the engine lock, as of the last step
	parts  []part        // encoded pieces of the snapshot that the last step made ready for writing
	midKey bool          // the last step ended within a large key
	behind bool          // the last step ended behind the new keys or elements

	// The engine lock guards the fields below.
	enc    Encoder
	out    output
	large  slicer
	inStep bool // walk.step is running; otherwise keys are encoded only because a command is changing them
	base   bool // the snapshot becomes the base of an append-only file
}

// begin starts the iteration over the store, after cleaning up any aborted earlier iteration. If begin
// fails, it must not leave an iteration active, because that would block all later snapshots.
func (k *walk) begin(ctx context.Context, cut func() rdb.Info) error {
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		k.engine.Lock()
		err := k.start(cut)
		k.engine.Unlock()
		if !errors.Is(err, store.ErrWalking) {
			return err
		}
	}
}

// start is one attempt of begin. The engine lock is held.
func (k *walk) start(cut func() rdb.Info) error {
	data, err := k.engine.Store()
	if err != nil {
		return err
	}
	if k.walk, err = data.StartWalk(k.entry); err != nil {
		data.Tidy(tidyStep)
		return err
	}
	k.data, k.paused, k.spent = data, time.Now(), k.engine.CommandTime()
	k.pacer = pacing.New(time.Duration(k.spent))
	info := cut()
	k.base = info.AOFBase
	k.enc.Header(info)
	room := k.engine.Room()
	k.out = output{enc: k.enc, dir: k.engine.Dir(), room: room}
	k.large = slicer{keys: k.walk.FreezeLarge(&k.large, room), out: &k.out, progress: &k.owner.progress}
	k.enc.Limit(min(room/4, maxWhole), k.large.full)
	k.owner.progress.begin(data.Len())
	return nil
}

// run completes the iteration, or aborts it after an error.
func (k *walk) run(ctx context.Context, w io.Writer) error {
	defer k.out.spill.close()
	for done := false; !done; {
		var err error
		done, err = k.step()
		runtime.Gosched() // lets an event loop that waits for the engine lock run without waking another thread
		if err == nil {
			began := time.Now()
			err = k.write(ctx, w, done)
			k.wrote = time.Since(began)
		}
		if err == nil && !done {
			err = k.rest(ctx)
		}
		if err != nil {
			k.abort(err)
			return err
		}
	}
	return nil
}

// step encodes keys for one turn under the engine lock. It sets k.parts to the output that has
// become ready since the previous step.
func (k *walk) step() (done bool, err error) {
	k.engine.Lock()
	defer k.engine.Unlock()
	data, err := k.engine.Store()
	if err != nil {
		return false, err
	}
	if data != k.data {
		return false, errors.New("the data was replaced while a snapshot was taken, so the snapshot was abandoned")
	}
	began, spent := time.Now(), k.engine.CommandTime()
	k.busy = float64(spent-k.spent) / float64(max(began.Sub(k.paused), 1))
	percent := share
	if k.behind {
		percent = pacing.MaxShare
	}
	k.pacer.Begin(time.Duration(spent), percent)
	done, err = k.encode()
	k.held, k.behind = k.pacer.End(), k.walk.Behind()
	k.large.flush()
	k.parts, k.midKey = k.out.swap(k.parts), k.large.begun()
	k.paused, k.spent = time.Now(), spent
	return done, cmp.Or(err, k.out.failed)
}

// encode continues the iteration until the turn is over. A long turn ends before its output has to go to the spill file.
func (k *walk) encode() (done bool, err error) {
	size, full := stepSize, k.out.encoded()+int64(max(k.out.room/4, maxWhole))
	if k.engine.KeyDelay() > 0 {
		size, full = 1, 0 // one key at a time
	}
	k.inStep = true
	k.pacer.Repeat(func() (more bool) {
		if done, err = k.walk.Step(size); err != nil {
			return false
		}
		k.large.advance(stepSize)
		return !done && k.out.encoded() < full
	})
	k.inStep = false
	return done, err
}

// entry encodes one small key. The store calls entry during a step, and also before a command changes
// a key that is not in the snapshot yet.
func (k *walk) entry(db int, key []byte, v store.Value, expire int64) error {
	before := k.out.encoded()
	err := k.enc.Entry(db, key, v, expire)
	k.owner.progress.done.Add(1)
	if !k.inStep {
		k.owner.progress.early.Add(k.out.encoded() - before)
	}
	if k.enc.Pending() >= pieceSize {
		k.large.flush()
	}
	if err != nil {
		return err
	}
	return k.out.failed
}

// write writes k.parts to w. If done is true, it also writes the end of the snapshot.
func (k *walk) write(ctx context.Context, w io.Writer, done bool) error {
	send := func(piece rdb.Piece, last bool) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		_, err := w.Write(k.enc.Seal(piece, last))
		return err
	}
	if done && len(k.parts) == 0 {
		return send(rdb.Piece{}, true)
	}
	for i, p := range k.parts {
		piece, err := k.out.spill.get(p)
		if err == nil {
			err = send(piece, done && i == len(k.parts)-1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rest sleeps between two steps of the snapshot, so that client commands can run. The time spent
// writing out the last step's data counts toward the sleep. A snapshot that is behind does not sleep.
func (k *walk) rest(ctx context.Context) error {
	if k.engine.KeyDelay() > 0 && !k.midKey {
		return k.delay(ctx)
	}
	var planned time.Duration
	if !k.behind {
		planned = pause(k.held, k.busy, k.owner.ForReplicas(), k.engine.Pressure())
	}
	k.pacer.Rested(max(planned, k.wrote))
	left := planned - time.Since(k.paused)
	if left <= 0 {
		return ctx.Err()
	}
	return sleep(ctx, left)
}

// pause returns how long a snapshot sleeps after a step that held the engine lock for the given
// duration. busy is the fraction of time for which commands hold that lock. The pause grows with the
// square of busy, because a lightly loaded event loop catches up without a pause. The pause is shorter
// while a replica waits for a snapshot, and 0 once that replica's replication buffer is half full
// (pressure ≥ 0.5).
func pause(held time.Duration, busy float64, forReplicas bool, pressure float64) time.Duration {
	factor, load, ease := float64(restFactor), min(busy/busyLoop, 1), max(1-2*pressure, 0)
	if forReplicas {
		factor = restFactorReplica
	}
	return time.Duration(factor * load * load * ease * float64(held))
}

// delay sleeps for rdb-key-save-delay. It rereads the setting every 10 ms, so that lowering the
// setting shortens a sleep in progress.
func (k *walk) delay(ctx context.Context) error {
	const poll = 10 * time.Millisecond
	for began := time.Now(); ; {
		left := k.engine.KeyDelay() - time.Since(began)
		if left <= 0 {
			return ctx.Err()
		}
		if err := sleep(ctx, min(left, poll)); err != nil {
			return err
		}
	}
}

// abort cancels the snapshot's iteration over the store. Store.Tidy cleans up the iteration's state
// later.
func (k *walk) abort(err error) {
	k.engine.Lock()
	defer k.engine.Unlock()
	k.walk.Abort(err)
	k.large.abandon()
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
