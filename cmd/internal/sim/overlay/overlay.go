// Package overlay changes source files for one build, through go build -overlay. It connects the installed Go to the
// simulated kernel, and plants faults in the product. Neither needs a switch in the product or a copy of Go's source.
//
// The files below testdata/std are added to the standard library, and those below testdata/module to this module.
package overlay

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

//go:embed testdata
var additions embed.FS

// Overlay maps the absolute path of each changed or added file to its text.
type Overlay map[string]string

// New returns the overlay without which no simulation runs. Its arguments are the roots of Go and of this module.
func New(goroot, module string) (Overlay, error) {
	o, std := Overlay{}, filepath.Join(goroot, "src")
	for dir, root := range map[string]string{"testdata/std": std, "testdata/module": module} {
		if err := o.add(dir, root); err != nil {
			return nil, err
		}
	}
	return o, errors.Join(o.Apply(std, kernelEdits), o.Apply(module, moduleEdits))
}

// MakeReplayable lets the seed decide all that Go leaves to chance. After an error, the overlay is unchanged.
func (o Overlay) MakeReplayable(goroot string) error {
	return o.Apply(filepath.Join(goroot, "src"), replayEdits)
}

func (o Overlay) add(dir, root string) error {
	return fs.WalkDir(additions, dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := additions.ReadFile(path)
		o[root+strings.TrimPrefix(path, dir)] = string(text)
		return err
	})
}

// Apply makes all edits to the files below root, or none.
func (o Overlay) Apply(root string, edits []Edit) error {
	edited := maps.Clone(o)
	for _, e := range edits {
		path := filepath.Join(root, e.File)
		text, err := edited.read(path)
		if err == nil {
			edited[path], err = e.apply(text)
		}
		if err != nil {
			return fmt.Errorf("cannot edit %s: %w", path, err)
		}
	}
	maps.Copy(o, edited)
	return nil
}

func (o Overlay) read(path string) (string, error) {
	if text, ok := o[path]; ok {
		return text, nil
	}
	text, err := os.ReadFile(path)
	return string(text), err
}

// Write stores the overlay in dir, and returns the file for go build -overlay.
func (o Overlay) Write(dir string) (string, error) {
	replace := map[string]string{}
	for path, text := range o {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	index, _ := json.Marshal(map[string]any{"Replace": replace}) // strings always encode
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, index, 0o600)
}
