package aof

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// No write need follow that sync, as when the node is about to exit.
func TestOverwritingIsNoticedDuringABackgroundSync(t *testing.T) {
	path := filepath.Join(t.TempDir(), "appendonly.aof.1.incr.aof")
	file, err := OS.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	l := &Log{file: file, background: new(backgroundSync)}
	l.exclusive.Store(true)
	if l.Overwritten() {
		t.Fatal("an intact file counts as overwritten")
	}
	if err := os.WriteFile(path, []byte("foreign"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !l.Overwritten() {
		t.Error("the overwritten file counts as intact")
	}
	if at, err := file.(io.Seeker).Seek(0, io.SeekCurrent); at != l.size || err != nil {
		t.Errorf("the check has moved the file's position to %d: %v", at, err)
	}
}
