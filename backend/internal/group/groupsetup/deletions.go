package groupsetup

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/acl"
)

// A user that is deleted and created again may have the same name and rules as before. To tell the two apart, the
// master numbers the deletions, and the group remembers the latest ones:
//
//  1. A deletion is replicated in the same record as the removal of the user.
//  2. A node closes the user's connections when it first learns of a deletion, even from a snapshot in which the
//     user exists again.
//  3. Proxies compare a user's Generation whenever they connect.

const (
	// keptDeletions is the number of deletions that a group remembers.
	keptDeletions = 4096
	// deletionPrefix begins the name of the setting as which a deletion travels. The rest is its serial number modulo
	// keptDeletions, so that earlier releases, which store settings that they do not know, need bounded memory.
	deletionPrefix = "group.deleted-user."
)

// deletion is one deletion of a user.
type deletion struct {
	serial uint64 // counts from 1
	user   string
}

func (d deletion) change() Change {
	name := deletionPrefix + strconv.FormatUint(d.serial%keptDeletions, 10)
	return Change{Key: Key{Setting, name}, Text: strconv.FormatUint(d.serial, 10) + " " + d.user}
}

// deletionIn returns the deletion that c carries, if any.
func deletionIn(c Change) (_ deletion, ok bool) {
	if c.Kind != Setting || !strings.HasPrefix(c.Name, deletionPrefix) {
		return deletion{}, false
	}
	number, user, _ := strings.Cut(c.Text, " ")
	serial, err := strconv.ParseUint(number, 10, 64)
	return deletion{serial, user}, err == nil
}

// deletions is the history of a group's deleted users.
type deletions struct {
	kept   []deletion // in the order of their serial numbers
	newest uint64     // the highest serial number that this process has seen; it stays when kept is replaced
}

// add records a deletion, and forgets the oldest one if there are too many.
func (h *deletions) add(d deletion) {
	at, known := slices.BinarySearchFunc(h.kept, d, func(a, b deletion) int { return cmp.Compare(a.serial, b.serial) })
	if known {
		h.kept[at] = d
	} else {
		h.kept = slices.Insert(h.kept, at, d)
	}
	h.kept, h.newest = h.kept[max(len(h.kept)-keptDeletions, 0):], max(h.newest, d.serial)
}

// next records that the master has deleted a user, and returns the change for the replicas.
func (h *deletions) next(user string) Change {
	d := deletion{h.newest + 1, user}
	h.add(d)
	return d.change()
}

// Generation returns a number that rises when the user is deleted, and is the same at all nodes of a group. It falls
// back to 1 when the group has forgotten the deletion, and is 0 outside a group.
func (g *Setup) Generation(user string) uint64 {
	if !g.Role.Managed {
		return 0
	}
	for _, d := range slices.Backward(g.deletions.kept) {
		if d.user == user {
			return d.serial + 1
		}
	}
	return 1
}

// closeDeleted applies rule 2. It runs before the changes are applied.
func (g *Setup) closeDeleted(changes []Change) {
	var users []*acl.User
	for _, c := range changes {
		if d, ok := deletionIn(c); ok && d.serial > g.deletions.newest {
			if user := g.Users.Find(d.user); user != nil {
				users = append(users, user)
			}
		}
	}
	if users != nil {
		g.UserDeleted(users...)
	}
}

// IgnoreDeletedUsers keeps an old copy of a generated file from bringing deleted users back. Their tombstones ended when
// no file had them any longer, so their lines would count as new. But only CONFIG REWRITE writes such lines, unless the
// operator has set the directive. IgnoreDeletedUsers follows the load of the data, and acquires the engine lock.
func (g *Setup) IgnoreDeletedUsers() {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	listed := g.files.stored[g.NodeID()].Users
	if _, generated, set := g.Settings.FileOf("user"); !generated || set || g.Config().ACLFile != "" || listed == nil {
		return
	}
	users := maps.Clone(g.files.own.Users)
	for _, d := range g.deletions.kept {
		if users[d.user] != "" && listed[d.user] == "" && g.userValue(d.user) == nil {
			g.Log.Warn("Ignoring a saved user that the group has deleted: the file is outdated, so run CONFIG REWRITE", "user", d.user, "file", g.Settings.File())
			delete(users, d.user)
		}
	}
	if len(users) < len(g.files.own.Users) {
		g.files.reported.Saved = true // an outdated file has no edit
		g.setOwnUsers(users, true)
	}
}
