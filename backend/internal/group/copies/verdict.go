package copies

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// verdict is what the group knows after a comparison. Every node stores it, so it outlasts failovers and restarts.
type verdict struct {
	Round     string    `json:"round,omitempty"`
	At        time.Time `json:"at,omitzero"`
	LastEqual time.Time `json:"last-equal,omitzero"` // when all nodes took part, and all that vote were equal

	Equal     []string          `json:"equal,omitempty"`     // the IDs of the nodes with the master's data
	Proven    bool              `json:"proven,omitempty"`    // they have a vote from now on
	Differing map[string]string `json:"differing,omitempty"` // the addresses of the others by ID, unless they have changed their own data
	Disputant string            `json:"disputant,omitempty"` // while the data is disputed, the ID of the present or former master that lacks a majority
}

// node is a participant of a comparison.
type node struct {
	id, runID string
	conn      any // of a replica; with a new one, a full resync may have skipped an order
	report
	differs bool // from the master
}

// judge returns the verdict that follows last. The group has that many members, and nodes begins with the master.
//
// The master is not the truth, but neither are two replicas: a command that replicates wrongly makes them wrong alike. So
// only a majority that includes the master decides. A failover decides nothing either, because the former master
// may have the only right copy.
func judge(last verdict, nodes []node, members int, at time.Time) verdict {
	v := verdict{Round: nodes[0].Round, At: at, LastEqual: last.LastEqual, Differing: map[string]string{}}
	complete := len(nodes) >= members
	if !complete { // absence does not acquit a node
		maps.Copy(v.Differing, last.Differing)
	}
	votes, voters, isNew := 0, members, false
	for _, n := range nodes {
		delete(v.Differing, n.id)
		switch {
		case n.Changed:
			voters--
		case n.differs:
			v.Differing[n.id], isNew = n.Addr, isNew || last.Differing[n.id] == ""
		case n.Votes:
			votes++
		}
		if !n.differs {
			v.Equal = append(v.Equal, n.id)
		}
	}
	majority := votes > max(voters/2, 1)
	former := slices.IndexFunc(nodes, func(n node) bool { return n.differs && (n.Led && !n.Changed || n.id == last.Disputant) })
	switch {
	case former >= 0:
		v.Disputant = nodes[former].id
	case complete && len(v.Differing) == 0 && len(v.Equal) >= min(members, 2):
		v.LastEqual, v.Proven = at, true
	case !complete && last.disputed() && !slices.Contains(v.Equal, last.Disputant):
		v.Disputant = last.Disputant
	case majority:
		v.Proven = true
	case isNew || last.disputed() && len(v.Differing) > 0:
		v.Disputant = cmp.Or(last.Disputant, nodes[0].id)
	}
	return v
}

func (v verdict) disputed() bool { return v.Disputant != "" }

func (v verdict) alarming() bool { return v.disputed() || len(v.Differing) > 0 }

// settled reports whether the last comparison found all copies equal.
func (v verdict) settled() bool { return !v.At.IsZero() && v.At.Equal(v.LastEqual) }

// finding describes an alarming verdict, and is empty for any other. It names no key.
func (v verdict) finding() string {
	since := "the data was first written or loaded"
	if !v.LastEqual.IsZero() {
		since = v.LastEqual.UTC().Format(time.RFC3339) + ", when the copies were last equal"
	}
	who := cmp.Or(strings.Join(slices.Sorted(maps.Values(v.Differing)), ", "), "a former master")
	switch {
	case v.disputed():
		who += " differs from the master's, and the group cannot tell which is right"
	case v.alarming():
		who += " differs from that of the master and a majority"
	default:
		return ""
	}
	return fmt.Sprintf("the data of %s. Wrong data may have been served or backed up since %s", who, since)
}

// advice tells the operator what follows from an alarming verdict.
func (v verdict) advice() string {
	const see = "docs/recovery.md#copies-that-differ"
	if v.disputed() {
		return v.finding() + ". Nothing is replaced, the master answers all reads, and the backup deletes nothing. holdfast compare names keys. " +
			"To keep the master's data, run holdfast compare --repair; to keep a replica's, first make it the master. Start or remove absent nodes. See " + see
	}
	return v.finding() + ". Such a replica answers no proxy, saves its data, and copies the master's. If this message stays, see " + see
}
