package groupsetup

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/rdb"
)

// smallSetup is the size in bytes below which the file is always replaced, because that costs no more than its sync.
const smallSetup = 32 << 10

// staleFor is how long, in milliseconds, a replaced password's hash or a deleted library may stay in the file.
const staleFor = 10 * 60_000

// keptSetup stores a member's setup and function libraries apart from its data, so that they stay when an operator
// replaces the data files by an older snapshot. It never changes the data's position, so it cannot affect an election.
type keptSetup struct {
	pending   []Change  // the changes since the last capture, unless outdated is set
	outdated  bool      // the next capture must replace the file
	room      int       // the bytes that may still be appended, so that the file at most doubles
	staleAt   int64     // when the first change of a user or deletion of a library was appended, in Unix ms; 0 without one
	owner     string    // the group's ID and whether it is a primary, as of the last capture
	codes     []string  // the libraries as of the last capture
	foreign   bool      // the node has loaded data with the setup of another group
	recovered *keptFile // is newer than the loaded data; nil once the node leads or has reached a master

	busy   atomic.Bool // a write is running, and owns the fields below
	file   keptWriter
	failed bool
}

// transient reports whether a change belongs to the data or to the moment, and so is not kept.
func transient(c Change) bool {
	return c.Kind == Evaluated || c.Kind == Exported || slices.Contains([]Key{pauseKey, siteKey, followedKey, neededKey}, c.Key)
}

func lasting(c Change) bool { return !transient(c) }

// note collects changes for the next capture. After SCRIPT FLUSH the file is replaced, so that the scripts leave it.
func (k *keptSetup) note(changes []Change) {
	for _, c := range changes {
		if lasting(c) && !k.outdated {
			k.pending, k.room = append(k.pending, c), k.room-keptSize(c)
			k.outdated = k.room < 0 || c.Kind == Whole || c.Kind == Flush
		}
	}
}

// keptSize estimates the bytes that changes take in the file.
func keptSize(changes ...Change) (size int) {
	const framing = 48
	for _, c := range changes {
		size += len(c.Name) + len(c.Text) + framing
	}
	return size
}

// librariesOnlyIn returns a change of the given kind for each of the codes that others lacks.
func librariesOnlyIn(codes, others []string, kind Kind) (changes []Change) {
	known := make(map[string]bool, len(others))
	for _, code := range others {
		known[code] = true
	}
	for _, code := range codes {
		if !known[code] {
			changes = append(changes, Change{Key: Key{Kind: kind}, Text: code})
		}
	}
	return changes
}

func (g *Setup) keptPath() string { return filepath.Join(g.Home, datadir.SetupFile) }

// Capture returns a function that updates the file, or nil if there is nothing to do. The caller must call it, without
// the engine lock. The final capture of a process also stores a new position with unchanged content.
func (g *Setup) Capture(final bool) (write func()) {
	k := &g.kept
	if !g.Role.Managed || !g.whole || g.Loading.Load() || !g.Fitness.Fit() || k.recovered != nil || k.busy.Load() {
		return nil
	}
	group, at := g.Role.NewestID(), g.Stream.Position()
	if owner := fmt.Sprint(group, g.IsPrimary()); final || k.failed || owner != k.owner {
		k.owner, k.outdated, k.file = owner, true, keptWriter{}
	}
	if codes := g.Scripts.Codes(); !slices.Equal(codes, k.codes) {
		k.note(append(librariesOnlyIn(k.codes, codes, keptDropped), librariesOnlyIn(codes, k.codes, keptLibrary)...))
		k.codes = codes
	}
	if k.outdated || k.staleAt != 0 && g.Now-k.staleAt > staleFor {
		k.outdated, k.staleAt = true, 0
	} else if k.staleAt == 0 && slices.ContainsFunc(k.pending, func(c Change) bool { return c.Kind == User || c.Kind == keptDropped }) {
		k.staleAt = g.Now
	}
	batch, whole, end := k.pending, k.outdated, fmt.Sprintf(keptEndFormat, at.Epoch, at.Offset, g.IsPrimary())
	if whole {
		batch = append(slices.DeleteFunc(g.all(), transient), librariesOnlyIn(k.codes, nil, keptLibrary)...)
		if k.room = keptSize(batch...); k.room < smallSetup {
			k.room = 0
		}
	} else if batch == nil {
		return nil
	}
	k.pending, k.outdated, k.room = nil, false, k.room-keptSize(Change{Text: end})
	k.busy.Store(true)
	return func() {
		defer k.busy.Store(false)
		var err error
		if whole {
			err = k.file.replace(g.keptPath(), group, batch, end)
		} else {
			err = k.file.extend(g.keptPath(), batch, end)
		}
		if err != nil && !k.failed {
			g.Log.Warn("Cannot store the users, functions and settings apart from the data. Until a retry succeeds, a snapshot that replaces this node's files gets older ones", "err", err)
		}
		k.failed = err != nil
	}
}

// Recover applies the kept setup if the data that the node has loaded is older, or from elsewhere. A replica then gets
// its master's whole setup, and a master sends its own. Recover acquires the engine lock. It returns the path of the
// file if that is damaged.
func (g *Setup) Recover() (damaged string) {
	f := readKept(g.keptPath())
	if f.damaged {
		damaged = g.keptPath()
	}
	g.Mu.Lock()
	defer g.Mu.Unlock()
	// The append-only file that the node makes from another group's snapshot has no setup at all.
	isValue := func(c Change) bool { return c.Kind == User || c.Kind == Setting }
	foreign := g.kept.foreign || !g.whole && !slices.ContainsFunc(g.all(), isValue) && slices.ContainsFunc(f.changes, isValue)
	switch empty := !g.whole && g.Store.Len()+len(g.Scripts.Codes()) == 0; {
	case !g.Role.Managed || empty && !g.Fitness.Damaged():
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
	return damaged
}

// leadRecovered makes a new master replicate what it has recovered. The libraries wait until now, because the FUNCTION
// commands in the stream of a master, or of a standby's source, apply only to those of the data.
func (g *Setup) leadRecovered() {
	f := g.kept.recovered
	if g.kept.recovered = nil; f == nil {
		return
	}
	if g.Announce(); !f.primary || !g.IsPrimary() || slices.Equal(f.codes, slices.Sorted(slices.Values(g.Scripts.Codes()))) {
		return
	}
	if err := g.ReplaceFunctions(f.codes); err != nil {
		g.Log.Warn("Cannot load the recorded functions, so those of the data files stay", "err", err)
		return
	}
	g.Unit.AddAlone(0, [][]byte{[]byte("FUNCTION"), []byte("RESTORE"), rdb.AppendFunctions(nil, f.codes), []byte("FLUSH")})
}
