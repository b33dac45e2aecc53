package archive

import (
	"slices"

	"holdfast/backend/internal/repl"
	"holdfast/backend/resp"
)

// Overlap says what a Timeline has in common with the stream of a running master.
type Overlap struct {
	Related bool   // the two have a common past
	Own     bool   // the Timeline has no write that the master's history lacks
	Fork    uint64 // otherwise, the offset after which they differ
	Reach   uint64 // the offset up to which the Timeline has the master's stream
}

// Compare returns the overlap with the master that has the given INFO. With a position, Own says whether the
// master's group had that state, even if a failover has undone it, and Reach ends at the first gap after it.
func Compare(t Timeline, position string, master resp.Info) Overlap {
	id := master["master_replid"]
	previous := repl.Ancestor{ID: master["master_replid2"], Until: uint64(max(0, master.Int("second_repl_offset")-1))} // 0.2.0 names no other
	links := linksOf(id, append(repl.ParseAncestors(master["holdfast_former_replids"]), previous))
	if c, ok := t.(*Catalog); ok {
		return c.view.overlap(position, id, links)
	}
	return t.(*nodeTimeline).histories[0].overlap(id, newLineage(links))
}

func (v *view) overlap(position, master string, links []link) Overlap {
	joined := *v.inventory
	joined.lineage = newLineage(slices.Concat(v.links, links))
	own, fork := joined.stream(master, unlimited), joined.lineage.shared(master, v.all[0].id)
	o := Overlap{Related: len(own.parts) > 0, Own: v.all[0].end <= fork, Fork: fork, Reach: own.end}
	if id, offset, err := parsePosition(position); err == nil {
		o.Fork, o.Reach = joined.lineage.shared(master, id), 0
		o.Own = offset <= o.Fork || o.Own && !slices.Contains(v.foreign, id)
		if c := own.restoring(offset); c != nil && offset <= o.Fork {
			o.Reach = c.to
		}
	}
	return o
}

// overlap needs no position, because a node's files have neither gaps nor branches.
func (h *nodeHistory) overlap(master string, l lineage) Overlap {
	var fork uint64
	for id, end := range h.ids {
		fork = max(fork, min(end, l.shared(master, id)))
	}
	return Overlap{Related: fork > 0, Own: h.last.offset <= fork, Fork: fork, Reach: fork}
}
