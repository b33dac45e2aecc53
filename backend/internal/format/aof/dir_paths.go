package aof

// Paths returns the paths of the files that Load reads, in order.
func (d *Dir) Paths() (paths []string) {
	m := d.Manifest()
	for _, p := range m.Loaded() {
		paths = append(paths, d.file(p.Name))
	}
	return paths
}
