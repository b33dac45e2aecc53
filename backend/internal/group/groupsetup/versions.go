package groupsetup

import (
	"path/filepath"
	"strconv"
	"strings"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/conf"
)

// fileVersions names the versions of the users in this node's files, and keeps their history in dir/user-versions. A
// directory that is set back takes the history along, which is how the group knows its files for old (listing.Known).
//
//  1. A version is on disk before a master learns of it. Otherwise a crash would make the files seem old.
//  2. Each process begins a version, so two starts from one snapshot do not continue each other.
//  3. If the file is replaced while the node runs, the history ends. Old users may have come with it.
type fileVersions struct {
	ledger    *datadir.Ledger
	path, run string
	stored    *storedVersions // nil until the file has been read
	count     int             // the versions that this process has begun
}

type storedVersions struct {
	History listing.History `json:"versions"`
}

func newFileVersions(ledger *datadir.Ledger, home, runID string) fileVersions {
	return fileVersions{ledger: ledger, path: filepath.Join(home, datadir.UserVersionsFile), run: runID[:min(len(runID), 16)]}
}

// history returns the versions so far. A missing or damaged file has none, and so makes the node's files seem old.
func (v *fileVersions) history() listing.History {
	if v.stored == nil {
		if v.stored = new(storedVersions); conf.ReadCheckedJSON(v.path, v.stored) != nil {
			v.stored.History = nil
		}
	}
	return v.stored.History
}

// begin adds a version. It does so even if it cannot write the file, because a full disk must not stop an edit.
func (v *fileVersions) begin() error {
	v.count++
	history := v.history()
	_ = v.ledger.Restore(v.path) // notices a replacement; the write reports any error
	if v.ledger.Replaced(v.path) {
		history = nil
	}
	v.stored.History = history.With(v.run + "." + strconv.Itoa(v.count))
	content := conf.CheckedJSON(v.stored)
	return v.ledger.Write(v.path, func() error {
		if v.ledger.Replaced(v.path) {
			content = conf.CheckedJSON(storedVersions{})
		}
		return conf.WriteAtomic(v.path, content, 0o600)
	})
}

// mayBeOld reports whether only a master can tell if the files are old: the history has come from the disk, and the
// group's listing has none of the versions that this process has begun.
func (v *fileVersions) mayBeOld(listed listing.History) bool {
	history := v.history()
	return len(history) > 0 && !v.isOwn(history[0]) && !v.isOwn(listed.Version())
}

func (v *fileVersions) isOwn(version string) bool { return strings.HasPrefix(version, v.run+".") }

// nameOwnVersion gives this node's listing its history. A node needs none until a file of its group has had a user.
func (g *Setup) nameOwnVersion() {
	f := &g.files
	if f.own.History != nil || f.id == "" || f.versions.history() == nil && f.own.Empty() && len(f.stored) == 0 {
		return
	}
	if err := f.versions.begin(); err != nil {
		g.Log.Warn("Cannot record the version of the users in this node's files, so the group will ignore an edit that the next start finds: check that dir is writable", "err", err)
	}
	f.own.History = f.versions.history()
}

// versionPrefix begins the name of an Edited change that gives a listing a new version. The rest is the node's ID.
const versionPrefix = "version."

func isVersion(c Change) bool { return c.Kind == Edited && strings.HasPrefix(c.Name, versionPrefix) }

// takeVersions stores the next listings in which only the version is new, as after a restart, and returns the changes for
// the replicas. That spares all nodes a merge.
func (f *fileUsers) takeVersions(next map[string]listing.Listing) (changes []Change) {
	for _, id := range nodeIDs(next) {
		l, renamed := next[id], f.stored[id]
		if renamed.History = l.History; !l.Equal(f.stored[id]) && l.Equal(renamed) {
			f.stored[id] = l
			changes = append(changes, Change{Key: Key{Edited, versionPrefix + id}, Text: strings.Join(l.History, " ")})
		}
	}
	return changes
}

func (f *fileUsers) storeVersion(c Change) {
	id := strings.TrimPrefix(c.Name, versionPrefix)
	if l, ok := f.stored[id]; ok {
		l.History = strings.Fields(c.Text)
		f.stored[id] = l
	}
}
