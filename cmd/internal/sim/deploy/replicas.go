package deploy

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend"
)

const (
	compareEvery = 3 * time.Second
	compareRetry = 7 * time.Millisecond // in step with no heartbeat
	catchUpLimit = 5 * time.Second
)

// comparedNode is what the overlay adds to backend.Node.
type comparedNode interface {
	Compare(master *backend.Node) (compared bool, difference error)
}

// CheckReplicas checks that every replica of a whole group reaches the master's offset, and then has the master's
// data, expiry times and inferred state.
func (g *Group) CheckReplicas() error {
	behind, err := g.compareReplicas(catchUpLimit)
	if err == nil && len(behind) > 0 {
		return fmt.Errorf("replicas: the node of %s does not reach a master's offset within %v", behind[0].Name, catchUpLimit)
	}
	return err
}

// watchReplicas reports the first difference. A later write or a full resync might hide it from CheckReplicas.
func (g *Group) watchReplicas() {
	for {
		time.Sleep(compareEvery)
		if _, err := g.compareReplicas(10 * compareRetry); err != nil {
			g.report(err)
			return
		}
	}
}

// compareReplicas compares each replica once, and returns those that were not at the master's offset within limit.
func (g *Group) compareReplicas(limit time.Duration) (behind []*Machine, err error) {
	behind = g.servers()
	for deadline := time.Now().Add(limit); ; time.Sleep(compareRetry) {
		behind = slices.DeleteFunc(behind, func(m *Machine) (compared bool) {
			if err == nil {
				compared, err = compare(m, g.Master())
			}
			return compared
		})
		if err != nil || len(behind) == 0 || time.Now().After(deadline) {
			return behind, err
		}
	}
}

func compare(m, master *Machine) (compared bool, err error) {
	if master == nil || master.Backend() == nil || m.Backend() == nil {
		return false, nil
	}
	if m == master {
		return true, nil
	}
	if compared, err = any(m.Backend()).(comparedNode).Compare(master.Backend()); err != nil {
		err = fmt.Errorf("replicas: %s differs from its master %s at the same offset: %w", m.Name, master.Name, err)
	}
	return compared, err
}
