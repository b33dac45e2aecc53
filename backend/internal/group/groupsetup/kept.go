package groupsetup

import (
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

// The file dir/setup has the encoding of a setup, followed by changes of these kinds, which are never replicated.
const (
	keptLibrary Kind = "library" // Text is the code of a function library
	keptEnd     Kind = "end"     // Text has keptEndFormat

	keptEndFormat = "%d %d %t" // the epoch, the offset, and whether the group is a primary
)

// keptSetup stores a member's setup and function libraries apart from its data, so that they stay when an operator
// replaces the data files by an older snapshot. It never changes the data's position, so it cannot affect an election.
type keptSetup struct {
	changed   bool      // the setup may have changed since the last capture
	seen      []string  // all else that the file depends on, as of the last capture
	foreign   bool      // the node has loaded data with the setup of another group
	recovered *keptFile // is newer than the loaded data; nil once the node leads or has reached a master

	busy    atomic.Bool // a write is running, and owns the fields below
	written [sha1.Size]byte
	failed  bool
}

// keptFile is the content of the file. Its group is empty if the file is missing or damaged.
type keptFile struct {
	group   string
	changes []Change
	codes   []string
	at      protocol.Position
	primary bool
}

// transient reports whether a change belongs to the data or to the moment, and so is not kept.
func transient(c Change) bool {
	return c.Kind == Evaluated || c.Kind == Exported || slices.Contains([]Key{pauseKey, siteKey, followedKey, neededKey}, c.Key)
}

func lasting(c Change) bool { return !transient(c) }

func (k *keptSetup) note(changes []Change) {
	k.changed = k.changed || slices.ContainsFunc(changes, lasting)
}

func (g *Setup) keptPath() string { return filepath.Join(g.Home, "setup") }

// Capture returns a function that updates the file, or nil if there is nothing to do. The caller must call it, without
// the engine lock. The final capture of a process also stores a new position with unchanged content.
func (g *Setup) Capture(final bool) (write func()) {
	k := &g.kept
	if !g.Role.Managed || !g.whole || g.Loading.Load() || !g.Fitness.Fit() || k.recovered != nil || k.busy.Load() {
		return nil
	}
	f := keptFile{group: g.Role.NewestID(), codes: g.Scripts.Codes(), at: g.Stream.Position(), primary: g.IsPrimary()}
	seen := append([]string{fmt.Sprint(f.group, f.primary)}, f.codes...)
	if !final && !k.changed && !k.failed && slices.Equal(seen, k.seen) {
		return nil
	}
	k.changed, k.seen, f.changes = false, seen, slices.DeleteFunc(g.all(), transient)
	k.busy.Store(true)
	return func() {
		defer k.busy.Store(false)
		for _, code := range f.codes {
			f.changes = append(f.changes, Change{Key: Key{Kind: keptLibrary}, Text: code})
		}
		b := encodeAs(f.group, f.changes)
		if sum := sha1.Sum(fmt.Append(b, f.primary)); sum != k.written || k.failed || final {
			end := Change{Key: Key{Kind: keptEnd}, Text: fmt.Sprintf(keptEndFormat, f.at.Epoch, f.at.Offset, f.primary)}
			err := conf.WriteAtomic(g.keptPath(), end.AppendTo(b), 0o640)
			if err != nil && !k.failed {
				g.Log.Warn("Cannot store the users, functions and settings apart from the data. Until a retry succeeds, a snapshot that replaces this node's files gets older ones", "err", err)
			}
			k.written, k.failed = sum, err != nil
		}
	}
}

func readKept(path string) (f keptFile) {
	content, _ := os.ReadFile(path)
	group, changes, _ := Parse(content)
	for _, c := range changes {
		if c.Kind == keptLibrary {
			f.codes = append(f.codes, c.Text)
		} else if c.Kind != keptEnd {
			f.changes = append(f.changes, c)
		} else if _, err := fmt.Sscanf(c.Text, keptEndFormat, &f.at.Epoch, &f.at.Offset, &f.primary); err == nil {
			f.group = group
		}
	}
	return f
}

// Recover applies the kept setup if the data that the node has loaded is older, or from elsewhere. A replica then gets
// its master's whole setup, and a master sends its own. Recover acquires the engine lock.
func (g *Setup) Recover() {
	f := readKept(g.keptPath())
	g.Mu.Lock()
	defer g.Mu.Unlock()
	// The append-only file that the node makes from another group's snapshot has no setup at all.
	isValue := func(c Change) bool { return c.Kind == User || c.Kind == Setting }
	foreign := g.kept.foreign || !g.whole && !slices.ContainsFunc(g.all(), isValue) && slices.ContainsFunc(f.changes, isValue)
	switch empty := !g.whole && g.Store.Len()+len(g.Scripts.Codes()) == 0; {
	case !g.Role.Managed || empty:
	case !g.Role.HasHad(f.group):
		if g.whole {
			g.Log.Warn("Taking the users, functions and settings of the data files, because the node has no other record of them. If those files are from a backup, check holdfast config", "file", g.keptPath())
		}
	case !foreign && !g.Stream.Position().Before(f.at):
	default:
		g.Log.Warn("The data files are older than this node's record of the group's users, functions and settings, so these stay as recorded", "file", g.keptPath())
		g.apply([]byte(g.encode(append(f.changes, slices.DeleteFunc(g.all(), lasting)...))))
		g.kept.recovered, g.diverged = &f, true
	}
}

// leadRecovered makes a new master replicate what it has recovered. The libraries wait until now, because the FUNCTION
// commands in the stream of a master, or of a standby's source, apply only to those of the data.
func (g *Setup) leadRecovered() {
	f := g.kept.recovered
	if g.kept.recovered = nil; f == nil {
		return
	}
	if g.Announce(); !f.primary || !g.IsPrimary() || slices.Equal(f.codes, g.Scripts.Codes()) {
		return
	}
	if err := g.ReplaceFunctions(f.codes); err != nil {
		g.Log.Warn("Cannot load the recorded functions, so those of the data files stay", "err", err)
		return
	}
	g.Unit.AddAlone(0, [][]byte{[]byte("FUNCTION"), []byte("RESTORE"), rdb.AppendFunctions(nil, f.codes), []byte("FLUSH")})
}
