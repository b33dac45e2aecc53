package archive

import (
	"slices"

	"holdfast/backend/internal/repl"
	"holdfast/backend/resp"
)

// Overlap says what a History has in common with the stream of a running master.
type Overlap struct {
	Own   bool   // the History has no write that the master's stream lacks
	Fork  uint64 // the two are identical up to this offset
	Reach uint64 // the offset up to which the History has the master's stream
}

// ancestryOf returns the replication id of the master with the given INFO, and the links to its former ones.
func ancestryOf(master resp.Info) (id string, _ []link) {
	id = master["master_replid"]
	previous := repl.Ancestor{ID: master["master_replid2"], Until: uint64(max(0, master.Int("second_repl_offset")-1))} // 0.2.0 names no other
	return id, linksOf(id, append(repl.ParseAncestors(master["holdfast_former_replids"]), previous))
}

// Compare implements History. With a position, Own says whether the master's group had that state, even if a
// failover has undone it, and Reach ends at the first gap after it.
func (c *Catalog) Compare(position string, info resp.Info) Overlap {
	master, links := ancestryOf(info)
	joined, surviving := *c.view.inventory, c.view.all[0]
	joined.lineage = newLineage(slices.Concat(joined.links, links))
	own, fork := joined.stream(master, unlimited), joined.lineage.shared(master, surviving.id)
	o := Overlap{Own: surviving.end <= fork, Fork: fork, Reach: own.end}
	if at, err := parsePosition(position); err == nil {
		o.Fork, o.Reach = joined.lineage.shared(master, at.id), 0
		o.Own = at.offset <= o.Fork || o.Own && !slices.Contains(joined.foreign, at.id)
		if chain := own.restoring(at.offset); chain != nil && at.offset <= o.Fork {
			o.Reach = min(chain.to, surviving.end) // the master's own branch may be dismissed, and was then not searched
		}
	}
	return o
}

// Compare needs no position, because a node's files have neither gaps nor branches.
func (t *nodeTimeline) Compare(_ string, info resp.Info) Overlap {
	master, links := ancestryOf(info)
	h, fork := t.histories[0], uint64(0)
	for _, r := range newLineage(links).relatives(master, 0) {
		fork = max(fork, min(h.ids[r.id], r.until))
	}
	return Overlap{Own: h.last.offset <= fork, Fork: fork, Reach: fork}
}
