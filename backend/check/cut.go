package check

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/backend/internal/format/aof"
	"holdfast/conf"
)

// dropAdvice tells how to make a file the last one.
const dropAdvice = "first move the later files aside and remove them from the manifest, together with any checksum line"

// repair cuts the files at a fault of the i-th. As in Redis, that must be the last file, unless a checksum shows that
// the manifest lists the right ones.
func (l *listing) repair(i int, f *Fault, report *AOFReport) (err error) {
	switch last := l.files[i].Last; {
	case !f.repairable, errors.As(f, new(*aof.Gap)) && !l.verified():
		return fmt.Errorf("%w; truncating the file cannot repair it: restore the data from a backup or a replica", f)
	case !last && (!l.verified() || l.files[i].Kind == aof.Base):
		return fmt.Errorf("%w. Failed to truncate AOF %s because it is not the last file: %s", f, filepath.Base(f.File), dropAdvice)
	case !last:
		if report.Dropped, err = l.dropFrom(i + 1); err != nil {
			return err
		}
	}
	// An incomplete last command (ErrTruncated) never fully reached the disk, so it was never
	// acknowledged.
	report.Kept, err = cut(f.File, f.Good, !errors.Is(f.Err, aof.ErrTruncated))
	return err
}

// dropFrom removes the files from the i-th on from the manifest, and returns their paths. It renames them first,
// because the node will use their names again.
func (l *listing) dropFrom(i int) (dropped []string, err error) {
	if err := disprove(l.name); err != nil {
		return nil, err
	}
	for _, file := range l.files[i:] {
		kept := keptName(file.name, 0)
		if err := os.Rename(file.name, kept); errors.Is(err, fs.ErrNotExist) {
			kept = file.name
		} else if err != nil {
			return nil, err
		}
		dropped = append(dropped, kept)
	}
	return dropped, l.writeManifest(l.files[:i])
}

// keptName returns an unused name for what is cut from a file.
func keptName(name string, at int64) string {
	kept := fmt.Sprintf("%s.cut-at-%d", name, at)
	for n := 2; ; n++ {
		if _, err := os.Lstat(kept); err != nil {
			return kept
		}
		kept = fmt.Sprintf("%s.cut-at-%d.%d", name, at, n)
	}
}

// cutLate truncates the last file before the first entry whose timestamp is later than the given Unix
// time.
func cutLate(r Report, late *aof.Late, until int64, last bool, rest *remainder) (kept string, err error) {
	name := filepath.Base(r.File)
	switch unproven := rest.check(until); {
	case r.Units == 0 && r.Version == 0 && rest.created == 0 && !rest.stamped:
		return "", fmt.Errorf("%w: AOF %s has nothing before timestamp %d, aborting", ErrNotCut, name, until)
	case !last:
		return "", fmt.Errorf("%w: Failed to truncate AOF %s to timestamp %d to offset %d because it is not the last file: "+
			dropAdvice, ErrNotCut, name, until, late.At)
	case unproven != nil:
		return "", unproven
	}
	return cut(r.File, late.At, true)
}

// cut truncates a file at the given offset, saves the removed bytes in a separate file, and returns
// that file's name. The confirmed argument is true if these bytes may hold acknowledged writes. In
// that case cut first deletes the file with which the node claims to have all acknowledged writes (see
// disprove).
func cut(name string, at int64, confirmed bool) (kept string, err error) {
	if confirmed {
		if err := disprove(name); err != nil {
			return "", err
		}
	}
	in, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	if _, err := in.Seek(at, io.SeekStart); err != nil {
		return "", err
	}
	kept = keptName(name, at)
	out, err := os.OpenFile(kept, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Sync(), out.Close(), conf.SyncDir(filepath.Dir(name))); err != nil {
		return "", err
	}
	return kept, aof.Cut(aof.OS, name, at)
}

// disprove durably removes the marker files that state that the node's append-only files contain every
// write that it acknowledged. They are in the parent of the given append-only file's directory.
func disprove(file string) error {
	file, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	dir := filepath.Dir(filepath.Dir(file))
	return errors.Join(removeMarker(dir, aof.ProofFile, "incarnation"), removeMarker(dir, aof.AloneFile, "holders_version"))
}

// removeMarker durably removes a file in dir. It keeps one that lacks this JSON field, since that only has the
// marker's name.
func removeMarker(dir, name, field string) error {
	marker := filepath.Join(dir, name)
	text, err := conf.ReadText(marker)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var fields map[string]any
	if err != nil || json.Unmarshal([]byte(text), &fields) != nil || fields[field] == nil {
		return err
	}
	if err := os.Remove(marker); err != nil {
		return err
	}
	return conf.SyncDir(dir)
}

// Line returns the number of the first invalid line, counted from the start of the commands in the file.
func (f *Fault) Line() (int64, error) {
	file, err := os.Open(f.File)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	line, in := int64(1), bufio.NewReader(io.NewSectionReader(file, f.text, max(0, f.Good-f.text)))
	for {
		switch _, err := in.ReadSlice('\n'); err {
		case nil:
			line++
		case bufio.ErrBufferFull:
		case io.EOF:
			return line, nil
		default:
			return 0, err
		}
	}
}
