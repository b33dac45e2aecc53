package aof

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
)

// DiscardedRange describes the part of its replication stream, between the offsets From and To, that a
// node discards because its new master does not have those writes.
type DiscardedRange struct {
	ID       string // replication ID
	Epoch    uint64 // epoch at offset To; earlier writes in the range may belong to earlier epochs
	From, To uint64 // replication offsets
	Master   string // the master that does not have the writes: its address and, if known, its epoch
	// Missing is a message for the operator that explains why some discarded writes cannot be saved,
	// or why the offset From is unknown. It is "" if all discarded writes are saved.
	Missing string
	// Answered is the replication offset up to which clients may have received replies to their writes.
	Answered uint64
	// Acknowledged is the offset up to which writes are known to have been answered or confirmed.
	Acknowledged uint64
	// LastAnswered is an offset up to Acknowledged at which a write is known to end, or 0.
	LastAnswered uint64
	// Unsure says that the master's history does not show whether it lacks any of the writes.
	Unsure bool
	// MasterEpoch is the epoch of Master.
	MasterEpoch uint64
}

// Note updates LastAnswered for a unit that ends at the given offset, and reports whether a client wrote it.
func (r *DiscardedRange) Note(u *Unit, end uint64) (isWrite bool) {
	isWrite = slices.ContainsFunc(u.Commands, isClientWrite) && !slices.ContainsFunc(u.Commands, isSourcePosition)
	if isWrite && end <= r.Acknowledged {
		r.LastAnswered = max(r.LastAnswered, end)
	}
	return isWrite
}

// DiscardedFile saves the writes that a node discards to the file dir/lost-<epoch>.aof. It is a
// standalone append-only file: Redis and a node can load it, and check-aof reads it. It begins with
// four comment lines (see head). The writes follow in order, with SELECT where needed (see also spareLiveKey).
// Only clients' writes are saved: replaying an expiry or an eviction would delete a key that may be
// live at the new master. If nothing remains, no file is created.
//
// The file has a temporary name until Commit syncs and renames it.
type DiscardedFile struct {
	DiscardedRange
	Writes   int  // number of commands and transactions in the file
	Acked    int  // number of writes in the file for which a client may have received a reply
	Changes  bool // the discarded range changes data, even if only by expiry
	Messages bool // the discarded range has messages, which the file omits
	FromDB   int  // the database that the stream has selected at From, if the writes come from the backlog
	disk     Disk
	dir      string
	file     File
	pending  []byte
	recent   []heldWrite // they follow pending
	held     int         // their size in bytes
	db       int         // selected database at the end of the file
	position uint64
}

// NewDiscardedFile returns a DiscardedFile that writes to dir. The last argument is the replication
// offset of the first command that will be passed to Unit.
func NewDiscardedFile(disk Disk, dir string, about DiscardedRange, at uint64) *DiscardedFile {
	if disk == nil {
		disk = OS
	}
	return &DiscardedFile{DiscardedRange: about, disk: disk, dir: dir, db: -1, position: at}
}

// headLines is the number of comment lines at the start of a file of discarded writes.
const headLines = 4

// head returns the comment lines at the start of the file. The first line depends only on the
// discarded range, so freeName can use it to recognize a file with the same content.
func (f *DiscardedFile) head() string {
	whole := "All of them are here."
	if f.Missing != "" {
		whole = "NOT ALL OF THEM ARE HERE: " + f.Missing + "."
	}
	return fmt.Sprintf("#HF-LOST: epoch=%d from=%d to=%d replid=%s complete=%s\r\n"+
		"# Writes that this node discarded, because %s does not have them.\r\n"+
		"# %s\r\n"+
		"# To inspect: holdfast check-aof FILE. To replay: tail -n +%d FILE | redis-cli -p PORT --pipe\r\n",
		f.Epoch, f.From, f.To, f.ID, map[bool]string{true: "yes", false: "no"}[f.Missing == ""], f.Master, whole, headLines+1)
}

func (f *DiscardedFile) temp() string {
	return filepath.Join(f.dir, fmt.Sprintf("temp-lost-%d.aof", f.Epoch))
}

// Unit adds the next command or transaction to the file, if a client wrote it. The caller must
// pass everything in the stream, in order, so that the offsets are counted correctly.
func (f *DiscardedFile) Unit(u *Unit) error {
	f.position += u.Size()
	f.Messages = f.Messages || slices.ContainsFunc(u.Commands, isMessage) || u.Omitted > 0
	f.Changes = f.Changes || slices.ContainsFunc(u.Commands, changesData)
	if !f.Note(u, f.position) {
		return nil
	}
	f.Writes++
	if f.position <= f.Answered {
		f.Acked++
	}
	wrap := len(u.Commands) > 1
	if wrap {
		f.add(u.Commands[0].DB, "MULTI")
	}
	for _, c := range u.Commands {
		if !isLeftOut(c) {
			words := make([]string, len(c.Args))
			for i, arg := range c.Args {
				words[i] = string(arg)
			}
			f.add(c.DB, spareLiveKey(c.DB, words, f.recent, time.Now().UnixMilli())...)
		}
	}
	if wrap {
		f.add(f.recent[len(f.recent)-1].db, "EXEC")
	}
	if len(f.pending) < 64<<10 {
		return nil
	}
	return f.flush()
}

// add appends a command. The last ones are held back, because spareLiveKey may still change them.
func (f *DiscardedFile) add(db int, words ...string) {
	for len(f.recent) >= 1000 || f.held > 4<<20 {
		f.encodeOldest()
	}
	w := heldWrite{db: db, words: words}
	for _, word := range words {
		w.size += len(word) + 16
	}
	f.recent, f.held = append(f.recent, w), f.held+w.size
}

func (f *DiscardedFile) encodeOldest() {
	w := f.recent[0]
	if w.db != f.db {
		f.db, f.pending = w.db, resp.AppendCommand(f.pending, "SELECT", fmt.Sprint(w.db))
	}
	f.recent[0] = heldWrite{}
	f.pending, f.recent, f.held = resp.AppendCommand(f.pending, w.words...), f.recent[1:], f.held-w.size
}

func isMessage(c Command) bool { return repl.IsMessage(c.Args[0]) }

func (f *DiscardedFile) flush() (err error) {
	if f.file == nil {
		if f.file, err = f.disk.Create(f.temp()); err != nil {
			return err
		}
		f.pending = append([]byte(f.head()), f.pending...)
	}
	_, err = f.file.Write(f.pending)
	f.pending = f.pending[:0]
	return err
}

// Commit syncs the file, renames it and returns its final name, or "" if there is nothing to save. If
// a file with different writes already has the name, a number is added to the new name.
func (f *DiscardedFile) Commit() (name string, err error) {
	defer f.Drop()
	if f.Writes == 0 && f.Missing == "" {
		return "", nil
	}
	for len(f.recent) > 0 {
		f.encodeOldest()
	}
	if err = f.flush(); err == nil {
		err = f.file.Sync()
	}
	if err == nil {
		name, err = f.freeName()
	}
	if err == nil {
		err = f.disk.Rename(f.temp(), filepath.Join(f.dir, name))
	}
	if err == nil {
		err = f.disk.SyncDir(f.dir)
	}
	if err != nil {
		return "", fmt.Errorf("cannot save the discarded writes in %s: %w", f.dir, err)
	}
	return name, nil
}

// Drop removes the file, unless Commit has kept it.
func (f *DiscardedFile) Drop() {
	if f.file != nil {
		_ = f.file.Close()
		_ = f.disk.Remove(f.temp()) // fails harmlessly if Commit has renamed the file
		f.file = nil
	}
}

// freeName returns the final name for the file: lost-<epoch>.aof, with a number added if a file with
// different content has that name. A file with the same content, which a crash may have left behind,
// is replaced.
func (f *DiscardedFile) freeName() (string, error) {
	own, _, _ := strings.Cut(f.head(), "\r\n")
	for k := 1; ; k++ {
		name := fmt.Sprintf("lost-%d", f.Epoch)
		if f.Missing != "" {
			name += "-incomplete"
		}
		if k > 1 {
			name += fmt.Sprintf("-%d", k)
		}
		name += ".aof"
		existing, _, err := f.disk.Open(filepath.Join(f.dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			return name, nil
		}
		if err != nil {
			return "", err
		}
		head := make([]byte, len(own))
		_, err = io.ReadFull(existing, head)
		existing.Close()
		if err == nil && bytes.Equal(head, []byte(own)) {
			return name, nil
		}
	}
}

func changesData(c Command) bool   { return writes(c.Args[0], nil) }
func isLeftOut(c Command) bool     { return isMessage(c) || store.IsAutomatic(c.Args[0]) }
func isClientWrite(c Command) bool { return changesData(c) && !isLeftOut(c) }

// isSourcePosition finds the record of groupsetup.Setup.SetFollowed, which is in each unit that a standby has from its
// source. The next master fetches those again, and one of them is the FLUSHALL of a copy.
func isSourcePosition(c Command) bool {
	content, _ := c.Setup()
	return bytes.Contains(content, []byte("group.source"))
}
