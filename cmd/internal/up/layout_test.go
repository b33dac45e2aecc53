package up

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/cmd/internal/supervise"
)

func TestRefusesTheDirectoryOfAMachine(t *testing.T) {
	o := Defaults()
	o.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(o.Dir, supervise.MachineFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(o, "missing", io.Discard)
	if err == nil {
		err = s.Run(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), "belongs to holdfast serve") {
		t.Errorf("got %v", err)
	}
}
