package conf

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// No write may undo an operator's edit that the component has not applied yet. The rules:
//
//  1. A file counts as read after a start or a reload that has succeeded.
//  2. A command that saves the running state is refused if any of the files has changed since (CheckUnedited).
//  3. A write of single directives, such as replicaof, is merged with the edit, unless it would replace an edited line.
//     The file still counts as edited afterwards.
//  4. Every write compares the file once more just before it replaces it (ReplaceText).

// EditedError reports that a write was refused, because it could have undone an edit.
type EditedError struct{ File string }

func (e *EditedError) Error() string {
	return e.File + " has changed since Holdfast read it, and was not overwritten: reload to apply the edit, then repeat the command that saves, if any"
}

// IsEdited reports whether err is or wraps an EditedError.
func IsEdited(err error) bool { return errors.As(err, new(*EditedError)) }

// fileTexts holds the texts of a configuration file and the files that it includes, by absolute path.
type fileTexts map[string]string

// editGuard remembers what a component has read, with its own later writes. Settings.rewriting guards the texts.
type editGuard struct {
	applied   fileTexts // nil if the component has read no file
	reloading fileTexts // becomes applied if the current reload succeeds

	ofConfig, ofACLFile refusal
}

// refusal holds the last refused write until the file is read or saved.
type refusal struct{ last atomic.Pointer[EditedError] }

// note records the result of a read or a save, and returns it.
func (r *refusal) note(err error) error {
	if e, edited := errors.AsType[*EditedError](err); edited || err == nil {
		r.last.Store(e)
	}
	return err
}

// reloaded records a reload that has succeeded, which includes the ACL file.
func (g *editGuard) reloaded(texts fileTexts) {
	g.applied, g.reloading = texts, nil
	g.ofConfig.last.Store(nil)
	g.ofACLFile.last.Store(nil)
}

func (g *editGuard) warnings() (all []string) {
	for _, e := range []*EditedError{g.ofConfig.last.Load(), g.ofACLFile.last.Load()} {
		if e != nil {
			all = append(all, e.Error())
		}
	}
	return all
}

// NoteACLFile records the result of loading or saving the ACL file. NotInForce reports an EditedError until a success.
func (s *Settings[C]) NoteACLFile(err error) { _ = s.edits.ofACLFile.note(err) }

// CheckUnedited returns an EditedError if the configuration file or an included file has changed, appeared or vanished
// since the component read it. NotInForce then reports that too.
func (s *Settings[C]) CheckUnedited() error {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	if s.file == "" || s.file == Stdin {
		return nil
	}
	r := reader{part: s.part, workDir: s.workDir}
	if err := r.file(s.file); err != nil {
		return err
	}
	r.flags(s.flags)
	for _, file := range slices.Concat([]string{s.File()}, slices.Sorted(maps.Keys(r.texts)), slices.Sorted(maps.Keys(s.edits.applied))) {
		if !sameText(r.texts[file], s.edits.applied[file]) {
			return s.edits.ofConfig.note(&EditedError{file})
		}
	}
	return s.edits.ofConfig.note(nil)
}

// update passes one of the component's files through change, by rule 3. The caller holds s.rewriting.
func (s *Settings[C]) update(name string, change func(text string) (string, error)) error {
	file := absolute(s.workDir, name)
	var before, after string
	err := updateText(file, ReadText, func(text string) (_ string, err error) {
		before = text
		after, err = change(text)
		// `holdfast serve` also writes these lines of a generated file, and relies on the component to keep them current.
		if err == nil && s.edits.applied != nil && !strings.HasPrefix(text, generatedHeader) && dropsEdit(s.edits.applied[file], before, after) {
			err = &EditedError{file}
		}
		return after, err
	})
	if err != nil {
		return s.edits.ofConfig.note(err)
	}
	for _, texts := range []fileTexts{s.edits.applied, s.edits.reloading} {
		switch known, ok := texts[file]; {
		case !ok:
		case sameText(known, before):
			texts[file] = after
		default:
			if text, err := change(known); err == nil {
				texts[file] = text
			}
		}
	}
	return nil
}

// dropsEdit reports whether a write from before to after removes a line that the component has not read.
func dropsEdit(read, before, after string) bool {
	known, kept := countLines(read), countLines(after) // the tables of a TOML file can have equal lines
	for line, n := range countLines(before) {
		if line != "" && n > known[line] && n > kept[line] {
			return true
		}
	}
	return false
}

func countLines(text string) map[string]int {
	counts := map[string]int{}
	for line := range strings.Lines(text) {
		counts[strings.TrimSpace(line)]++
	}
	return counts
}
