package aof

// Discard removes the base and the incremental files, to make room for the base of a different
// dataset. No Log may be writing them. The manifest is removed first, so that after a crash it cannot
// list a missing file.
func (d *Dir) Discard() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.m.Loaded()) == 0 {
		return nil
	}
	_ = d.allowUnlisted() // a full disk may refuse it, and needs the room all the more
	if err := d.disk.Remove(d.ManifestName()); err != nil {
		return err
	}
	if err := d.disk.SyncDir(d.path); err != nil {
		return err
	}
	for _, p := range d.m.Loaded() {
		_ = d.disk.Remove(d.file(p.Name)) // a leftover file only wastes space
	}
	d.m = Manifest{History: d.m.History}
	if !d.temp {
		d.fileID++
	}
	d.size.Store(0)
	d.baseSize.Store(0)
	return nil
}
