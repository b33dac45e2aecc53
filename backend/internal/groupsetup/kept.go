package groupsetup

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// The file of Kept has the encoding of a setup, followed by changes of these kinds, which are never replicated.
const (
	keptLibrary Kind = "library" // Text is the code of a function library
	keptEnd     Kind = "end"     // Name identifies the node's own snapshot file, and Text has keptEndFormat

	keptEndFormat = "%d %d %t" // the epoch, the offset, and whether the group is a standby
)

// Kept stores a member's setup and function libraries apart from its data, so that they stay when an operator replaces
// the data files by a snapshot. docs/internals/files.md has the rules. The engine lock guards it.
type Kept struct {
	Setup    *Setup
	Dir      string
	Snapshot func() string // identifies the snapshot file that the node has started with, or last saved

	changed  bool              // the setup may have changed since the last capture
	seen     []string          // all else that the file depends on, as of the last capture
	brought  string            // identifies the snapshot file if Replace has taken it for an operator's
	loadedAt protocol.Position // the position of that file, which the group's history may not contain

	busy    atomic.Bool // a write is running, and owns the fields below
	written [sha1.Size]byte
	failed  bool
}

func (k *Kept) path() string { return filepath.Join(k.Dir, "setup") }

func ofSite(c Change) bool { return c.Key == siteKey || c.Key == followedKey || c.Key == neededKey }

func transient(c Change) bool { return c.Kind == Evaluated || c.Key == pauseKey || ofSite(c) }

func encodeAs(group string, changes []Change) []byte {
	b := []byte(group + ":")
	for _, c := range changes {
		b = c.AppendTo(b)
	}
	return b
}

// NoteChange records that the setup may have changed.
func (k *Kept) NoteChange() { k.changed = true }

// NoteRecord is NoteChange for a record from the master. It ignores the frequent positions of a standby.
func (k *Kept) NoteRecord(content []byte) {
	_, changes, _ := Parse(content)
	k.changed = k.changed || len(slices.DeleteFunc(changes, transient)) > 0
}

// Capture returns a function that updates the file, or nil if there is nothing to do. The caller must call it, without
// the engine lock. The final capture of a process also stores a new position with unchanged content.
func (k *Kept) Capture(final bool) (write func()) {
	g, at, own := k.Setup, k.Setup.Stream.Position(), k.Snapshot()
	if !g.Role.Managed || !g.whole || g.Loading.Load() || !g.Fitness.Fit() || at == k.loadedAt || k.busy.Load() {
		return nil
	}
	if own == k.brought {
		own = ""
	}
	codes, standby := g.Scripts.Codes(), g.Site.State.IsStandby()
	seen := append([]string{own, fmt.Sprint(at.Epoch, standby)}, codes...)
	if withheld := g.due && g.Leads(); !final && !k.changed && !k.failed && !withheld && slices.Equal(seen, k.seen) {
		return nil
	}
	k.changed, k.seen = false, seen
	k.busy.Store(true)
	all := g.EncodeAll()
	return func() {
		defer k.busy.Store(false)
		group, changes, _ := Parse([]byte(all))
		b := encodeAs(group, slices.DeleteFunc(changes, transient))
		for _, code := range codes {
			b = Change{Key: Key{Kind: keptLibrary}, Text: code}.AppendTo(b)
		}
		if sum := sha1.Sum(fmt.Append(b, own, standby)); sum != k.written || k.failed || final {
			end := Change{Key: Key{keptEnd, own}, Text: fmt.Sprintf(keptEndFormat, at.Epoch, at.Offset, standby)}
			err := conf.WriteAtomic(k.path(), end.AppendTo(b), 0o640)
			if err != nil && !k.failed {
				g.Log.Warn("Cannot store the users, functions and settings apart from the data. Until a retry succeeds, a snapshot that replaces this node's files gets older ones", "err", err)
			}
			k.written, k.failed = sum, err != nil
		}
	}
}

// keptFile is the content of the file. Its group is empty if the file is missing or damaged.
type keptFile struct {
	group, snapshot string
	changes         []Change
	codes           []string
	at              protocol.Position
	standby         bool
}

func (k *Kept) read() (f keptFile) {
	content, _ := os.ReadFile(k.path())
	group, changes, _ := Parse(content)
	for _, c := range changes {
		if c.Kind == keptLibrary {
			f.codes = append(f.codes, c.Text)
		} else if c.Kind != keptEnd {
			f.changes = append(f.changes, c)
		} else if _, err := fmt.Sscanf(c.Text, keptEndFormat, &f.at.Epoch, &f.at.Offset, &f.standby); err == nil {
			f.group, f.snapshot = group, c.Name
		}
	}
	return f
}

// Replace puts the kept setup and libraries into the header of the snapshot that the node starts with, if an operator
// has put that file there. The fingerprint identifies the file's content. Replace acquires the engine lock.
func (k *Kept) Replace(info *rdb.Info, fingerprint string) {
	g, f := k.Setup, k.read()
	group, changes, _ := Parse([]byte(info.Setup))
	at := protocol.Position{Epoch: info.DataEpoch, Offset: info.StreamOffset}
	g.Mu.Lock()
	defer g.Mu.Unlock()
	if !g.Role.HasHad(group) {
		group, changes = "", nil
	}
	switch {
	case !g.Role.Managed:
		return
	case !g.Role.HasHad(f.group):
		var users []string
		for _, c := range changes {
			if c.Kind == User && c.Text != "" {
				users = append(users, c.Name)
			}
		}
		if users != nil {
			g.Log.Warn("Taking the users, functions and settings of the snapshot, because the node has no usable record of later ones. If the snapshot is old, check them", "users", users, "file", k.path())
		}
		return
	case f.snapshot == k.Snapshot() && !g.Config().AppendOnly, group == g.Role.NewestID() && !at.Before(f.at):
		return
	}
	k.brought, k.loadedAt = k.Snapshot(), at
	g.Log.Warn("Taking only the data of the snapshot: the group's users, functions and settings stay as this node last had them", "file", k.path())
	if f.standby { // the source's stream continues from the snapshot, and its FUNCTION commands must still apply
		f.codes = info.Functions
	}
	lasting := encodeAs(group, slices.DeleteFunc(slices.Clone(changes), transient))
	if slices.Equal(lasting, encodeAs(group, f.changes)) && slices.Equal(info.Functions, f.codes) {
		return
	}
	site := slices.DeleteFunc(changes, func(c Change) bool { return !ofSite(c) })
	info.Setup, info.Functions = string(encodeAs(cmp.Or(group, f.group), append(f.changes, site...))), f.codes
	// The snapshot's history never had this state, so neither a partial resync nor the backup may continue from it.
	info.StreamID, info.Backup = fmt.Sprintf("%x", sha1.Sum(fmt.Append(nil, fingerprint, info.Setup, f.codes))), ""
	g.ScheduleResend()
}
