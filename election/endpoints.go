package election

import (
	"context"
	"maps"
	"net"
	"strconv"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/netio/portcheck"
	"holdfast/election/topology"
)

// Only the holder's ports are urgent, and the others' once the holder fails.
const (
	urgentCheckEvery  = 500 * time.Millisecond
	routineCheckEvery = 5 * time.Second
)

// checkOverdue is how long a port still counts as open during a check. An outdated result could draw the address to
// the machine that is at fault.
const checkOverdue = 400 * time.Millisecond

// endpointChecks connects to the other machines' proxies as a client would, because no machine sees its own firewall or
// switch port. Only the main loop accesses it.
type endpointChecks map[endpoint]*endpointCheck

type endpoint struct {
	host string
	port uint16
}

type endpointCheck struct {
	began   time.Time
	running bool
	found   topology.PortState
}

// results starts the checks that are due for the sender of r, and returns the latest results.
func (cs endpointChecks) results(l *loop, r topology.FloatingReport, urgent bool, now time.Time) (ports []topology.FloatingPort) {
	maps.DeleteFunc(cs, func(_ endpoint, c *endpointCheck) bool { return now.Sub(c.began) > 2*routineCheckEvery })
	for _, p := range r.Ports {
		at, every := endpoint{r.Host, p.Number}, routineCheckEvery
		if cs[at] == nil {
			cs[at] = new(endpointCheck)
		}
		c := cs[at]
		if urgent {
			every = urgentCheckEvery
		}
		if !c.running && pace.Passed(c.began, every) {
			c.began, c.running = now, true
			l.start(func(ctx context.Context) {
				found := at.check(ctx)
				l.enqueue(func() { c.found, c.running = found, false })
			})
		}
		if c.running && c.found == topology.PortOpen && now.Sub(c.began) >= checkOverdue {
			c.found = 0
		}
		ports = append(ports, topology.FloatingPort{Number: p.Number, State: c.found})
	}
	return ports
}

func (e endpoint) check(ctx context.Context) topology.PortState {
	switch found := portcheck.Check(ctx, net.JoinHostPort(e.host, strconv.Itoa(int(e.port))), nil, nil); {
	case found.Answers:
		return topology.PortOpen
	case found.DropsLarge:
		return topology.PortDropsLarge
	}
	return topology.PortSilent
}
