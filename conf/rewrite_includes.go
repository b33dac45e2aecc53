package conf

import (
	"fmt"
	"slices"
)

// RewriteFile is like the function Rewrite, but takes the running component's included files and
// startup flags into account. A monitored group is changed in the file that declares it. If the
// changes would keep the component from starting, nothing is written. It treats edits like RewriteOnly.
func (s *Settings[C]) RewriteFile(file string, changes ...Change) error {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	d := draft[C]{settings: s, main: file, texts: map[string]string{}, changes: map[string][]Change{}}
	before, err := d.load()
	if err != nil {
		return err
	}
	for _, c := range changes {
		if err := d.apply(c, before.settings); err != nil {
			return err
		}
	}
	after, err := d.load()
	if err != nil {
		return err
	}
	if err := d.check(after); err != nil && d.check(before) == nil {
		return fmt.Errorf("%s was not changed, because the %s would not start with the result: %w", file, s.part, err)
	}
	for _, name := range d.changed {
		if err := s.update(name, editing(name, s.part, d.changes[name])); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range changes {
		if saved := Lookup(s.part, c.Key); saved != nil && !isMonitorKey(saved) {
			s.noteSaved(saved, s.now.Load())
		}
	}
	return nil
}

// draft holds edits to a configuration file and its included files until they are validated.
type draft[C Config] struct {
	settings *Settings[C]
	main     string
	texts    map[string]string   // the edited content of each file, by file name
	changes  map[string][]Change // what has led to texts
	changed  []string            // names of the edited files, in the order in which they will be written
}

func (d *draft[C]) reader() *reader {
	return &reader{part: d.settings.part, workDir: d.settings.workDir, edited: d.texts}
}

// load parses the edited files and the startup flags, as the component's next start would.
func (d *draft[C]) load() (*reader, error) {
	r := d.reader()
	if err := r.file(d.main); err != nil {
		return nil, fmt.Errorf("rewriting %s: %w", d.main, err)
	}
	r.flags(d.settings.flags)
	return r, nil
}

func (d *draft[C]) check(r *reader) error {
	_, said := assembled[C](r, d.main)
	return said.problems.err()
}

// apply makes change c in the files that it affects. The slice all holds the settings as they were
// read before any change.
func (d *draft[C]) apply(c Change, all []setting) error {
	part := d.settings.part
	directive := Lookup(part, c.Key)
	if directive == nil {
		return unknown(part, c.Key)
	}
	for _, s := range slices.Backward(all) { // backward, to remove a group's options before its "sentinel monitor" line
		switch {
		case s.monitor != c.Monitor:
		case directive.Name == "monitor.name" && c.Remove:
			if err := d.edit(s.at.File, c); err != nil {
				return err
			}
		case onMonitorLine(directive):
			if s.key == "monitor.name" { // edit the file that declares the group: a second declaration would be an error
				return d.edit(s.at.File, c)
			}
		case Lookup(part, s.key) == directive && s.at.File != d.main && s.at.File != "":
			return d.edit(d.main, overriding(c)...)
		}
	}
	return d.edit(d.main, c)
}

// edit applies changes to the draft text of the named file. An empty name stands for the command-line
// flags, which cannot be edited, so edit then does nothing.
func (d *draft[C]) edit(name string, changes ...Change) error {
	if name == "" {
		return nil
	}
	old, err := d.reader().content(name)
	if err != nil {
		return err
	}
	text, err := edit(name, old, d.settings.part, changes)
	if err != nil {
		return err
	}
	if _, known := d.texts[name]; !known {
		d.changed = append(d.changed, name)
	}
	d.texts[name], d.changes[name] = text, append(d.changes[name], changes...)
	return nil
}

// overriding returns the changes that move a directive to the end of its file, where it overrides included files.
func overriding(c Change) []Change {
	last := Change{Key: c.Key, Monitor: c.Monitor, Text: c.Text}
	switch {
	case c.Key == "replicaof" && c.Text == "":
		last.Text = "no one"
	case c.Key == "save" && c.Text != "":
		last.Text = resetSave + c.Text
	}
	return []Change{{Key: c.Key, Monitor: c.Monitor, Remove: true}, last}
}

// resetSave is a prefix for the Text of a Change to the save directive. It makes the rewrite first add
// the line `save ""`, which discards the save points of earlier lines.
const resetSave = "\n"
