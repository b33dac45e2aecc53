package floating

import (
	"context"
	"time"

	"holdfast/proxy/internal/tasks"
)

const (
	machineCheckEvery = 2 * time.Second
	masterCheckEvery  = 500 * time.Millisecond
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

// checkMaster keeps finding out whether the proxy reaches its master. The monitor's polls are too rare for that while
// all clients wait.
func (k *Keeper) checkMaster(ctx context.Context) {
	master := k.Nodes.To("", k.Nodes.Own)
	defer func() { master.Close() }()
	for sleep(ctx, masterCheckEvery) {
		t := k.Group.Current()
		reaches := t != nil && t.Serves()
		if reaches {
			if master.Addr != t.Master.Addr {
				master.Close()
				master = k.Nodes.To(t.Master.Addr, k.Nodes.Own)
			}
			limited, cancel := context.WithTimeout(ctx, callTimeout)
			_, err := master.Do(limited, "PING")
			cancel()
			reaches = err == nil
		}
		asked := time.Now()
		k.mu.Lock()
		k.state.ReachesMaster = reaches
		needsProof := k.state.Holds && !k.tenure.HasLeader(asked)
		k.mu.Unlock()
		if reaches && needsProof && k.Confirm(ctx) == nil {
			k.update(func() { k.tenure.Confirm(asked) })
		}
	}
}
