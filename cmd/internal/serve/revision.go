package serve

import (
	"errors"
	"maps"
	"os"

	"holdfast/conf"
)

// revision is a change of the components' files that can be undone.
type revision struct {
	previous      plan
	before, after map[string]string // the texts of the files, by path
	unmarked      []string          // the password marks that did not exist before
}

// newRevision starts a change of the files that previous has written.
func newRevision(previous plan) (*revision, error) {
	before, err := readFiles(previous.dir)
	r := &revision{previous: previous, before: before}
	for _, kind := range kinds {
		if _, err := os.Stat(passwordMark(previous.dir, kind)); errors.Is(err, os.ErrNotExist) {
			r.unmarked = append(r.unmarked, passwordMark(previous.dir, kind))
		}
	}
	return r, err
}

func passwordMark(dir string, kind conf.Part) string {
	return conf.PasswordMarkFile(componentDir(dir, kind), kind)
}

// write updates the files to p.
func (r *revision) write(p plan) error {
	err := p.write(nil)
	r.after, _ = readFiles(p.dir) // undo treats an unreadable file as changed
	return err
}

// undo gives each file its former text. If the component has changed the file meanwhile, for example at a
// failover, only the supervisor's directives are reverted.
func (r *revision) undo() error {
	untouched, err := readFiles(r.previous.dir)
	maps.DeleteFunc(untouched, func(file, text string) bool { return text != r.after[file] })
	err = errors.Join(err, r.previous.write(nil))
	for file := range untouched {
		if now, _ := conf.ReadText(file); now != r.before[file] { // a full disk would refuse even the same text
			err = errors.Join(err, conf.WriteText(file, r.before[file]))
		}
	}
	for _, mark := range r.unmarked { // it would refuse the former files
		err = errors.Join(err, os.RemoveAll(mark))
	}
	return err
}

// readFiles returns the texts of the components' files, by path.
func readFiles(dir string) (map[string]string, error) {
	texts := map[string]string{}
	for _, kind := range kinds {
		text, err := conf.ReadText(File(dir, kind))
		if err != nil {
			return nil, err
		}
		texts[File(dir, kind)] = text
	}
	return texts, nil
}
