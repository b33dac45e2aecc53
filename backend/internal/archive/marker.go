package archive

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/internal/repl"
)

// The states of a Branch. The first two are also kinds of markers.
const (
	Copied    = "copied"    // it began on copied disks, and may be a clone's
	Dismissed = "dismissed" // the operator has declared it a clone's
	Contested = "contested" // the group has two writers
	Original  = "original"  // the only writer is a copy of an earlier state of it
)

// The other kinds of markers.
const (
	kept    = "kept"    // cancels the earlier markers for the same fork
	expired = "expired" // the stream of id has expired up to fork; see Prune
	met     = "met"     // the master id was alive when the term other appeared
	follows = "follows" // the master id, which stores nothing else, shares the stream of the dismissed term other up to fork
)

// Marker is an object beside the directories of the terms, so that one cheap request shows it. It is empty, so that
// it fits into a full store, and is never changed or deleted.
type Marker struct {
	serial    int
	kind      string
	id, other string
	fork      uint64 // the marker covers every term that shares the stream of id beyond this offset
}

func parseMarker(name string) (m Marker, ok bool) {
	_, file, _ := strings.Cut(name, "/")
	words := strings.ReplaceAll(strings.TrimSuffix(file, ".marker"), "-", " ")
	_, _ = fmt.Sscanf(words, "%d %s %s %d %s", &m.serial, &m.kind, &m.id, &m.fork, &m.other) // checked below
	return m, m.file() == file
}

func (m Marker) file() string {
	return strings.TrimSuffix(fmt.Sprintf("%06d-%s-%s-%d-%s", m.serial, m.kind, m.id, m.fork, m.other), "-") + ".marker"
}

// Introduction returns the markers that a new master stores first. copied says that it has started from a copied disk.
func (c *Catalog) Introduction(h *repl.History, copied bool) (markers []Marker) {
	v := c.view.withHistory(h)
	if copied && !v.marked(h.ID, Copied) {
		markers = append(markers, Marker{kind: Copied, id: h.ID, fork: h.Second})
	}
	for _, m := range v.covering(h.ID, Dismissed) { // its successor may remember no earlier master
		markers = append(markers, Marker{kind: follows, id: h.ID, other: m.id, fork: v.lineage.shared(h.ID, m.id)})
	}
	return markers
}

// Meetings returns the markers with which the master id says that it has seen strangers appear.
func Meetings(id string, strangers []string) (markers []Marker) {
	for _, other := range strangers {
		markers = append(markers, Marker{kind: met, id: id, other: other})
	}
	return markers
}

// Mark stores markers. They take effect with the next listing.
func (c *Catalog) Mark(ctx context.Context, markers ...Marker) error {
	for _, m := range markers {
		if len(c.view.markers) > 0 {
			m.serial = lastOf(c.view.markers).serial + 1
		}
		if err := c.store.Put(ctx, c.group+"/"+m.file(), strings.NewReader(""), 0); err != nil {
			return err
		}
	}
	return nil
}

// covering returns the markers of a kind that are in force for a term.
func (v *inventory) covering(id, kind string) (found []Marker) {
	for _, m := range v.markers {
		if m.kind == kept {
			found = slices.DeleteFunc(found, func(f Marker) bool { return f.id == m.id && f.fork == m.fork })
		} else if m.kind == kind && v.lineage.shared(m.id, id) > m.fork {
			found = append(found, m)
		}
	}
	return found
}

func (v *inventory) marked(id, kind string) bool { return len(v.covering(id, kind)) > 0 }

// Dismiss declares c's branch a clone's, from where it leaves the other writers.
func (c *Catalog) Dismiss(ctx context.Context) error {
	b := c.Branch()
	switch b.State {
	case "":
		return fmt.Errorf("the branch %s is the group's only writer, and did not begin on copied disks; to end its backup, remove backup-url", b.ID)
	case Original:
		return fmt.Errorf("the branch %s has ended; if its copy replaces it, use holdfast backup keep for the copy", b.ID)
	case Dismissed:
		return nil
	}
	m := Marker{kind: Dismissed, id: b.ID}
	for _, copied := range c.view.covering(b.ID, Copied) {
		m.fork = max(m.fork, copied.fork)
	}
	for _, other := range b.Others {
		m.fork = max(m.fork, c.view.lineage.shared(b.ID, other))
	}
	return c.Mark(ctx, m)
}

// Keep declares that c's branch is not a clone's.
func (c *Catalog) Keep(ctx context.Context) error {
	id := c.Branch().ID
	markers := append(c.view.covering(id, Copied), c.view.covering(id, Dismissed)...)
	if len(markers) == 0 {
		return fmt.Errorf("the branch %s is kept already; if a clone writes another branch, dismiss that one", id)
	}
	for i := range markers {
		markers[i].kind = kept
	}
	return c.Mark(ctx, markers...)
}
