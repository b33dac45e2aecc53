package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
)

// nodeFiles is the open data files of a node, in the order in which they are loaded. They stay readable
// when a rewrite removes them.
type nodeFiles struct {
	name         string // path of the manifest, or of the only file
	parts        []nodeFile
	hasBase      bool // the first file is the state at one moment, so only all of it can be restored
	onlySnapshot bool // the file is not an append-only file
}

// nodeFile is a file, up to the size that it had when it was opened.
type nodeFile struct {
	*os.File
	size     int64
	modified time.Time
	listed   aof.Part // its line in the manifest, if there is one
}

// lastSecond returns a second after which nothing was written to the file. The clock of a file system lags
// by up to a tick of the kernel.
func (f nodeFile) lastSecond() int64 { return f.modified.Add(20 * time.Millisecond).Unix() }

func (f nodeFile) isSnapshot() bool { return strings.HasSuffix(f.Name(), ".rdb") }

func openSnapshotFile(path string) (*nodeFiles, error) {
	files := &nodeFiles{name: path, hasBase: true, onlySnapshot: true}
	return files, files.add(path)
}

// openLogFiles opens append-only files. It starts again if a rewrite changes the manifest meanwhile.
func openLogFiles(path string) (*nodeFiles, error) {
	if !strings.HasSuffix(path, manifestSuffix) {
		files := &nodeFiles{name: path}
		return files, files.add(path)
	}
	const attempts = 100
	for range attempts {
		before, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		files := &nodeFiles{name: path}
		err = files.addListed(before)
		after, _ := os.ReadFile(path) // the next attempt reports an error
		unchanged := bytes.Equal(before, after)
		if unchanged && err == nil {
			return files, nil
		}
		if err = errors.Join(err, files.close()); unchanged {
			return nil, fmt.Errorf("cannot open the files of %s: %w", path, err)
		}
	}
	return nil, fmt.Errorf("%s changes all the time: try again", path)
}

func (f *nodeFiles) addListed(manifest []byte) error {
	m, err := aof.ParseManifest(manifest)
	if err != nil {
		return err
	}
	listed := m.Loaded()
	f.hasBase = m.Base != nil
	if len(listed) == 0 {
		return errors.New("it lists no file")
	}
	for _, part := range listed {
		if err := f.add(filepath.Join(filepath.Dir(f.name), part.Name)); err != nil {
			return err
		}
		f.parts[len(f.parts)-1].listed = part
	}
	return nil
}

func (f *nodeFiles) add(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	stat, err := file.Stat()
	if encryption.IsEncrypted(file) {
		err = fmt.Errorf("%s is encrypted: give the backup's URL instead, or decrypt the file with age -d", path)
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	f.parts = append(f.parts, nodeFile{File: file, size: stat.Size(), modified: stat.ModTime()})
	return nil
}

func (f *nodeFiles) close() (err error) {
	for _, part := range f.parts {
		err = errors.Join(err, part.Close())
	}
	return err
}

func (f *nodeFiles) last() nodeFile { return f.parts[len(f.parts)-1] }

// bytesUpTo returns the size of the files before a place.
func (f *nodeFiles) bytesUpTo(m place) int64 {
	size := m.end
	for _, part := range f.parts[:m.file] {
		size += part.size
	}
	return size
}

// readUpTo returns the files before a place as one. Each file begins in database 0.
func (f *nodeFiles) readUpTo(ctx context.Context, m place, progress io.Writer) io.Reader {
	var all []io.Reader
	for i, part := range f.parts[:m.file+1] {
		if i > 0 {
			all = append(all, bytes.NewReader(resp.AppendCommand(nil, "SELECT", "0")))
		}
		if i == m.file {
			part.size = m.end
		}
		all = append(all, part.read(ctx, progress))
	}
	return io.MultiReader(all...)
}

// verifyBase checks the snapshot that the files begin with, of which nodeScanner reads only the header.
func (f *nodeFiles) verifyBase(ctx context.Context, progress io.Writer) error {
	base := f.parts[0]
	if !base.isSnapshot() {
		return nil
	}
	scratch, err := store.New(1)
	if err != nil {
		return err
	}
	defer scratch.Close()
	const mostDatabases = 1 << 20
	grow := func(s *store.Store, db uint64) error { s.Grow(int(min(db, mostDatabases)) + 1); return nil }
	if _, err := rdb.Verify(base.read(ctx, progress), scratch, rdb.Watch{Database: grow}); err != nil {
		return fmt.Errorf("%s: %w", base.Name(), err)
	}
	return nil
}

// read returns a reader from the beginning of the file. progress may be nil.
func (f nodeFile) read(ctx context.Context, progress io.Writer) io.Reader {
	var r io.Reader = &nodeFileReader{ctx: ctx, file: f}
	if progress != nil {
		r = io.TeeReader(r, progress)
	}
	return r
}

type nodeFileReader struct {
	ctx  context.Context
	file nodeFile
	at   int64
}

// Read fails if the file has shrunk, as it does when a node discards writes that its new master lacks.
func (r *nodeFileReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	if r.at == r.file.size {
		return 0, io.EOF
	}
	n, err := r.file.ReadAt(p[:min(int64(len(p)), r.file.size-r.at)], r.at)
	if r.at += int64(n); err == io.EOF {
		err = fmt.Errorf("%s was truncated while it was read: try again", r.file.Name())
	}
	return n, err
}
