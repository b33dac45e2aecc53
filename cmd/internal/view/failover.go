package view

import (
	"context"
	"encoding/json"
	"time"

	"holdfast/conf"
)

// Failover is an entry in a sentinel's failover history.
type Failover struct {
	Epoch  uint64    `json:"epoch"`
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
	for _, all := range Failovers(ctx, sentinels, group) {
		if len(all) > 0 && (last == nil || all[0].Ended.After(last.Ended)) {
			last = &all[0]
		}
	}
	return last
}

// Failovers returns the failovers that each sentinel remembers, the newest first.
func Failovers(ctx context.Context, sentinels []string, group string) [][]Failover {
	return All(sentinels, func(addr string) (all []Failover) {
		_ = AskJSON(ctx, addr, &all, "HOLDFAST", "FAILOVERS", group)
		return all
	})
}

// AskJSON sends a command to the sentinel at addr, and decodes its reply.
func AskJSON(ctx context.Context, addr string, reply any, command ...string) error {
	v, err := Do(ctx, conf.Sentinel, addr, command...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(v.Text), reply)
}
