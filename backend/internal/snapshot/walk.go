package snapshot

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
)

const (
	// holdTime is how long one step holds the engine. The step reads the clock after
	// every stepSize bytes.
	holdTime = 250 * time.Microsecond
	stepSize = 8 << 10
	// restFactor says for how many times holdTime the engine is left to commands that can use
	// it. A snapshot so gets at least a 25th of the time, which bounds how long it takes; it
	// gets a ninth while a replica waits for it.
	restFactor        = 24
	restFactorReplica = 8
	// busyLoop is the share of the time for which commands hold the engine when their loop has
	// no time left: the loop spends the rest on the network.
	busyLoop = 0.3
	// maxWhole is the length of the longest string that is encoded in one step, bytes. Only such
	// a string can be compressed.
	maxWhole = 4 << 20
	// tidyStep is how many elements of an abandoned walk are cleaned up at a time.
	tidyStep = 1000
)

// walk is one snapshot in progress.
type walk struct {
	owner  *Snapshotter
	engine Engine
	data   *store.Store
	walk   *store.Walk
	paused time.Time     // end of the last step
	held   time.Duration // how long the last step held the engine
	busy   float64       // share of the time before it for which commands held the engine
	spent  int64         // CommandTime at the end of the last step
	parts  []part        // parts that are being written
	midKey bool          // the last step ended within a large key

	// The engine lock guards the rest.
	enc    Encoder
	out    output
	large  slicer
	inStep bool // the walk itself encodes, not a command that is about to change a key
	base   bool // the snapshot becomes the base of an append-only file
}

// begin starts the walk. An abandoned walk may have to be cleaned up before. On an error no
// walk is left behind: nobody would end it, and no other could begin.
func (k *walk) begin(ctx context.Context, cut func() rdb.Info) error {
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := k.start(cut)
		if !errors.Is(err, store.ErrWalking) {
			return err
		}
	}
}

func (k *walk) start(cut func() rdb.Info) error {
	k.engine.Lock()
	defer k.engine.Unlock()
	data, err := k.engine.Store()
	if err != nil {
		return err
	}
	if k.walk, err = data.StartWalk(k.entry); err != nil {
		data.Tidy(tidyStep)
		return err
	}
	k.data, k.paused, k.spent = data, time.Now(), k.engine.CommandTime()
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

// step continues the walk for holdTime and leaves in parts what was encoded since the last step.
func (k *walk) step() (done bool, err error) {
	k.engine.Lock()
	defer k.engine.Unlock()
	data, err := k.engine.Store()
	if err != nil {
		return false, err
	}
	if data != k.data {
		return false, errors.New("the data was replaced while a snapshot was taken")
	}
	began, spent := time.Now(), k.engine.CommandTime()
	k.busy = float64(spent-k.spent) / float64(max(began.Sub(k.paused), 1))
	size, hold := stepSize, holdTime
	if k.engine.KeyDelay() > 0 {
		size, hold = 1, 0 // one key at a time
	}
	k.inStep = true
	for again := true; again; again = !done && err == nil && k.held < hold {
		done, err = k.walk.Step(size)
		if err == nil {
			k.large.advance(stepSize)
		}
		k.held = time.Since(began)
	}
	k.inStep = false
	k.large.flush()
	k.parts, k.midKey = k.out.swap(k.parts), k.large.begun()
	k.paused, k.spent = began.Add(k.held), spent
	return done, cmp.Or(err, k.out.failed)
}

// entry encodes one small key. The store calls it from step, and before a command changes a key that
// the walk has not reached.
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

// write sends parts to the receiver, and with done the end of the snapshot.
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

// rest leaves the engine to commands. The time that it took to write counts as rest.
func (k *walk) rest(ctx context.Context) error {
	if k.engine.KeyDelay() > 0 && !k.midKey {
		return k.delay(ctx)
	}
	left := pause(k.held, k.busy, k.owner.ForReplicas(), k.engine.Pressure()) - time.Since(k.paused)
	if left <= 0 {
		return ctx.Err()
	}
	return sleep(ctx, left)
}

// pause returns how long the engine is left to commands after a step that held it for so long.
// The pause grows with the square of the commands' use of the engine, because a loop with time to
// spare catches up without one. It is shorter while a replica waits, and 0 once the buffer that
// keeps the stream for that replica is half full.
func pause(held time.Duration, busy float64, forReplicas bool, pressure float64) time.Duration {
	factor, load, ease := float64(restFactor), min(busy/busyLoop, 1), max(1-2*pressure, 0)
	if forReplicas {
		factor = restFactorReplica
	}
	return time.Duration(factor * load * load * ease * float64(held))
}

// delay waits for KeyDelay. It reads the setting again and again, so that the wait ends when
// somebody lowers it.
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

// abort ends the walk; the store cleans up after it.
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
