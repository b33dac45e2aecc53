package aof

import (
	"fmt"
	"slices"
)

// ProofFile is the name of a file in the node's directory. It serves as proof that the append-only
// files contain every write that the node has acknowledged. It must therefore be removed before any
// possibly acknowledged write is truncated from them.
const ProofFile = "incarnation"

// AloneFile is the name of a file beside ProofFile. It states the same of the writes that a master has
// acknowledged alone.
const AloneFile = "alone"

// CutAt truncates the named file at offset, which must be the end of a command or transaction, and
// removes all later files. If the name is empty, only the base is kept. After a crash, either nothing
// has changed, or the later files are gone and the named file may or may not be truncated. No Log may
// be writing.
func (d *Dir) CutAt(file string, offset int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next, last := d.m, -1
	for i, p := range d.m.Incr {
		if p.Name == file {
			last = i
		}
	}
	if last < 0 && (d.m.Base == nil || file != "" && d.m.Base.Name != file) {
		return fmt.Errorf("aof: %s is not listed in the manifest", file)
	}
	next.Incr = append([]Part(nil), d.m.Incr[:last+1]...)
	gone := d.m.Incr[last+1:]
	if last >= 0 {
		next.Incr[last].Size = 0
	} else if file != "" {
		next.Base = &Part{file, next.Base.Seq, Base, 0}
	}
	if !slices.Equal(next.Loaded(), d.m.Loaded()) {
		if err := d.persist(next); err != nil {
			return err
		}
	}
	if file != "" {
		if err := Cut(d.disk, d.file(file), offset); err != nil {
			return fmt.Errorf("cannot truncate the append-only file %s at offset %d: %w", file, offset, err)
		}
	}
	for _, p := range gone {
		_ = d.disk.Remove(d.file(p.Name)) // a failure is harmless: the manifest no longer lists the file
	}
	d.size.Store(d.sizeOf(next.Loaded()))
	return nil
}
