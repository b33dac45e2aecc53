package aof

// Paths returns the paths of the files that Load reads, in order.
func (d *Dir) Paths() (paths []string) {
	m := d.Manifest()
	for _, p := range m.Loaded() {
		paths = append(paths, d.file(p.Name))
	}
	return paths
}

// Appended returns the path of the last incremental file, or "" if the manifest lists none.
func (d *Dir) Appended() string {
	if m := d.Manifest(); len(m.Incr) > 0 {
		return d.file(m.Incr[len(m.Incr)-1].Name)
	}
	return ""
}
