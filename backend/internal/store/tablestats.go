package store

// TableStats describes the tables that index the keys of all databases.
type TableStats struct {
	Bytes       int // total size
	RehashBytes int // part of Bytes that is freed when the rehashes in progress end
	Rehashing   int // number of tables that are growing or shrinking
}

// TableStats returns the current sizes of the tables.
func (s *Store) TableStats() (t TableStats) {
	for _, db := range s.dbs {
		if db.Len() == 0 {
			continue
		}
		keys, expires := db.Overhead()
		t.Bytes += keys + expires
		if old := db.ks.dict.RehashOverhead(); old > 0 {
			t.RehashBytes += old
			t.Rehashing++
		}
	}
	return t
}
