package aof

// Discard removes all files, to make room for a base of other data. No Log may be writing them. The
// manifest goes first, so that a crash leaves none that lists a missing file.
func (d *Dir) Discard() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.m.loaded()) == 0 {
		return nil
	}
	if err := d.disk.Remove(d.ManifestName()); err != nil {
		return err
	}
	if err := d.disk.SyncDir(d.path); err != nil {
		return err
	}
	for _, p := range d.m.loaded() {
		_ = d.disk.Remove(d.file(p.Name)) // a file that stays only takes room
	}
	d.m = Manifest{History: d.m.History}
	d.size.Store(0)
	d.baseSize.Store(0)
	return nil
}
