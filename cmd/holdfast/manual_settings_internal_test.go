package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/internal/docpage"
	"holdfast/cmd/internal/serve"
	"holdfast/conf"
)

var (
	// componentFile matches the first line of a text that is for the file of one component.
	componentFile = regexp.MustCompile(`\A[^\n]*/(node|sentinel|proxy)\.toml`)
	// writtenFile matches a command that writes a TOML file, and the file's text.
	writtenFile = regexp.MustCompile(`(?ms)^(cat [^\n]*\.toml <<[^\n]*\n.*?)^END$`)
	assignment  = regexp.MustCompile(`^[\w.-]+ = `)
)

// No test starts a component with the fragments of files, or with the settings within sentences. The program must at
// least accept them.
func TestManualNamesRealSettings(t *testing.T) {
	checked := 0
	for _, page := range docpage.UsersPages(t) {
		for _, text := range settingsOf(page) {
			checked++
			if err := checkTOML(t, text); err != nil {
				t.Errorf("%s: %v in:\n%s", page.Path, err, text)
			}
		}
	}
	if checked < 40 {
		t.Errorf("only %d texts with settings were found", checked)
	}
	for _, wrong := range []string{
		"max-memory = 1", `maxmemory = "plenty"`, "consistency = fresh", `read-policy = "closest"`, "[proxy]\nappendonly = true",
		"# /etc/holdfast/proxy.toml\nappendonly = true", "# /etc/holdfast/node.toml\npeers = []", "[[monitor]]\nname = \"a\"\nqorum = 2",
	} {
		if checkTOML(t, wrong) == nil {
			t.Errorf("%q passes the check", wrong)
		}
	}
}

// settingsOf returns the TOML texts of a page: its blocks, the files that its commands write, and single assignments.
func settingsOf(page docpage.Page) (texts []string) {
	for _, b := range docpage.Parse(page.Text) {
		if b.Language == "toml" {
			texts = append(texts, b.Text)
		}
		for _, m := range writtenFile.FindAllStringSubmatch(b.Text, -1) {
			texts = append(texts, "# "+m[1]) // the command names the file
		}
	}
	for _, m := range codeSpan.FindAllStringSubmatch(page.Prose(), -1) {
		if text := strings.ReplaceAll(m[1], "\n", " "); assignment.MatchString(text) {
			texts = append(texts, strings.ReplaceAll(text, "[...]", "[]"))
		}
	}
	return texts
}

// checkTOML returns an error if the text has invalid syntax, an unknown key or an invalid value.
func checkTOML(t *testing.T, text string) error {
	file := filepath.Join(t.TempDir(), "manual.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	component := ""
	if m := componentFile.FindStringSubmatch(text); m != nil {
		component = m[1]
	}
	entries, err := conf.ReadEntries(file)
	for _, e := range entries {
		if problem := checkEntry(component, e); problem != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", e.Key, problem))
		}
	}
	return err
}

// checkEntry checks an entry of the named component's file. Without a name, the entry may be for any file.
func checkEntry(component string, e conf.Entry) error {
	if component == "" && slices.Contains(serve.Flags(), "--"+e.Key) {
		return nil
	}
	for name, part := range componentOf {
		key := e.Key
		if component == "" {
			key = strings.TrimPrefix(key, name+".")
		} else if component != name {
			continue
		}
		if d := cmp.Or(conf.Lookup(part, key), conf.Lookup(part, "monitor."+key)); d != nil {
			_, err := e.Text(d)
			return err
		}
	}
	return errors.New("unknown key")
}
