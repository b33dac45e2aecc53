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

func TestOnlyANewGroupRefusesACommentAmongItsPasswords(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		passwords string
		refused   bool
	}{{"# comment\nsecret", true}, {"#secret", false}, {"# comment\nsecret", false}} {
		t.Setenv("HOLDFAST_PASSWORD", c.passwords)
		o, err := Parse([]string{"--dir", dir})
		if err == nil {
			err = o.checkLayout()
		}
		if (err != nil) != c.refused {
			t.Errorf("%q: %v", c.passwords, err)
		}
	}
}
