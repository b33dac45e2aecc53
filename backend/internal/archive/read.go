package archive

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"holdfast/backend/internal/rdb"
)

// ErrRetry matches an error from the reader of Timeline.Read if other objects restore the same point. The
// next Read uses those.
var ErrRetry = errors.New("other objects restore the same point")

// Read implements Timeline. Damage in a snapshot shows only at its end, so the caller's decoder may fail
// first. Close therefore reads the rest of a snapshot, and returns the error of the reader.
func (c *Catalog) Read(ctx context.Context, p Point, progress io.Writer) (io.ReadCloser, error) {
	at, err := parsePosition(p.Position)
	if err != nil {
		return nil, err
	}
	chain, err := c.view.locate(at)
	if err != nil {
		return nil, err
	}
	in, out := io.Pipe()
	r := &reader{PipeReader: in, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.err = c.explain(ctx, c.copy(ctx, out, chain.plan(at.offset), orDiscard(progress)), at.id, at.offset)
		out.CloseWithError(r.err)
	}()
	return r, nil
}

type reader struct {
	*io.PipeReader
	done chan struct{}
	err  error // valid once done is closed
}

func (r *reader) Close() error {
	_ = r.PipeReader.Close() // never fails
	if <-r.done; r.err == io.ErrClosedPipe {
		return nil
	}
	return r.err
}

func orDiscard(w io.Writer) io.Writer {
	if w == nil {
		return io.Discard
	}
	return w
}

// explain adds to an error about a damaged object what can still be restored.
func (c *Catalog) explain(ctx context.Context, err error, id string, offset uint64) error {
	d, ok := errors.AsType[*damage](err)
	if !ok {
		return err
	}
	if c.exclude(ctx, d); c.view.stream(id, offset).restoring(offset) != nil {
		return fmt.Errorf("%w, but %w", err, ErrRetry)
	}
	return fmt.Errorf("%w; %s", err, c.view.restorable())
}

// copy writes the snapshot of a plan and the stream after it.
func (c *Catalog) copy(ctx context.Context, w io.Writer, r plan, progress io.Writer) error {
	out := bufio.NewWriterSize(w, 64<<10) // it keeps the first error, and drops what follows
	if err := c.copySnapshot(ctx, out, r.snapshot, progress); err != nil {
		return err
	}
	for got := range fetch(ctx, c.store, r.pieces) {
		if got.err != nil {
			return got.err
		}
		if _, err := out.Write(got.stream); err != nil {
			return err
		}
		report(progress, got.object.size)
	}
	return out.Flush()
}

var zeros [32 << 10]byte

// report tells progress that size bytes were read.
func report(progress io.Writer, size int64) {
	for ; size > 0; size -= int64(len(zeros)) {
		_, _ = progress.Write(zeros[:min(size, int64(len(zeros)))]) // a display must not fail a restore
	}
}

// copySnapshot checks a snapshot while it writes it to w, whose errors it ignores.
func (c *Catalog) copySnapshot(ctx context.Context, w io.Writer, o *object, progress io.Writer) error {
	d := &download{ctx: ctx, store: c.store, object: o}
	defer d.close()
	in, _, err := d.decrypt()
	if err != nil {
		return d.classify(err)
	}
	var head bytes.Buffer
	info, _, err := rdb.ReadHeader(io.TeeReader(io.LimitReader(in, maxSnapshotHeader), &head))
	if err == nil && (info.StreamID != o.term.ID || info.StreamOffset != o.to || info.DataEpoch != o.term.Epoch) {
		err = errors.New("its header does not have the position in its name")
	}
	if err == nil {
		err = copyChecked(w, io.MultiReader(&head, in), progress)
	}
	return d.classify(err)
}

// maxSnapshotHeader bounds the metadata of a snapshot, which includes stored replies and scripts.
const maxSnapshotHeader = 1 << 30

// copyChecked holds back the end of a snapshot until the checksum has proved right, so that no decoder can
// accept a damaged one.
func copyChecked(w io.Writer, snapshot io.Reader, progress io.Writer) error {
	const endMarker, endSize = 0xff, 1 + 8
	in := bufio.NewReaderSize(snapshot, 128<<10)
	var sum uint64
	for err := error(nil); err != io.EOF; {
		var ahead []byte
		if ahead, err = in.Peek(in.Size()); err != nil && err != io.EOF {
			return err
		}
		body := ahead[:max(len(ahead)-endSize, 0)]
		sum = rdb.Checksum(sum, body)
		_, _ = w.Write(body)
		report(progress, int64(len(body)))
		_, _ = in.Discard(len(body)) // cannot fail after Peek
	}
	end, _ := in.Peek(in.Buffered())
	if len(end) < endSize || end[0] != endMarker || rdb.Checksum(sum, end[:1]) != binary.LittleEndian.Uint64(end[1:]) {
		return errors.New("wrong checksum")
	}
	_, _ = w.Write(end)
	report(progress, endSize)
	return nil
}
