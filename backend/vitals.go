package backend

import (
	"errors"
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/vitals"
	"holdfast/backend/protocol"
)

// errEngineHeld refuses an order of the sentinels. If the order waited for the engine, the probes behind
// it would go unanswered, and the node would look dead long before busy-command-limit.
var errEngineHeld = errors.New("ERR a long command is executing here")

// watchVitals measures the node's progress until the node stops.
func (o *observer) watchVitals() {
	n := o.n
	o.vitals.Run(n.life.ctx, vitals.Source{
		Engine: &n.mu,
		Exempt: func() bool {
			_, script := n.scripts.Running()
			return script || n.loading.Load()
		},
		Idle: n.rest.Over,
	})
}

// readVitals returns the node's vitals. It does not wait for the engine.
func (o *observer) readVitals() protocol.Vitals {
	n := o.n
	v, link := o.vitals.Read(n.cfg().BusyCommandLimit), n.upstream.status()
	v.Working = v.Working || link.State == repl.LinkConnected && time.Since(link.LastIO) < time.Second
	return v
}

// reportVitals adds the conditions that the vitals of a group's node show.
func reportVitals(cs *protocol.Conditions, v protocol.Vitals, role *roleState) {
	if !role.managed {
		return
	}
	if v.Blocked() {
		report := cs.Noticef
		if v.Stuck || role.kind == roleMaster {
			report = cs.Problemf
		}
		report("engine-held", "one command has held the engine for %v, and this node serves no client meanwhile. "+
			"SLOWLOG GET names the command when it ends; if it does not end, restart the node", v.Held.Round(100*time.Millisecond))
	}
	if v.Throttled() {
		cs.Noticef("throttled", "the system does not run this node for %d%% of the time: check its CPU limit, and the load and swapping of its machine", v.Starved)
	}
}
