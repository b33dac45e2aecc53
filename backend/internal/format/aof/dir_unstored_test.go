package aof

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestWriteAgainKeepsContentsAndTime(t *testing.T) {
	name, want, written := filepath.Join(t.TempDir(), "file"), bytes.Repeat([]byte("1234567"), 100000), time.Unix(1e9, 0)
	if err := errors.Join(os.WriteFile(name, want, 0o600), os.Chtimes(name, written, written), OS.WriteAgain(name)); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(name); !bytes.Equal(got, want) {
		t.Errorf("the contents have changed (%v)", err)
	}
	if stat, err := os.Stat(name); err != nil || !stat.ModTime().Equal(written) {
		t.Errorf("the modification time has changed (%v)", err)
	}
}
