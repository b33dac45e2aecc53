package snapshot

import (
	"cmp"
	"context"
	"errors"
	"io"

	"holdfast/backend/internal/rdb"
)

var errDisplaced = errors.New("a snapshot has taken precedence")

// Idle reports whether no snapshot or inspection runs or waits.
func (s *Snapshotter) Idle() bool { return len(s.turn) == 0 && s.takers.Load() == 0 }

// Inspect begins to pass the present data to an encoder that writes nothing. The engine lock is held, and the caller must
// call finish without it. An inspection fails as soon as anybody wants a snapshot, because a full resync or a shutdown
// must not wait for it.
func (s *Snapshotter) Inspect(ctx context.Context, enc Encoder, header rdb.Info) (finish func() error, err error) {
	select {
	case s.turn <- struct{}{}:
	default:
		return nil, errDisplaced
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.inspection.Store(&cancel)
	release := func() {
		s.inspection.Store(nil)
		cancel(nil)
		<-s.turn
	}
	k := &walk{owner: s.With(s.engine), engine: s.engine, enc: enc} // with its own progress, so that INFO shows no snapshot
	if err = errDisplaced; s.takers.Load() == 0 {
		err = k.start(func() rdb.Info { return header })
	}
	if err != nil {
		release()
		return nil, err
	}
	return func() error {
		defer release()
		err := k.run(ctx, io.Discard)
		return cmp.Or(context.Cause(ctx), err)
	}, nil
}
