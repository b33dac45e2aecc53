package conf

import "os"

// Reread loads the file again with the startup flags, and calls the take function to apply the
// differences. A directive counts as different if it has changed in the file since the last read and
// also differs from the running value. The callback receives the new configuration, the differences
// that CONFIG SET can apply (changes), and the names of the other differing directives (fixed). After
// an error, the next Reread finds the same differences again.
func (s *Settings[C]) Reread(take func(read *C, changes []Pair, fixed []string) error) error {
	read, err := loadBy[C](reader{part: s.part, workDir: s.workDir, stdin: os.Stdin}, s.File(), s.flags)
	if err != nil {
		return err
	}
	s.mu.Lock()
	was, is, now := s.asRead, read.asRead, s.now.Load()
	s.mu.Unlock()
	var changes []Pair
	var fixed []string
	for _, d := range Directives(s.part) {
		text := is.text(d)
		if isMonitorKey(d) || d.Inert != "" || text == was.text(d) || text == now.text(d) {
			continue
		}
		if isParameter(d) && d.Settable() {
			changes = append(changes, Pair{d.Name, text})
		} else {
			fixed = append(fixed, d.Name)
		}
	}
	if err := take(read.Config(), changes, fixed); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asRead = is
	return nil
}
