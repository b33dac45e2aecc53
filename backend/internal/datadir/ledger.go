package datadir

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"holdfast/conf"
)

// Ledger knows how a node has left each of its files, and so notices a change by anybody else. Every write and removal
// of such a file must go through the Ledger, which first has a foreign file moved out of the way.
//
// A Ledger is safe for concurrent use. Only calls for the same path wait for each other's disk.
type Ledger struct {
	// Vacate is called for a path at which somebody has deleted or replaced the node's file, or has put one. It must
	// move away what is there, or return an error. If Vacate is nil, the Ledger protects nothing.
	Vacate func(path string) error

	mu      sync.Mutex
	entries map[string]*entry
	aliases map[string]string // by other names of a directory, the name in entries
}

// ErrShared is the answer of Ledger.Vacate for a file that other nodes may write too. The Ledger accepts their change.
var ErrShared = errors.New("another node uses the same file")

// entry is what a Ledger knows of one path.
type entry struct {
	lacking  atomic.Bool // the node's file is gone, and no new one has been written
	replaced atomic.Bool // a foreign file was found since the last Write began

	mu      sync.Mutex // held during the I/O
	known   bool
	stamp   Stamp
	rewrite func() error // writes the file again; nil if its owner does that, or nobody
}

// lock returns the locked entry of path. Whatever is at a new path counts as the node's own.
func (l *Ledger) lock(path string) *entry {
	e := l.entry(path)
	e.mu.Lock()
	if !e.known {
		e.known, e.stamp = true, StampOf(path)
	}
	return e
}

func (l *Ledger) entry(path string) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if dir, ok := l.aliases[filepath.Dir(path)]; ok {
		path = filepath.Join(dir, filepath.Base(path))
	}
	if l.entries == nil {
		l.entries = map[string]*entry{}
	}
	if l.entries[path] == nil {
		l.entries[path] = new(entry)
	}
	return l.entries[path]
}

// Alias declares that name leads to dir. Otherwise a write under one name would look foreign under the other.
func (l *Ledger) Alias(name, dir string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.aliases == nil {
		l.aliases = map[string]string{}
	}
	l.aliases[filepath.Clean(name)] = dir
}

// Adopt takes what is now at path for the node's own. rewrite, which may be nil, writes that file again.
func (l *Ledger) Adopt(path string, rewrite func() error) {
	e := l.lock(path)
	defer e.mu.Unlock()
	e.stamp, e.rewrite = StampOf(path), rewrite
	e.lacking.Store(false)
}

// AdoptStateFiles adopts the state files that an earlier process has left in dir, except the node ID. Evidence of which
// writes the node has is never written again, because only that process could vouch for it.
func (l *Ledger) AdoptStateFiles(dir string) {
	for _, name := range []string{ProofFile, AloneFile, CutoffFile, SetupFile} {
		l.Adopt(filepath.Join(dir, name), nil)
	}
	for _, name := range []string{PromiseFile, SentinelsFile, TokensFile, siteFile, ComparisonFile} {
		path := filepath.Join(dir, name)
		var rewrite func() error
		if content, err := os.ReadFile(path); err == nil {
			rewrite = func() error { return conf.WriteAtomic(path, content, 0o600) }
		}
		l.Adopt(path, rewrite)
	}
}

// Write calls write, which replaces the file at path. Restore calls it again if that file is lost.
func (l *Ledger) Write(path string, write func() error) error {
	e := l.lock(path)
	defer e.mu.Unlock()
	e.replaced.Store(false)
	err := l.change(path, e, write)
	if err == nil {
		e.rewrite = write
	}
	return err
}

// WriteContent is like Write for a private file with the given content.
func (l *Ledger) WriteContent(path string, content []byte) error {
	return l.Write(path, func() error { return conf.WriteAtomic(path, content, 0o600) })
}

// Update calls write, which changes the file at path. If that file is lost, its owner learns so from Lacks.
func (l *Ledger) Update(path string, write func() error) error {
	e := l.lock(path)
	defer e.mu.Unlock()
	return l.change(path, e, write)
}

// Remove durably removes the file at path, if there is one.
func (l *Ledger) Remove(path string) error {
	e := l.lock(path)
	defer e.mu.Unlock()
	e.rewrite = nil
	defer e.lacking.Store(false)
	return l.change(path, e, func() error {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return conf.SyncDir(filepath.Dir(path))
	})
}

// Restore undoes what others have done at path, as far as the Ledger can.
func (l *Ledger) Restore(path string) error {
	e := l.lock(path)
	defer e.mu.Unlock()
	if err := l.vacate(path, e); err != nil || !e.awaitsRewrite() {
		return err
	}
	return l.change(path, e, e.rewrite)
}

func (l *Ledger) change(path string, e *entry, write func() error) error {
	if err := l.vacate(path, e); err != nil {
		return err
	}
	err := write()
	e.stamp = StampOf(path)
	if e.stamp.Exists() {
		e.lacking.Store(false)
	}
	return err
}

func (l *Ledger) vacate(path string, e *entry) error {
	if l.Vacate == nil || e.intact(path) {
		return nil
	}
	if StampOf(path).Exists() {
		e.replaced.Store(true)
	}
	switch err := l.Vacate(path); {
	case errors.Is(err, ErrShared):
		e.stamp = StampOf(path)
	case err != nil:
		return err
	case e.stamp.Exists():
		e.stamp = Stamp{}
		e.lacking.Store(true)
	}
	return nil
}

func (e *entry) intact(path string) bool {
	now := e.stamp.Refresh(path)
	if !now.SameVersion(e.stamp) {
		return false
	}
	e.stamp = now
	return true
}

func (e *entry) awaitsRewrite() bool { return e.lacking.Load() && e.rewrite != nil }

// Disturbed reports whether Restore has work to do at path.
func (l *Ledger) Disturbed(path string) bool {
	e := l.lock(path)
	defer e.mu.Unlock()
	return e.awaitsRewrite() || !e.intact(path)
}

// Lacks reports whether the node's file at path was found lost, and has not been written since. It does no I/O.
func (l *Ledger) Lacks(path string) bool { return l.entry(path).lacking.Load() }

// Replaced reports whether a foreign file was found at path since the last Write began. It does no I/O.
func (l *Ledger) Replaced(path string) bool { return l.entry(path).replaced.Load() }

// Paths returns the paths that the Ledger knows, in order.
func (l *Ledger) Paths() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.entries))
}
