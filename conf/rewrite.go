package conf

import (
	"fmt"
	"path/filepath"
	"slices"
)

// Change is one value to write into a file.
type Change struct {
	Key     string // the directive
	Monitor string // name of the monitored group, if Key starts with "monitor."
	Text    string // the value, as CONFIG GET shows it
	Remove  bool   // remove the directive from the file; if Key is "monitor.name", remove the whole monitored group
}

// Rewrite writes changes into a component's file, in the file's syntax. Everything else in the file, with its
// comments and order, stays as it is. The file is replaced in one step, so that a crash leaves either the old
// or the new one.
func Rewrite(file string, part Part, changes ...Change) error {
	return updateText(file, ReadText, editing(file, part, changes))
}

// editing returns a function that makes changes to the text of a file.
func editing(file string, part Part, changes []Change) func(string) (string, error) {
	return func(text string) (string, error) { return edit(file, text, part, changes) }
}

// edit makes changes to the text of a file.
func edit(file, text string, part Part, changes []Change) (string, error) {
	if len(changes) == 0 {
		return text, nil
	}
	one := editLines
	if !inRedisSyntax(file) {
		r := reader{part: part}
		if r.decodeTOML(file, unmasked(text)) == nil { // an edit could land inside an unfinished value
			return "", r.problems.err()
		}
		one = editTOML
	}
	text = unmasked(text)
	for _, c := range changes {
		d := Lookup(part, c.Key)
		if d == nil || isMonitorKey(d) != (c.Monitor != "") {
			return "", fmt.Errorf("rewriting %s: %s: %w", file, c.Key, unknown(part, c.Key))
		}
		text = one(text, d, c)
	}
	return masked(text), nil
}

// ErrNoFile is Redis's reply to CONFIG REWRITE of a server that was started without a file.
var ErrNoFile = redisText("The server is running without a config file")

// Rewrite implements CONFIG REWRITE: it writes every directive whose value differs from the file. If
// all is true, it also writes directives that have their default value or no effect (DEBUG
// CONFIG-REWRITE-FORCE-ALL). It fails like CheckUnedited.
func (s *Settings[C]) Rewrite(all bool) error {
	if err := s.CheckUnedited(); err != nil {
		return err
	}
	return s.rewrite(Directives(s.part), all)
}

// RewriteOnly is like Rewrite for one directive. It preserves other edits made to the file since startup, and returns an
// EditedError only if it would replace an edited line.
func (s *Settings[C]) RewriteOnly(name string) error {
	return s.rewrite([]*Directive{Lookup(s.part, name)}, false)
}

func (s *Settings[C]) rewrite(which []*Directive, all bool) error {
	if s.file == "" || s.file == Stdin {
		return ErrNoFile
	}
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	saved := s.now.Load()
	err := s.update(s.file, func(text string) (string, error) { return s.rewritten(text, saved, which, all) })
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range which {
		s.noteSaved(d, saved)
	}
	return nil
}

// AfterRewrite returns the configuration that a restart with the same flags would load if the file were rewritten now.
func (s *Settings[C]) AfterRewrite() (*C, error) {
	if s.file == "" || s.file == Stdin {
		return nil, ErrNoFile
	}
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	original, err := ReadText(s.File())
	if err != nil {
		return nil, err
	}
	text, err := s.rewritten(original, s.now.Load(), Directives(s.part), false)
	if err != nil {
		return nil, err
	}
	return s.read(text, s.flags).cfg, nil
}

// rewritten returns the original text of the file, edited so that the given directives have their
// values in now.
func (s *Settings[C]) rewritten(original string, now *snapshot[C], which []*Directive, all bool) (string, error) {
	s.mu.Lock()
	unapplied := s.unapplied
	s.mu.Unlock()
	was := s.read(original, nil)
	var changes []Change
	for _, d := range which {
		if isMonitorKey(d) || derived[d.Name] {
			continue
		}
		_, commanded := s.origins.of(d, "")
		if !(d.Settable() && commanded) && d.Type != Lines && d.Name != "replicaof" && slices.Contains(unapplied, d.Name) {
			continue // the running value would undo an edit that waits for a restart
		}
		before, text := was.text(d), now.text(d)
		if before == text && !(all && d.Type != Lines && d.Type != Renames) || d.Name == "dir" && samePath(before, text) {
			continue
		}
		if d.Type == Renames && s.read(original, s.flags).text(d) == text {
			continue // the rename-command entries that the file lacks come from flags; repeating them in the file would be an error
		}
		gone := text == "" && (d.Name == "replicaof" || d.Type == Lines || d.Type == Renames)
		changes = append(changes, Change{Key: d.Name, Text: text, Remove: gone})
	}
	text, err := edit(s.file, original, s.part, changes)
	if err != nil {
		return "", err
	}
	// A file included further down may override a line that was just written. In that case, move the
	// directive to the end of the file.
	then := s.read(text, nil)
	var again []Change
	for _, c := range changes {
		if d := Lookup(s.part, c.Key); d.Type != Lines && d.Type != Renames && then.text(d) != now.text(d) {
			again = append(again, overriding(c)...)
		}
	}
	if d := Lookup(s.part, "tls-auth-clients"); slices.Contains(which, d) && then.text(d) != now.text(d) {
		again = append(again, Change{Key: d.Name, Text: now.text(d)}) // the changes have changed its default
	}
	if text, err = edit(s.file, text, s.part, again); err != nil {
		return "", err
	}
	if err := s.wrong(text); err != nil && s.wrong(original) == nil {
		return "", fmt.Errorf("%s was not changed, because the component would not start with the result: %w", s.file, err)
	}
	return text, nil
}

// wrong returns the error that a restart with this file text and the same flags would report.
func (s *Settings[C]) wrong(text string) error {
	r := reader{part: s.part, workDir: s.workDir}
	r.text(s.file, text)
	r.flags(s.flags)
	_, said := assembled[C](&r, s.file)
	return said.problems.err()
}

// derived lists the directives whose running values may have been computed from other directives at
// startup. A rewrite of the configuration file deliberately skips them.
var derived = map[string]bool{"raft.members": true, "raft.listen": true, "raft.advertise": true, "password": true}

// read returns the configuration that the given file text and flags produce.
func (s *Settings[C]) read(text string, flags []string) *snapshot[C] {
	r := reader{part: s.part, workDir: s.workDir}
	r.text(s.file, text)
	r.flags(flags)
	said := gather(s.part, r.settings)
	was := &snapshot[C]{cfg: fill[C](said)}
	for _, v := range said.all {
		if v.monitor == "" {
			was.keepInert(v.directive, combine(v.directive, v.texts))
		}
	}
	return was
}

// samePath reports whether path a, made absolute, equals b. The configuration file may give dir as a
// relative path, while the running component holds it as an absolute one.
func samePath(a, b string) bool {
	abs, err := filepath.Abs(a)
	return err == nil && abs == b
}
