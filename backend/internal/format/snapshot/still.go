package snapshot

import (
	"cmp"
	"context"
	"io"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
)

// WriteStill writes a snapshot of a store that nobody else uses. It therefore takes no lock, never pauses,
// and queues nothing.
func WriteStill(ctx context.Context, data *store.Store, enc Encoder, header rdb.Info, w io.Writer) error {
	walk, err := data.StartWalk(enc.Entry)
	if err != nil {
		return err
	}
	var piece rdb.Piece
	var failed error
	write := func(last bool) {
		piece = enc.Take(piece)
		if failed = cmp.Or(failed, ctx.Err()); failed == nil {
			_, failed = w.Write(enc.Seal(piece, last))
		}
	}
	enc.Header(header)
	enc.Limit(maxWhole, func() { write(false) })
	for done := false; !done && failed == nil; {
		if done, err = walk.Step(pieceSize); err != nil {
			return err
		}
		write(done)
	}
	return failed
}
