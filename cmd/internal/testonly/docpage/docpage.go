// Package docpage gives tests the manual: they type its commands, and keep its generated pages up to date. Its own
// tests check the links in and into the manual, and the rules of docs/internals/development.md#update-the-manual.
package docpage

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("docs.update", false, "rewrite the generated pages in docs/ instead of comparing them")

// marker separates a page's introduction, which is edited directly, from its generated text.
const marker = "<!-- The rest of this page is generated: see internals/development.md. -->\n\n"

// Check fails the test unless the generated text of docs/name equals want. With -docs.update it rewrites
// the page instead.
func Check(t testing.TB, name, want string) {
	t.Helper()
	path := filepath.Join(moduleRoot(t), "docs", name)
	intro, got, found := strings.Cut(read(t, path), marker)
	switch {
	case !found:
		t.Fatalf("docs/%s lacks the line %q", name, marker)
	case *update:
		if err := os.WriteFile(path, []byte(intro+marker+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("docs/%s is out of date: run %s again with -docs.update, and review the diff", name, t.Name())
	}
}

// Row formats one row of a Markdown table.
func Row(cells ...string) string {
	row := "|"
	for _, cell := range cells {
		row += " " + strings.ReplaceAll(cell, "|", `\|`) + " |"
	}
	return row + "\n"
}

func read(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// moduleRoot returns the nearest directory, at or above the working directory, that contains go.mod.
func moduleRoot(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for !exists(filepath.Join(dir, "go.mod")) {
		if dir == filepath.Dir(dir) {
			t.Fatal("no go.mod above the working directory")
		}
		dir = filepath.Dir(dir)
	}
	return dir
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
