package datadir

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestWhichListOfTokensCounts(t *testing.T) {
	for sender, c := range map[string]struct {
		founding string
		version  uint64
		after    time.Duration
		taken    bool
	}{
		"the leader":       {"f", 6, 0, true},
		"a deposed leader": {"f", 4, time.Second, false},
		"a restored log":   {"f", 4, versionHolds, true},
		"a new log":        {"g", 1, 0, true},
	} {
		var tokens Tokens
		now := time.Now()
		tokens.Learn(TokenList{"f", 5, []string{"old"}}, now)
		if tokens.Learn(TokenList{c.founding, c.version, []string{"new"}}, now.Add(c.after)) != c.taken || tokens.Has("old") == c.taken {
			t.Errorf("the list from %s should be taken: %v", sender, c.taken)
		}
	}
}

func TestTokensOnABadDisk(t *testing.T) {
	var tokens, restarted, damaged Tokens
	dir := t.TempDir()
	tokens.Learn(TokenList{IDs: []string{"a"}}, time.Now())
	if tokens.Save(new(Ledger), os.DevNull) == nil || tokens.Save(new(Ledger), dir) != nil || restarted.Load(dir) != nil || !restarted.Has("a") {
		t.Error("a failed write is not repeated")
	}
	if err := os.WriteFile(filepath.Join(dir, TokensFile), []byte(`{"ids":["a"],"version":"x"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if damaged.Load(dir) == nil || damaged.Has("a") {
		t.Error("a damaged file admits a token")
	}
}
