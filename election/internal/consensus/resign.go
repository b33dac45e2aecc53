package consensus

import (
	"errors"
	"fmt"
	"time"
)

// Resign offers the leadership to the members with the given IDs, one after the other, until this member
// no longer leads. It gives up after limit.
func (n *Node) Resign(ids []string, limit time.Duration) error {
	err := within(limit, func() (err error) {
		for _, id := range ids {
			if err = n.Transfer(id); !n.IsLeader() {
				return nil
			}
		}
		return err
	})
	if errors.Is(err, errStalled) {
		return fmt.Errorf("raft: no other sentinel took over within %v", limit)
	}
	return err
}
