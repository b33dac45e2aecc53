package conf

import (
	"os"
	"slices"
	"strings"
)

// Reread loads the file again with the startup flags, and calls the take function to apply the
// differences. A directive counts as different if it has changed in the file since it was last applied and
// also differs from the running value. The callback receives the new configuration, the differences
// that CONFIG SET can apply (changes), and the names of the other differing directives (fixed). After
// an error, the next Reread finds the same differences again. So it does with those that take has left alone.
func (s *Settings[C]) Reread(take func(read *C, changes []Pair, fixed []string) error) error {
	read, err := s.beginReload()
	if err != nil {
		return err
	}
	mark := PasswordMarkOf(read.Config())
	mark.file = PasswordMarkOf(s.Config()).file // a reload does not change the directory
	if err := mark.Check(); err != nil {
		return err
	}
	s.mu.Lock()
	was, is, now := s.asRead, read.asRead, s.now.Load()
	s.mu.Unlock()
	var changes []Pair
	var fixed []string
	var differing []*Directive
	for _, d := range Directives(s.part) {
		text := is.text(d)
		if isMonitorKey(d) || d.Inert != "" || text == now.text(d) {
			continue
		}
		before, commanded := s.origins.of(d, "")
		after, _ := read.origins.of(d, "")
		// Adding or deleting a line ends a command, even if the line only repeats the default or a saved value.
		if edited := after.isOperators() != before.isOperators(); text == was.text(d) && !(edited && commanded) {
			continue
		}
		differing = append(differing, d)
		if isParameter(d) && d.Settable() {
			changes = append(changes, Pair{d.Name, text})
		} else {
			fixed = append(fixed, d.Name)
		}
	}
	changes = slices.DeleteFunc(changes, func(p Pair) bool {
		waits := TLSAwaitsRestart(p.Name, fixed)
		if waits {
			fixed = append(fixed, p.Name)
		}
		return waits
	})
	if err := take(read.Config(), changes, fixed); err != nil {
		return err
	}
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	s.edits.reloaded(read.edits.applied)
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := *is.cfg
	s.asRead, s.unapplied, s.rereadWarnings = &snapshot[C]{cfg: &taken}, nil, read.warnings
	for _, d := range differing {
		switch o, commanded := s.origins.of(d, ""); {
		case now.text(d) != s.now.Load().text(d):
			s.origins.put(d, o, commanded && is.text(d) != s.now.Load().text(d))
		case commanded && !slices.Contains(fixed, d.Name) && (s.part != Node || d.OfGroup): // the group's value stays, as it would at a restart
		default:
			field(&taken, d).Set(field(was.cfg, d))
			s.unapplied, o.Pending = append(s.unapplied, d.Name), new(is.text(d))
			read.origins.put(d, o, commanded)
		}
	}
	s.origins.mu.Lock()
	defer s.origins.mu.Unlock()
	s.origins.lines, s.origins.generated = read.origins.lines, read.origins.generated
	return nil
}

// beginReload loads the files again. What the component writes from now on does not count as an edit of them.
func (s *Settings[C]) beginReload() (*Settings[C], error) {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	read, err := loadBy[C](reader{part: s.part, workDir: s.workDir, stdin: os.Stdin}, s.File(), s.flags)
	if err == nil {
		s.edits.reloading = read.edits.applied
	}
	return read, err
}

// Unapplied returns the directives whose changes in the file the last Reread has not applied, the warnings
// about the file that there were not at startup, and those about overridden lines.
func (s *Settings[C]) Unapplied() (names, warnings []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.rereadWarnings {
		if !slices.ContainsFunc(s.warnings, func(old Warning) bool { return old.Key == w.Key && old.Why == w.Why }) {
			warnings = append(warnings, w.String())
		}
	}
	overridden := slices.DeleteFunc(s.NotInForce(), func(w string) bool { return strings.HasSuffix(w, awaitsRestart) })
	return slices.Clone(s.unapplied), append(warnings, overridden...)
}
