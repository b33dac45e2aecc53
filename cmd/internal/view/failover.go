package view

import (
	"context"
	"encoding/json"
	"time"

	"holdfast/backend/client"
)

// Failover is an entry in a sentinel's failover history.
type Failover struct {
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended"`
	From   string    `json:"from"`
	To     string    `json:"to"`
	Reason string    `json:"reason"`
	Loss   string    `json:"loss"` // why acknowledged writes may have been lost; "" if no loss is possible
}

// LastFailover asks the sentinels for a group's last failover, and returns the newest that any of them
// remembers; nil if there is none. Sentinels of an earlier release remember none.
func LastFailover(ctx context.Context, sentinels []string, group string) (last *Failover) {
	for _, all := range All(sentinels, func(addr string) (all []Failover) {
		_ = askSentinel(ctx, addr, func(ctx context.Context, c *client.Conn) error {
			v, err := c.Do(ctx, "HOLDFAST", "FAILOVERS", group)
			if err == nil {
				err = json.Unmarshal([]byte(v.Text), &all)
			}
			return err
		})
		return all
	}) {
		if len(all) > 0 && (last == nil || all[0].Ended.After(last.Ended)) {
			last = &all[0]
		}
	}
	return last
}
