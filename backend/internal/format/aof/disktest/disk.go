// Package disktest provides an in-memory disk for tests. A simulated crash loses unsynced data.
package disktest

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"holdfast/backend/internal/format/aof"
)

// ErrFull is the error of writes to a full disk.
var ErrFull error = syscall.ENOSPC

// Disk is an aof.Disk in memory. The name of a file and its content become durable separately:
// SyncDir keeps the names in a directory, Sync the bytes of a file. It is safe for concurrent use.
type Disk struct {
	mu      sync.Mutex
	names   map[string]*inode
	durable map[string]*inode
	room    int64 // free space in bytes; negative means unlimited
	failing bool  // syncs fail
	slow    time.Duration
	held    chan struct{} // Sync blocks until this channel is closed; nil unless Hold is in effect
	holding int           // number of Sync calls blocked by Hold
	syncs   int
	dead    bool
}

type inode struct {
	data   []byte
	synced []byte
}

// New returns an empty disk without a limit.
func New() *Disk {
	return &Disk{names: make(map[string]*inode), durable: make(map[string]*inode), room: -1}
}

// Limit sets the free space in bytes; negative means unlimited. The write that exceeds it is a short
// write.
func (d *Disk) Limit(room int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room = room
}

// FailSyncs makes every Sync fail and forget the bytes that it should have kept.
func (d *Disk) FailSyncs(fail bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing = fail
}

// Slow delays every Sync by the given duration.
func (d *Disk) Slow(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = by
}

// Hold makes every Sync that begins wait until release is called.
func (d *Disk) Hold() (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	held := make(chan struct{})
	d.held = held
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.held = nil
		close(held)
	}
}

// Holding returns the number of Sync calls that Hold is currently blocking.
func (d *Disk) Holding() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.holding
}

// Syncs returns how many files were synced.
func (d *Disk) Syncs() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs
}

// Crash returns the disk that the machine finds after a power failure. Each file keeps its synced data
// and a random prefix of the rest. The old disk fails from now on.
func (d *Disk) Crash(luck *rand.Rand) *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dead = true
	after := New()
	for name, f := range d.durable {
		data := bytes.Clone(f.synced)
		if rest := len(f.data) - len(f.synced); rest > 0 && luck != nil && bytes.HasPrefix(f.data, f.synced) {
			data = append(data, f.data[len(f.synced):len(f.synced)+luck.IntN(rest+1)]...)
		}
		after.names[name] = &inode{data: data, synced: bytes.Clone(data)}
		after.durable[name] = after.names[name]
	}
	return after
}

// Read returns the current bytes of a file, or nil if it does not exist.
func (d *Disk) Read(name string) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.names[name]; f != nil {
		return bytes.Clone(f.data)
	}
	return nil
}

// Put creates a durable file.
func (d *Disk) Put(name string, data []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &inode{data: bytes.Clone(data), synced: bytes.Clone(data)}
	d.names[name], d.durable[name] = f, f
}

// Names lists the files.
func (d *Disk) Names() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.names {
		names = append(names, name)
	}
	return names
}

var errDead = errors.New("the machine has crashed")

func (d *Disk) alive() error {
	if d.dead {
		return errDead
	}
	return nil
}

// MkdirAll implements aof.Disk. It does nothing, because the disk has no directories, only names.
func (d *Disk) MkdirAll(string) error { return nil }

// Create implements aof.Disk.
func (d *Disk) Create(name string) (aof.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := new(inode)
	d.names[name] = f
	return &file{d, f}, d.alive()
}

// Scratch implements aof.Disk.
func (d *Disk) Scratch(string) (aof.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &file{d, new(inode)}, d.alive()
}

// Append implements aof.Disk.
func (d *Disk) Append(name string) (aof.File, int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.names[name]
	if f == nil {
		f = new(inode)
		d.names[name] = f
	}
	return &file{d, f}, int64(len(f.data)), d.alive()
}

// Open implements aof.Disk.
func (d *Disk) Open(name string) (aof.Contents, int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.names[name]
	if f == nil {
		return nil, 0, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return contents{bytes.NewReader(bytes.Clone(f.data))}, int64(len(f.data)), d.alive()
}

type contents struct{ *bytes.Reader }

func (contents) Close() error { return nil }

// Truncate implements aof.Disk. Its effect is durable at once.
func (d *Disk) Truncate(name string, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.names[name]
	if f == nil {
		return fs.ErrNotExist
	}
	f.data = f.data[:size]
	f.synced = bytes.Clone(f.data)
	return d.alive()
}

// Rename implements aof.Disk.
func (d *Disk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.names[from]
	if f == nil {
		return fs.ErrNotExist
	}
	delete(d.names, from)
	d.names[to] = f
	return d.alive()
}

// Remove implements aof.Disk.
func (d *Disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[name] == nil {
		return fs.ErrNotExist
	}
	delete(d.names, name)
	return d.alive()
}

// WriteAgain implements aof.Disk. On a full disk it fails, as with copy-on-write.
func (d *Disk) WriteAgain(name string) error {
	d.mu.Lock()
	full := d.room == 0
	d.mu.Unlock()
	if full {
		return ErrFull
	}
	return d.Sync(name)
}

// SyncDir implements aof.Disk.
func (d *Disk) SyncDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dead {
		return errDead
	}
	for name := range d.durable {
		if filepath.Dir(name) == filepath.Clean(dir) {
			delete(d.durable, name)
		}
	}
	for name, f := range d.names {
		if filepath.Dir(name) == filepath.Clean(dir) {
			d.durable[name] = f
		}
	}
	return nil
}

type file struct {
	d *Disk
	f *inode
}

// Write appends p, or as much of it as there is room for.
func (f *file) Write(p []byte) (int, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	n := len(p)
	err := f.d.alive()
	if err == nil && f.d.room >= 0 {
		if int64(n) > f.d.room {
			n, err = int(f.d.room), ErrFull
		}
		f.d.room -= int64(n)
	}
	if err == errDead {
		return 0, err
	}
	f.f.data = append(f.f.data, p[:n]...)
	return n, err
}

// WriteAt overwrites bytes that the file already has. On a full disk it fails, as with copy-on-write. It then damages
// those bytes, because a caller may assume nothing about them.
func (f *file) WriteAt(p []byte, at int64) (int, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if err := f.d.alive(); err != nil {
		return 0, err
	}
	if at+int64(len(p)) > int64(len(f.f.data)) { // a failed sync has dropped them
		return 0, errors.New("input/output error")
	}
	if f.d.room == 0 {
		clear(f.f.data[at:][:len(p)])
		return 0, ErrFull
	}
	return copy(f.f.data[at:], p), nil
}

func (f *file) Sync() error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	size := len(f.f.data) // does not include what is written during the sync
	if slow := f.d.slow; slow > 0 {
		f.d.mu.Unlock()
		time.Sleep(slow)
		f.d.mu.Lock()
	}
	if held := f.d.held; held != nil {
		f.d.holding++
		f.d.mu.Unlock()
		<-held
		f.d.mu.Lock()
		f.d.holding--
	}
	switch {
	case f.d.dead:
		return errDead
	case f.d.failing:
		f.f.data = bytes.Clone(f.f.synced) // like a kernel that drops the bytes it could not write
		return errors.New("input/output error")
	}
	f.d.syncs++
	f.f.synced = bytes.Clone(f.f.data[:min(size, len(f.f.data))])
	return nil
}

func (f *file) Truncate(size int64) error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.d.dead {
		return errDead
	}
	size = min(size, int64(len(f.f.data)))
	if f.d.room >= 0 {
		f.d.room += int64(len(f.f.data)) - size
	}
	f.f.data = f.f.data[:size]
	return nil
}

func (f *file) Close() error { return nil }

// Sync implements aof.Disk.
func (d *Disk) Sync(name string) error {
	f, _, err := d.Append(name)
	if err != nil {
		return err
	}
	return f.Sync()
}
