package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// inDir makes a directory with an id.
func inDir(t *testing.T) (dir, id string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "d")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadID(dir); !errors.Is(err, ErrNoID) {
		t.Fatalf("an empty directory: %v", err)
	}
	id = NewID()
	err := WriteID(dir, id, nil)
	if err != nil || len(id) != 40 {
		t.Fatalf("new id %q, %v", id, err)
	}
	return dir, id
}

func TestIDOutlivesAMove(t *testing.T) {
	dir, id := inDir(t)
	moved := dir + "-moved"
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadID(moved); got != id || err != nil {
		t.Errorf("got %q, %v, want %q", got, err, id)
	}
}

func TestCopiesHaveNoID(t *testing.T) {
	dir, id := inDir(t)
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadID(copied); !errors.Is(err, ErrCopied) {
		t.Errorf("a copy: %v", err)
	}
	// Another node's file written over this one, as cp does it.
	other, _ := inDir(t)
	text, err := os.ReadFile(filepath.Join(other, IDFile))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, IDFile), text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ReadID(dir); !errors.Is(err, ErrCopied) {
		t.Errorf("another node's file over the own: %v", err)
	}
	next := NewID()
	if err := WriteID(copied, next, nil); err != nil || next == id {
		t.Errorf("the copy's new id %q, %v", next, err)
	}
	if _, err := ReadID(copied); err != nil {
		t.Errorf("the copy with a new id: %v", err)
	}
}

func TestUnreadableID(t *testing.T) {
	for _, text := range []string{"", "{", `{"id":"ab"}`, `{}`} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, IDFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if id, err := ReadID(dir); id != "" || err == nil || errors.Is(err, ErrNoID) {
			t.Errorf("%q was read as %q, %v", text, id, err)
		}
	}
}
