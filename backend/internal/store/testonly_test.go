package store

// Only this package's tests need these.

// Now returns the time that SetNow has set.
func (s *Store) Now() int64 { return s.now }
