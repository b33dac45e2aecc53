package aof

import (
	"bufio"
	"io"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
)

// acceptedBatch is the size in bytes from which an Acceptor begins another batch.
const acceptedBatch = 64 << 10

// Acceptor gives new checksums to the files of one manifest, in order, after an edit by hand.
type Acceptor struct {
	at Place // the position so far; its ID is "" if that is unknown

	out     io.Writer
	written int64
	pending []byte
}

// Copy writes a well-formed file to out, whatever its checksums say. Commands that are missing before a Place become
// omitted bytes. The last file ends with a new replication ID: no other node has this data, so none may resync
// partially with it.
func (a *Acceptor) Copy(out io.Writer, file Input) error {
	r, err := readPreamble(io.NewSectionReader(file.Data, 0, file.Data.Size()), func(in *bufio.Reader) error {
		info, _, err := rdb.Check(in, func(rdb.Entry) {})
		info = info.AsLogBase()
		a.at = Place{ID: info.StreamID, Offset: info.StreamOffset, Epoch: info.DataEpoch}
		return err
	})
	if err != nil {
		return err
	}
	r.unchecked, a.out = true, out
	original := bufio.NewReader(io.NewSectionReader(file.Data, 0, file.Data.Size()))
	for a.written, err = io.CopyN(out, original, r.at); err == nil; {
		err = a.copyNext(r, original)
	}
	if err != io.EOF {
		return err
	}
	if err := a.flush(); err != nil || !file.Last || a.at.ID == "" {
		return err
	}
	// A Place that goes back begins a history of its own, whereas one at the same offset would continue the old one.
	a.pending = AppendPlace(AppendOmitted(nil, 1), Place{ID: repl.NewID(), Offset: a.at.Offset, Epoch: a.at.Epoch})
	return a.flush()
}

// copyNext copies one unit or annotation. original is at the same offset as r.
func (a *Acceptor) copyNext(r *unitReader, original io.Reader) error {
	u, note, err := r.next()
	if err != nil {
		return err
	}
	text := make([]byte, r.at-r.unit.Start)
	if _, err := io.ReadFull(original, text); err != nil || u == nil && note == nil {
		return err
	}
	p, placed := note.place()
	if u != nil {
		a.at.Offset += u.Size()
		for _, c := range u.Commands {
			if epoch, _, ok := repl.ParseEpochPayload(c.Record()); ok {
				a.at.Epoch = epoch
			}
		}
	} else if placed && p.For != EarlierReleases {
		if a.at.ID != "" && p.Offset > a.at.Offset {
			a.pending = AppendOmitted(a.pending, p.Offset-a.at.Offset)
		}
		a.at = p
	}
	if a.pending = append(a.pending, text...); placed || len(a.pending) >= acceptedBatch {
		return a.flush()
	}
	return nil
}

func (a *Acceptor) flush() error {
	if len(a.pending) == 0 {
		return nil
	}
	n, err := a.out.Write(AppendBatch(nil, a.written, a.pending))
	a.written, a.pending = a.written+int64(n), a.pending[:0]
	return err
}
