package proxy

import (
	"time"

	"holdfast/backend/protocol"
)

// conditions collects what `holdfast status` and /healthz must say about this proxy. Any goroutine may
// call it, an event loop too, so it must not wait.
func (p *Proxy) conditions() (cs protocol.Conditions) {
	if err := p.health(); err != nil {
		cs.Problemf("no-master", "%v", err)
	}
	p.group.report(&cs)
	p.strangers.Report(&cs, time.Now())
	return cs
}
