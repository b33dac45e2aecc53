package userconf

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestErrorsQuoteNoPassword(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	check := func(line string, s Source, want string) {
		t.Helper()
		_, atStart := s.Start(slog.New(slog.DiscardHandler))
		_, atReload := s.All()
		for _, err := range []error{atStart, atReload} {
			if err == nil || strings.Contains(err.Error(), "Hush") || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %s", line, err, want)
			}
		}
	}
	for line, want := range map[string]string{
		"bob on Hush ~*":       "rule 2 after the name: Syntax error",
		"bob  on  >a  Hush#1":  "rule 3 after the name: Syntax error",
		"bob (~a +get) +Hush=": "rule 2 after the name: Unknown command",
		"bob on (Hush)":        "rule 2 after the name: Syntax error",
		"bob on (Hush":         "Unmatched parenthesis",
		"bob\ton\t>Hush\"":     "bob",
		"bob on +nosuch":       "'+nosuch': Unknown command",
	} {
		check(line, Source{Lines: []string{line}}, want)
		if err := os.WriteFile(file, []byte("user "+line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		check(line, Source{File: file}, want)
	}
}
