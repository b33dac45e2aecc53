package deploy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// comparingNode is what the overlay adds to backend.Node.
type comparingNode interface {
	LastEqual() time.Time
}

// AwaitEqual waits until every node knows of a comparison after since that has found all copies equal.
func (g *Group) AwaitEqual(since time.Time, limit time.Duration) error {
	doubts := func(m *Machine) bool {
		return m.Node != nil && (m.Backend() == nil || any(m.Backend()).(comparingNode).LastEqual().Before(since))
	}
	for began := time.Now(); len(g.servers()) > 1 && g.find(doubts) != nil; time.Sleep(pollEvery) {
		if time.Since(began) > limit {
			return fmt.Errorf("comparison: after %v without faults, the copies are not equal according to %s", limit, g.find(doubts).Name)
		}
	}
	return nil
}

// KeptCopies returns the files in which repairs have saved the node's data.
func (m *Machine) KeptCopies() []string {
	return slices.DeleteFunc(m.Files(Dir), func(file string) bool { return !strings.Contains(file, "/unused-differing-") })
}
