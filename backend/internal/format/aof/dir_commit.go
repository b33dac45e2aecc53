package aof

import (
	"errors"
	"fmt"
)

// NewBase creates the file to which a rewrite writes the new base.
func (d *Dir) NewBase() (File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.make(); err != nil {
		return nil, err
	}
	if len(d.m.Loaded()) == 0 {
		if err := d.allowUnlisted(); err != nil {
			return nil, err
		}
	}
	return d.disk.Create(d.file(tempBase))
}

// DropBase removes the file of a rewrite that failed.
func (d *Dir) DropBase() { _ = d.disk.Remove(d.file(tempBase)) }

var errOutOfDate = errors.New("the result of this AOF rewrite cannot be used: its incremental file has been removed or replaced in the meantime")

// Commit finishes a rewrite: it adds the base file that NewBase created to the manifest, in place of
// the older files. The base must be complete and synced, and size is its length in bytes. The file
// parameter is the FileID of the incremental file that was started with the rewrite. That must be the
// newest incremental file, and is the only one kept. If the parameter is 0, the base replaces all
// files.
func (d *Dir) Commit(size int64, snapshot bool, file int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if file != 0 && file != d.fileID {
		return errOutOfDate
	}
	suffix := "aof"
	if snapshot {
		suffix = "rdb"
	}
	seq := d.baseSeq + 1
	base := &Part{fmt.Sprintf("%s.%d.base.%s", d.cfg.Name, seq, suffix), seq, Base, size}
	if err := d.disk.Rename(d.file(tempBase), d.file(base.Name)); err != nil {
		return err
	}
	d.baseSeq = seq
	next := d.m.replaced(base)
	if file != 0 {
		last, err := d.lastIncr()
		if err != nil {
			return err
		}
		next.Incr = []Part{last}
		next.History = without(next.History, last.Name)
	}
	if err := d.disk.SyncDir(d.path); err != nil { // make the renames durable first, so that the manifest never lists a missing file
		return err
	}
	if err := d.persist(next, base.Name); err != nil { // an unlisted base would take the space that the next rewrite needs
		return err
	}
	d.temp = false
	total := size + d.sizeOf(next.Incr)
	d.size.Store(total)
	d.baseSize.Store(total)
	d.purge()
	return nil
}

// lastIncr returns the incremental file being written. If TempIncr created the file, lastIncr renames
// it to its final name.
func (d *Dir) lastIncr() (Part, error) {
	if !d.temp {
		return d.m.Incr[len(d.m.Incr)-1], nil
	}
	p := d.incr()
	if err := d.disk.Rename(d.tempIncr(), d.file(p.Name)); err != nil {
		return p, err
	}
	d.incrSeq = p.Seq
	return p, nil
}

// replaced returns a new manifest whose only active file is base. The base and incremental files of m
// move to History.
func (m *Manifest) replaced(base *Part) Manifest {
	next := Manifest{Base: base, History: append([]Part(nil), m.History...)}
	if m.Base != nil {
		next.History = append([]Part{{m.Base.Name, m.Base.Seq, History, 0}}, next.History...)
	}
	for _, p := range m.Incr {
		next.History = append([]Part{{p.Name, p.Seq, History, 0}}, next.History...)
	}
	return next
}

func without(list []Part, name string) []Part {
	for i, p := range list {
		if p.Name == name {
			return append(list[:i:i], list[i+1:]...)
		}
	}
	return list
}

func (d *Dir) sizeOf(parts []Part) (sum int64) {
	for _, p := range parts {
		if f, size, err := d.disk.Open(d.file(p.Name)); err == nil {
			sum += size
			f.Close()
		}
	}
	return sum
}

// SetKeepHistory sets whether files that a rewrite has replaced are kept (aof-disable-auto-gc). It
// only sets a flag; call Purge to remove the files.
func (d *Dir) SetKeepHistory(keep bool) { d.keepHistory.Store(keep) }

// Purge removes the files that rewrites have replaced, unless SetKeepHistory has asked to keep them.
func (d *Dir) Purge() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.purge()
}

// purge removes the replaced files. It removes them from the manifest first, so that the manifest never
// lists a missing file. A file that cannot be removed only wastes space.
func (d *Dir) purge() {
	if d.keepHistory.Load() || len(d.m.History) == 0 {
		return
	}
	gone, next := d.m.History, d.m
	next.History = nil
	if err := d.persist(next); err != nil {
		d.cfg.Log.Warn(err.Error())
		return
	}
	for _, p := range gone {
		d.cfg.Log.Info(fmt.Sprintf("Removing the history file %s in the background", p.Name))
		_ = d.disk.Remove(d.file(p.Name))
	}
}
