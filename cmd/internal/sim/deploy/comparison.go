package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/view"
	"holdfast/conf"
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

// ReceivesSnapshot reports whether a node says that it is in the middle of a full resync.
func (g *Group) ReceivesSnapshot(m *Machine) (receives bool) {
	err := g.Operate(actionLimit, func(ctx context.Context) error {
		v, err := view.Do(ctx, conf.Node, m.NodeAddr(), "INFO", "replication")
		receives = strings.Contains(v.Text, "master_sync_in_progress:1")
		return err
	})
	return err == nil && receives
}

// WriteDirectly makes a node writable for one transaction, which creates a key and deletes it. So the data stays equal.
func (g *Group) WriteDirectly(m *Machine) error {
	return g.Operate(actionLimit, func(ctx context.Context) error {
		conn, err := view.Dial(ctx, m.NodeAddr())
		if err != nil {
			return err
		}
		defer conn.Close()
		for _, request := range []string{"CONFIG SET replica-read-only no", "MULTI", "SET own 1", "DEL own", "EXEC", "CONFIG SET replica-read-only yes"} {
			conn.Send(strings.Fields(request)...)
		}
		for err == nil && conn.Pending() > 0 {
			_, err = conn.Receive(ctx)
		}
		return err
	})
}
