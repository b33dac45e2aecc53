package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"holdfast/conf"
)

// TokensFile is the name of the file in a node's data directory that stores its TokenList.
const TokensFile = "tokens"

// TokenList names the tokens with which proxies may connect. It has no secret.
type TokenList struct {
	Founding string   `json:"founding"` // of the sentinels that sent it
	Version  uint64   `json:"version"`
	IDs      []string `json:"ids"`
}

// versionHolds is how long a list is not replaced by a lower version, which a deposed leader may send. The leader
// repeats its list more often. The limit lets sentinels whose log was restored from a copy still revoke tokens.
const versionHolds = 5 * time.Second

// Tokens holds the last list from the sentinels, which stays valid without them. It is safe for concurrent use.
type Tokens struct {
	mu      sync.Mutex
	list    TokenList
	heardAt time.Time
	unsaved bool
	saving  bool
}

// Load reads the file in dir, before any other call. After an error no token is valid.
func (t *Tokens) Load(dir string) error {
	err := conf.ReadCheckedJSON(filepath.Join(dir, TokensFile), &t.list)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	t.list, t.unsaved = TokenList{}, true
	return err
}

// Has reports whether a token is valid.
func (t *Tokens) Has(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.list.IDs, id)
}

// Founding returns that of the current list.
func (t *Tokens) Founding() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.list.Founding
}

// Learn takes a list unless it is outdated, and reports whether the valid tokens have changed.
func (t *Tokens) Learn(l TokenList, now time.Time) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l.Founding == t.list.Founding && l.Version < t.list.Version && now.Sub(t.heardAt) < versionHolds {
		return false
	}
	changed = !slices.Equal(l.IDs, t.list.IDs)
	t.list, t.heardAt, t.unsaved = l, now, t.unsaved || changed
	return changed
}

// Save brings the file in dir up to date. If another call is doing that, it returns at once, so that a disk that hangs
// holds only one goroutine.
func (t *Tokens) Save(files *Ledger, dir string) (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.unsaved && !t.saving && err == nil {
		b := conf.CheckedJSON(t.list)
		t.unsaved, t.saving = false, true
		t.mu.Unlock()
		err = files.WriteContent(filepath.Join(dir, TokensFile), b)
		t.mu.Lock()
		t.unsaved, t.saving = t.unsaved || err != nil, false
	}
	return err
}
