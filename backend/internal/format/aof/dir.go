package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"holdfast/backend/internal/format/damage"
)

// Parts of the names of the manifest and of temporary files, as in Redis's aof.c.
const (
	manifestSuffix = ".manifest"
	tempPrefix     = "temp-"
	tempBase       = "temp-rewriteaof-bg.aof"
)

// DirConfig gives the location and the names of the append-only files.
type DirConfig struct {
	Disk Disk // file system to use; nil means OS
	Root string
	Dir  string // name of the subdirectory of Root that holds the files (appenddirname)
	Name string // common prefix of the file names (appendfilename)
	Log  *slog.Logger
}

// Dir is the directory of the append-only files and their manifest. Its
// methods are safe for concurrent use.
type Dir struct {
	cfg      DirConfig
	disk     Disk
	path     string
	baseSize atomic.Int64 // total size of the files after the last rewrite
	size     atomic.Int64 // bytes of the base and the incremental files

	keepHistory atomic.Bool // do not remove replaced files (aof-disable-auto-gc)
	stored      atomic.Bool // this process has written all of the last file, and no sync has failed since

	mu sync.Mutex // guards the fields below
	m  Manifest
	// baseSeq and incrSeq are the highest sequence numbers ever given to a base file and an
	// incremental file. Numbers are never reused: after a failed sync and a crash, an older manifest
	// may reappear that still lists a file with an earlier number.
	baseSeq int64
	incrSeq int64
	fileID  int64 // identifies the newest incremental file; also changes when that is removed, so that Commit refuses it
	temp    bool  // the incremental file in use is not in the manifest
}

// OpenDir reads the manifest, if there is one. It changes nothing.
func OpenDir(cfg DirConfig) (*Dir, error) {
	if cfg.Disk == nil {
		cfg.Disk = OS
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	d := &Dir{cfg: cfg, disk: cfg.Disk, path: filepath.Join(cfg.Root, cfg.Dir)}
	manifest := d.file(cfg.Name + manifestSuffix)
	text, err := d.read(manifest)
	if errors.Is(err, fs.ErrNotExist) {
		return d, nil
	}
	if err != nil {
		return nil, err
	}
	if d.m, err = ParseManifest(text); err != nil {
		return nil, &damage.Error{File: manifest, Err: fmt.Errorf("%s: %w. %s", manifest, err, ManifestRemedy)}
	}
	if d.m.Base != nil {
		d.baseSeq = d.m.Base.Seq
	}
	if n := len(d.m.Incr); n > 0 {
		d.incrSeq = d.m.Incr[n-1].Seq
	}
	return d, nil
}

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

func (d *Dir) read(name string) ([]byte, error) {
	f, _, err := d.disk.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// Manifest returns the list of the files.
func (d *Dir) Manifest() Manifest {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.m
}

// ManifestName returns the path of the manifest.
func (d *Dir) ManifestName() string { return d.file(d.cfg.Name + manifestSuffix) }

// Size returns the total size of the listed files now and after the last rewrite: aof_current_size and
// aof_base_size.
func (d *Dir) Size() (now, base int64) { return d.size.Load(), d.baseSize.Load() }

// make creates the directory, durably.
func (d *Dir) make() error {
	err := d.disk.MkdirAll(d.path)
	if err == nil {
		err = d.disk.SyncDir(d.cfg.Root)
	}
	if err != nil {
		return fmt.Errorf("Can't open or create append-only dir %s: %w", d.cfg.Dir, err)
	}
	return nil
}

// persist atomically replaces the manifest, on disk and in d, with the given manifest. A crash leaves
// either the old or the new manifest on disk. The caller holds mu.
// If the disk refuses the new manifest's text, persist removes the files in unlisted, which only that manifest needs.
func (d *Dir) persist(next Manifest, unlisted ...string) error {
	temp := d.tempManifest()
	f, err := d.disk.Create(temp)
	if err == nil {
		_, err = f.Write(next.Format())
		if err == nil {
			err = f.Sync()
		}
		err = errors.Join(err, f.Close())
	}
	if err == nil {
		err = d.disk.Rename(temp, d.ManifestName()) // from here on the manifest may list the files, even after an error
	} else {
		for _, name := range unlisted {
			_ = d.disk.Remove(d.file(name))
		}
	}
	if err == nil {
		err = d.disk.SyncDir(d.path)
	}
	if err != nil {
		return fmt.Errorf("cannot write the AOF manifest: %w", err)
	}
	d.m = next
	return nil
}

// Continue opens the last incremental file for writing at its end. If there is none, it creates
// one. The files are on disk when it returns, so a Log may count their contents as durable. If the last
// file could not be written again, the result is an unstoredFile, and nothing is durable before a rewrite.
func (d *Dir) Continue() (File, int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.disk.Remove(d.tempIncr()) // a temporary file may be left over from an interrupted attempt to start the AOF
	if err := d.syncLoaded(); err != nil {
		return nil, 0, fmt.Errorf("cannot sync the append-only files in %s: %w. Repair the disk, or make room on it", d.path, err)
	}
	unstored := d.storeLast()
	f, size, err := d.openLast()
	if err == nil && unstored != nil { // a node must start on a full disk, where even an overwrite can fail
		f = unstoredFile{f, unstored}
	}
	return f, size, err
}

func (d *Dir) openLast() (File, int64, error) {
	n := len(d.m.Incr)
	if n == 0 {
		f, err := d.nextIncr()
		if err == nil {
			d.cfg.Log.Info(fmt.Sprintf("Creating AOF incr file %s on server start", d.m.Incr[0].Name))
		}
		return f, 0, err
	}
	name := d.m.Incr[n-1].Name
	f, size, err := d.disk.Append(d.file(name))
	if err != nil {
		return nil, 0, fmt.Errorf("Can't open the append-only file %s: %w", name, err)
	}
	d.cfg.Log.Info(fmt.Sprintf("Opening AOF incr file %s on server start", name))
	return f, size, nil
}

// syncLoaded syncs the files that Load reads. What a killed process has written, or an operator has copied, can be
// read although it is not on disk yet.
func (d *Dir) syncLoaded() error {
	parts := d.m.Loaded()
	if len(parts) == 0 {
		return nil
	}
	for _, p := range parts {
		if err := d.disk.Sync(d.file(p.Name)); err != nil {
			return err
		}
	}
	return errors.Join(d.disk.Sync(d.ManifestName()), d.disk.SyncDir(d.path))
}

// NextIncr creates the next incremental file and adds it to the manifest. All later writes go to the
// new file.
func (d *Dir) NextIncr() (File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.nextIncr()
	if err == nil {
		d.cfg.Log.Info(fmt.Sprintf("Creating AOF incr file %s on background rewrite", d.m.Incr[len(d.m.Incr)-1].Name))
	}
	return f, err
}

func (d *Dir) nextIncr() (File, error) {
	if err := d.make(); err != nil {
		return nil, err
	}
	p := d.incr()
	f, err := d.create(p.Name)
	if err != nil {
		return nil, err
	}
	d.incrSeq = p.Seq
	next := d.m
	next.Incr = append(append([]Part(nil), d.m.Incr...), p)
	if n := len(d.m.Incr); n > 0 {
		next.Incr[n-1].Size = d.sizeOf(d.m.Incr[n-1:])
	}
	if err := d.persist(next); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	d.temp = false
	d.fileID++
	return f, nil
}

func (d *Dir) incr() Part {
	seq := d.incrSeq + 1
	return Part{fmt.Sprintf("%s.%d.incr.aof", d.cfg.Name, seq), seq, Incr, 0}
}

func (d *Dir) create(name string) (File, error) {
	f, err := d.disk.Create(d.file(name))
	if err == nil {
		if err = d.disk.SyncDir(d.path); err != nil {
			f.Close()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("Can't open the append-only file %s: %w", name, err)
	}
	return f, nil
}

func (d *Dir) tempIncr() string { return d.file(tempPrefix + d.cfg.Name + ".incr") }

// TempIncr creates an incremental file under a temporary name. The manifest does not list it, because
// the base file that it continues has not been written yet. The listed files stay unchanged until
// Commit adds that base.
func (d *Dir) TempIncr() (File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.make(); err != nil {
		return nil, err
	}
	_ = d.disk.Remove(d.tempIncr()) // remove instead of truncating: an earlier Log may still have the file open
	f, err := d.create(filepath.Base(d.tempIncr()))
	if err == nil {
		d.temp = true
		d.fileID++
	}
	return f, err
}

// FileID returns the id of the incremental file that was created or opened last, or 0 if there was
// none.
func (d *Dir) FileID() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fileID
}

// DropTemp removes the temporary incremental file with the given FileID, unless Commit has added it to
// the manifest. The Log that wrote the file must have ended. If another Log has created a newer file
// since, DropTemp does nothing.
func (d *Dir) DropTemp(file int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.temp && d.fileID == file {
		d.cfg.Log.Info(fmt.Sprintf("Removing the temp incr aof file %s in the background", filepath.Base(d.tempIncr())))
		_ = d.disk.Remove(d.tempIncr())
		d.temp = false
		d.fileID++
	}
}
