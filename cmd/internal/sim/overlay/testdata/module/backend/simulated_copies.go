package backend

import (
	"time"

	"holdfast/backend/internal/group/copies"
)

// ObserveComparisons must be called before any node starts.
func ObserveComparisons(o copies.Observer) { copies.Observed = o }

// LastEqual returns when the copies were last equal, or zero while the node reports or acts on a difference.
func (n *Node) LastEqual() time.Time {
	if s := n.copy.Status(); !s.Differ && !s.Differs && !s.Withheld {
		return s.LastEqual
	}
	return time.Time{}
}
