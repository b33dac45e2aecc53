package types

// RehashOverhead returns the size in bytes of the table that a rehash in progress will free, or 0 if there
// is no rehash.
func (d *Dict) RehashOverhead() int {
	if d.moved < 0 {
		return 0
	}
	return len(d.tables[0].buckets) * 4
}
