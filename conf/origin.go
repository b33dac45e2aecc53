package conf

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
)

// Source says where a value came from.
type Source string

// The sources, from the lowest precedence to the highest.
const (
	FromDefault     Source = "default"
	FromComponent   Source = "derived" // from other settings, the node's role or a limit of the system
	fromEnvironment Source = "environment"
	FromRewrite     Source = "saved CONFIG SET" // in a file that `holdfast serve` generates
	FromServe       Source = "serve"
	FromFile        Source = "file"
	FromFlag        Source = "flag"
	FromCommand     Source = "CONFIG SET"
	fromSentinels   Source = "SENTINEL SET or first start" // the raft log does not say which
)

// MachineFile is the file in which `holdfast serve` records, among other things, the Origin of each directive
// that it writes. It lies one directory above the generated files.
const MachineFile = "serve.json"

// Origin is what the file, the flags and the environment say about one directive.
type Origin struct {
	Source   Source  `json:"source"`
	Text     string  `json:"text"`
	Shadowed *string `json:"shadowed,omitempty"` // the file's value, if a flag replaces it
	Pending  *string `json:"pending,omitempty"`  // the value that a restart would apply instead of Text

	overwritten bool // a command has saved another value in the generated file
}

// origins records why each directive has its value. It has its own lock, because INFO must not wait for a
// change to be applied.
type origins struct {
	generated bool                     // `holdfast serve` writes the file
	logged    atomic.Pointer[[]string] // see LogNew

	mu        sync.Mutex
	lines     map[originKey]Origin
	commanded map[string]bool   // the directives whose values a command has set
	unitless  map[string]string // the UnitWarning for the last command, by directive
}

type originKey struct{ name, monitor string }

// selfWritten lists the directives with which a component's file follows the group.
var selfWritten = []string{"replicaof", "sentinels", "join", "raft.members", "raft.single"}

// noteOrigins records the origins of the settings that were just loaded.
func (s *Settings[C]) noteOrigins(said *allSources) {
	var machine struct{ Origins map[string]map[string]Origin }
	if s.origins.generated { // without the record, as under a supervisor of 0.2.0, it counts as an ordinary file
		s.origins.generated = ReadCheckedJSON(filepath.Join(filepath.Dir(s.File()), "..", MachineFile), &machine) == nil && machine.Origins != nil
	}
	for name, o := range machine.Origins[s.part.String()] {
		if o.Pending != nil && Lookup(s.part, name) != nil { // the generated file may have no line for it yet
			s.origins.lines[originKey{name: name}] = o
		}
	}
	for _, v := range said.all {
		d := v.directive
		o := Origin{Source: FromFile, Text: d.normalized(combine(d, v.texts)), Shadowed: v.shadowed}
		switch ofServe, written := machine.Origins[s.part.String()][d.Name]; {
		case v.syntax == onCommandLine:
			o.Source = FromFlag
		case v.at == variablePlace(d.Name):
			o.Source = fromEnvironment
		case !s.origins.generated:
		case written:
			o.Source, o.Shadowed, o.Pending = ofServe.Source, ofServe.Shadowed, ofServe.Pending
			if text := d.normalized(ofServe.Text); text != o.Text && d.Settable() && !d.Has(Secret) && s.part != Proxy {
				o.Text, o.overwritten, s.origins.commanded[d.Name] = text, true, true
			}
		case s.part == Proxy || isMonitorKey(d) || slices.Contains(selfWritten, d.Name):
			o.Source = FromServe
		default:
			o.Source = FromRewrite
		}
		s.origins.lines[originKey{d.Name, v.monitor}] = o
	}
}

// FileOf names the place where an operator changes a directive. It also reports whether `holdfast serve` generates the
// component's file, and whether the operator has set the directive.
func (s *Settings[C]) FileOf(name string) (file string, generated, set bool) {
	d := Lookup(s.part, name)
	o, _ := s.origins.of(d, "")
	switch set = o.isOperators() || o.Source == fromEnvironment; {
	case set && o.Source != FromFile:
		file = "the " + string(o.Source)
	case !s.origins.generated:
		file = cmp.Or(s.File(), "the configuration")
	case !set && s.now.Load().text(d) != d.DefaultText():
		file = "the file of CONFIG REWRITE"
	default:
		file = "holdfast.toml"
	}
	return file, s.origins.generated, set
}

// DefaultText returns the default as CONFIG GET would show it.
func (d *Directive) DefaultText() string { return d.normalized(d.Default) }

// normalized returns a value as CONFIG GET would show it. An invalid one stays as it is.
func (d *Directive) normalized(text string) string {
	base, _ := d.Parse(d.Default, nil)
	if v, err := d.Parse(text, base); err == nil {
		return d.Format(v)
	}
	return text
}

// of returns the origin of a directive, and whether a command overrides it.
func (all *origins) of(d *Directive, monitor string) (_ Origin, commanded bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	o, set := all.lines[originKey{d.Name, monitor}]
	if !set {
		o = Origin{Source: FromDefault, Text: d.DefaultText()}
	}
	return o, all.commanded[d.Name]
}

func (all *origins) put(d *Directive, o Origin, commanded bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.lines[originKey{name: d.Name}], all.commanded[d.Name] = o, commanded
}

// NoteCommand records that a command, here or at the group's master, has set these directives.
func (s *Settings[C]) NoteCommand(pairs ...Pair) {
	s.origins.mu.Lock()
	defer s.origins.mu.Unlock()
	for _, p := range pairs {
		if d := Lookup(s.part, p.Name); d != nil && !d.Has(Steady) {
			s.origins.commanded[d.Name], s.origins.unitless[d.Name] = true, d.UnitWarning(p.Value)
		}
	}
}

// noteSaved records that the file now has the value that a command gave d in saved. The caller holds s.mu.
func (s *Settings[C]) noteSaved(d *Directive, saved *snapshot[C]) {
	o, commanded := s.origins.of(d, "")
	switch text := saved.text(d); {
	case !commanded || text == o.Text:
		return
	case s.origins.generated && (o.Source == FromServe || o.isOperators()): // serve writes its value again
		o.overwritten = true
	case s.origins.generated:
		o = Origin{Source: FromRewrite, Text: text}
	case o.Source == FromFlag:
		o.Shadowed = &text
	default:
		o = Origin{Source: FromFile, Text: text}
	}
	s.noteRead(d, o, true)
}

// isOperators reports whether the operator has written the line or the flag.
func (o Origin) isOperators() bool { return o.Source == FromFile || o.Source == FromFlag }

// noteRead makes o the line with which the next Reread compares the file. The caller holds s.mu.
func (s *Settings[C]) noteRead(d *Directive, o Origin, commanded bool) {
	if read, _, err := s.asRead.with(s.part, []Pair{{d.Name, o.Text}}, false); err == nil {
		s.asRead = read
	}
	s.origins.put(d, o, commanded)
}

// Reset undoes CONFIG SET of the named directives: it passes the configured values of those that a command has
// set to apply, all at once. With erase, it also undoes what CONFIG REWRITE has saved in a generated file.
// apply must not rewrite the file.
func (s *Settings[C]) Reset(names []string, erase bool, apply func(...Pair) error) error {
	if erase && len(names) > 0 { // a running rewrite may be saving these values
		s.rewriting.Lock()
		defer s.rewriting.Unlock()
	}
	s.mu.Lock()
	read := s.asRead
	s.mu.Unlock()
	var pairs []Pair
	var edits []Change
	next := map[*Directive]Origin{}
	for _, d := range Directives(s.part) {
		if !slices.Contains(names, d.Name) {
			continue
		}
		o, commanded := s.origins.of(d, "")
		switch {
		case erase && o.Source == FromRewrite:
			edits, o = append(edits, Change{Key: d.Name, Remove: true}), Origin{Source: FromDefault, Text: d.DefaultText()}
		case erase && o.overwritten:
			edits, o.overwritten = append(edits, Change{Key: d.Name, Text: o.Text}), false
		case !commanded:
			continue
		case o.Source == FromDefault: // it may follow from other directives
			o.Text = read.text(d)
		}
		pairs, next[d] = append(pairs, Pair{d.Name, o.Text}), o
	}
	if err := apply(pairs...); err != nil {
		return err
	}
	if len(edits) > 0 {
		if err := s.update(s.file, editing(s.file, s.part, edits)); err != nil {
			return errors.New("the saved value would return at a restart: " + err.Error())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for d, o := range next {
		s.noteRead(d, o, false)
	}
	return nil
}
