package groupsetup

import (
	"bytes"
	"crypto/sha1"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

// The file dir/setup has the encoding of a setup, and consists of batches that each close with a keptEnd:
//
//  1. The first batch has the whole setup and all libraries. It replaces the file atomically.
//  2. Further batches have only changes. They count up to the first that is incomplete or has a wrong checksum.
//  3. A process appends only to a file that it has written itself without an error, so nothing follows a torn batch.
//  4. Release 0.4.0 applies all batches, but skips keptDropped. So once that is on disk, the library's own record
//     becomes a keptStruck. The two kinds differ in one byte, whose write cannot be torn.
//
// Changes of these kinds are never replicated.
const (
	keptLibrary Kind = "library" // Text is the code of a function library
	keptDropped Kind = "dropped" // Text is the code of a library that has been deleted or replaced
	keptStruck  Kind = "-ibrary"
	keptEnd     Kind = "end" // Text has keptEndFormat; Name is the checksum of the batch, which 0.4.0 omits

	keptEndFormat = "%d %d %t" // the epoch, the offset, and whether the group is a primary
)

// keptFile is the content of the file. Its group is empty if the file is missing or damaged.
type keptFile struct {
	group   string
	changes []Change
	codes   []string // sorted
	at      protocol.Position
	primary bool
	damaged bool
}

func readKept(path string) (f keptFile) {
	content, err := os.ReadFile(path)
	group, text, _ := bytes.Cut(content, []byte(":"))
	rest, _ := parseChanges(text)
	for {
		n := slices.IndexFunc(rest, func(c Change) bool { return c.Kind == keptEnd })
		if n < 0 || (f.group != "" || rest[n].Name != "") && rest[n].Name != checksum(rest[:n], rest[n].Text) {
			break
		}
		if _, err := fmt.Sscanf(rest[n].Text, keptEndFormat, &f.at.Epoch, &f.at.Offset, &f.primary); err != nil {
			break
		}
		for _, c := range rest[:n] {
			switch c.Kind {
			case keptLibrary:
				f.codes = append(f.codes, c.Text)
			case keptDropped:
				f.codes = slices.DeleteFunc(f.codes, func(code string) bool { return code == c.Text })
			case keptStruck:
			default:
				f.changes = append(f.changes, c)
			}
		}
		f.group, rest = string(group), rest[n+1:]
	}
	slices.Sort(f.codes)
	f.damaged = err == nil && f.group == ""
	return f
}

// checksum treats a struck library like the original, because rule 4 changes it later.
func checksum(batch []Change, end string) string {
	sum := crc32.NewIEEE()
	for _, c := range batch {
		if c.Kind == keptStruck {
			c.Kind = keptLibrary
		}
		_, _ = fmt.Fprint(sum, c.Kind, c.Name, c.Text, c.Origin) // a hash never fails
	}
	return fmt.Sprint(crc32.Update(sum.Sum32(), crc32.IEEETable, []byte(end)))
}

// keptWriter knows what this process has written to the file. After an error, it must be reset to its zero value.
type keptWriter struct {
	size      int64
	libraries map[string]int64 // the offsets of the kinds of the keptLibrary records, by their codes
	sum       [sha1.Size]byte  // of the first batch without its end; zero if the next replace must not be skipped
}

// encode appends a batch without its end to b, which will be written at the given offset.
func (w *keptWriter) encode(b []byte, offset int64, batch []Change) []byte {
	for _, c := range batch {
		start := len(b)
		if b = c.AppendTo(b); c.Kind == keptLibrary {
			w.libraries[c.Text] = offset + int64(start+bytes.Index(b[start:], []byte(keptLibrary)))
		}
	}
	return b
}

// replace writes the first batch, unless the file has just that.
func (w *keptWriter) replace(path, group string, batch []Change, end string) error {
	w.libraries = map[string]int64{}
	b := w.encode([]byte(group+":"), 0, batch)
	sum := sha1.Sum(b)
	if sum == w.sum {
		return nil
	}
	b = Change{Key: Key{keptEnd, checksum(batch, end)}, Text: end}.AppendTo(b)
	w.size, w.sum = int64(len(b)), sum
	return conf.WriteAtomic(path, b, 0o640)
}

// extend appends a batch.
func (w *keptWriter) extend(path string, batch []Change, end string) (err error) {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Sync(), file.Close()) }()
	if info, err := file.Stat(); err != nil || info.Size() != w.size {
		return errors.Join(err, fmt.Errorf("%s is not as the node has written it", path))
	}
	b := Change{Key: Key{keptEnd, checksum(batch, end)}, Text: end}.AppendTo(w.encode(nil, w.size, batch))
	if _, err := file.WriteAt(b, w.size); err != nil {
		return errors.Join(err, file.Truncate(w.size)) // 0.4.0 ignores a file with a torn end
	}
	w.size, w.sum = w.size+int64(len(b)), [sha1.Size]byte{}
	err = file.Sync()
	for _, c := range batch {
		if c.Kind == keptDropped && err == nil {
			_, err = file.WriteAt([]byte(keptStruck[:1]), w.libraries[c.Text])
			delete(w.libraries, c.Text)
		}
	}
	return err
}
