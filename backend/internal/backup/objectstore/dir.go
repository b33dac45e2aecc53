package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"holdfast/conf"
)

// Dir is a Store in a directory, its root. Only the owner can read what it creates.
type Dir string

const (
	// Put writes a file with this prefix in the root, and then renames it. All leftovers of crashes are thus in one
	// small directory, where the next Put finds them.
	unfinishedPrefix = ".holdfast-put-"
	// An unfinished file that has not grown for this long belongs to no running Put.
	unfinishedLife = time.Hour
)

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// Put implements Store.
func (d Dir) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := cmp.Or(checkNames(name), ctx.Err()); err != nil {
		return err
	}
	return d.explain(d.put(ctx, name, io.NewSectionReader(body, 0, size)))
}

func (d Dir) put(ctx context.Context, name string, body *io.SectionReader) error {
	if err := makeDirs(d.path("")); err != nil {
		return err
	}
	file, err := os.CreateTemp(string(d), unfinishedPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	d.removeLeftovers(file)
	if err = copyBody(ctx, file, body); err == nil {
		err = file.Sync()
	}
	if err := cmp.Or(err, file.Close()); err != nil {
		return err
	}
	return d.publish(file.Name(), name)
}

// publish gives a finished file its name, durably.
func (d Dir) publish(file, name string) (err error) {
	for range 10 { // Delete removes a directory that is empty, even one that was just made
		if err = makeDirs(d.path(path.Dir(name))); err == nil {
			err = os.Rename(file, d.path(name))
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	for err == nil && name != "." { // another Put may have made a directory on the way, and not synced it yet
		name = path.Dir(name)
		err = conf.SyncDir(d.path(name))
	}
	return err
}

// makeDirs is like os.MkdirAll, but the new directories survive a power failure.
func makeDirs(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := makeDirs(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return conf.SyncDir(filepath.Dir(dir))
}

// removeLeftovers removes the unfinished files of processes that crashed. It takes the time from a new file, because
// a file server has its own clock. What it fails to remove waits for the next Put.
func (d Dir) removeLeftovers(fresh *os.File) {
	now, err := fresh.Stat()
	if err != nil {
		return
	}
	entries, _ := os.ReadDir(string(d))
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), unfinishedPrefix) {
			continue
		}
		if info, err := entry.Info(); err == nil && now.ModTime().Sub(info.ModTime()) > unfinishedLife {
			_ = os.Remove(d.path(entry.Name()))
		}
	}
}

// Get implements Store.
func (d Dir) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := cmp.Or(checkNames(name), ctx.Err()); err != nil {
		return nil, err
	}
	file, err := os.Open(d.path(name))
	if err != nil {
		return nil, blameFile(d.explain(err))
	}
	return fileReader{ctx, file}, nil
}

// blameFile adds ErrUnreadable to an error that may concern only one file.
func blameFile(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EIO) {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return err
}

// Stat implements Store.
func (d Dir) Stat(ctx context.Context, name string) error { return closed(d.Get(ctx, name)) }

// closed closes an object that has just been opened.
func closed(object io.Closer, err error) error {
	if err != nil {
		return err
	}
	return object.Close()
}

// Entries implements Store.
func (d Dir) Entries(ctx context.Context, dir string) (names []string, _ error) {
	prefix, err := listPrefix(dir)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(d.path(prefix))
	for _, entry := range entries {
		switch name := entry.Name(); {
		case !validName(name) || name == "lost+found": // which belongs to root
		case entry.IsDir():
			names = append(names, name+"/")
		default:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, d.explain(unlessMissing(err))
}

// fileReader reads a file until a context ends.
type fileReader struct {
	ctx context.Context
	io.ReadCloser
}

func (r fileReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.ReadCloser.Read(p)
	return n, blameFile(err)
}

// List implements Store. It skips what vanishes meanwhile.
func (d Dir) List(ctx context.Context, dir string) (objects []Object, _ error) {
	entries, err := d.Entries(ctx, dir)
	for _, entry := range entries {
		name := path.Join(dir, entry)
		info, err := os.Stat(d.path(name))
		var found []Object
		switch {
		case err != nil:
			err = d.explain(err)
		case info.Mode().IsRegular():
			found = []Object{{name, info.Size(), info.ModTime(), false}}
		case strings.HasSuffix(entry, "/"):
			if found, err = d.List(ctx, name); errors.Is(err, fs.ErrPermission) {
				found, err = []Object{{path.Join(name, Unlisted), 0, info.ModTime(), true}}, nil
			}
		}
		if err := cmp.Or(unlessMissing(err), ctx.Err()); err != nil {
			return nil, err
		}
		objects = append(objects, found...)
	}
	return objects, err
}

// Delete implements Store. It also removes the directories below the root that become empty.
func (d Dir) Delete(ctx context.Context, names ...string) (refused error) {
	if err := checkNames(names...); err != nil {
		return err
	}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		refused = cmp.Or(refused, unlessMissing(os.Remove(d.path(name))))
		for dir := path.Dir(name); dir != "." && syscall.Rmdir(d.path(dir)) == nil; {
			dir = path.Dir(dir)
		}
	}
	return d.explain(refused)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// explain adds the remedy to the errors that have one.
func (d Dir) explain(err error) error {
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w; make room in %s, or shorten backup-retention", err, d)
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w; mount it for writing; under systemd, create the directory for the unit's user, add ReadWritePaths=-%s with systemctl edit, and restart", err, d)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; this process runs as user %d, who needs access to %s", err, os.Geteuid(), d)
	}
	return err
}
