package floating

import (
	"context"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/proxy/internal/tasks"
)

const (
	machineCheckEvery = 2 * time.Second
	confirmEvery      = 250 * time.Millisecond
)

// checkMachine keeps asking the agent whether this machine could take the address. A takeover has no time for that.
func (k *Keeper) checkMachine(ctx context.Context) {
	for logged := ""; ; {
		limited, cancel := context.WithTimeout(ctx, machineCheckEvery)
		own, answering, err := k.Agent.Check(limited, k.address)
		if cancel(); ctx.Err() != nil {
			return
		}
		var obstacle string
		k.update(func() {
			if obstacle, k.failure = k.failure, ""; err != nil {
				obstacle = err.Error()
			}
			k.state.Hardware, k.state.Answering, k.state.Obstacle, k.state.Able = own, answering, obstacle, err == nil
			if k.tenure.Contested = len(answering) > 0; k.tenure.Contested {
				k.announcements = announcements{}
			}
		})
		tasks.TrySend(k.due, struct{}{})
		if obstacle != logged && obstacle != "" {
			k.Log.Warn(cannotTake + obstacle)
		}
		if logged = obstacle; !sleep(ctx, machineCheckEvery) {
			return
		}
	}
}

const cannotTake = "This machine cannot take the floating address: "

// confirmTenure has the master prove that it confirms writes, while the holder hears no leader. It asks early
// enough to keep a holder with a working master out of doubt.
func (k *Keeper) confirmTenure(ctx context.Context) {
	for sleep(ctx, pace.Until(confirmEvery)) {
		asked := time.Now()
		k.mu.Lock()
		needsProof := k.state.Holds && k.tenure.IsInDoubt(asked.Add(confirmEvery*3/2))
		k.mu.Unlock()
		if needsProof && k.Group.Current().Serves() && k.Confirm(ctx) == nil {
			k.update(func() { k.tenure.Confirm(asked) })
		}
	}
}
