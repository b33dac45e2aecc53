package groupsetup

import (
	"errors"

	"holdfast/backend/internal/script"
)

// Summary combines the setup of a snapshot with the changes that follow it, without applying any user or
// setting. It omits pauses, requests to save files and the group's place in a pair of sites, which must not return
// when data is restored.
type Summary struct {
	scripts *script.Engine
	group   string
	whole   bool
	values  valueTable
}

// NewSummary returns an empty Summary. It keeps scripts in the cache of the given engine, which bounds them.
func NewSummary(scripts *script.Engine) *Summary {
	return &Summary{scripts: scripts, values: make(valueTable)}
}

// Add takes the content of an hf:setup record or of a snapshot's header, and returns its changes.
func (s *Summary) Add(content []byte) ([]Change, error) {
	if len(content) == 0 {
		return nil, nil
	}
	group, changes, err := Parse(content)
	s.group = group
	for _, c := range changes {
		err = errors.Join(err, s.add(c))
	}
	return changes, err
}

func (s *Summary) add(c Change) error {
	switch c.Kind {
	case Whole:
		s.whole = true
		clear(s.values)
		s.scripts.Forget()
	case Flush:
		s.scripts.Forget()
	case Loaded, Evaluated:
		if fail := s.scripts.Learn(c.Text, c.Kind == Loaded); fail != "" {
			return errors.New("cannot load a cached script: " + fail)
		}
	case Setting, User:
		if lasting(c) {
			s.values.Put(c)
		}
	}
	return nil
}

// String returns the setup for the header of a snapshot, or "" if nothing was added.
func (s *Summary) String() string {
	if s.group == "" {
		return ""
	}
	b := []byte(s.group + ":")
	if s.whole {
		b = Change{Key: Key{Kind: Whole}}.AppendTo(b)
	}
	s.scripts.Scripts(func(text string, stays bool) { b = scriptChange(text, stays).AppendTo(b) })
	for c := range s.values.All() {
		b = c.AppendTo(b)
	}
	return string(b)
}
