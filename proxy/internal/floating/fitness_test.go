package floating

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/election/topology"
)

// hungLoops run when their channel is closed.
type hungLoops struct {
	Loops
	resumed chan struct{}
}

func (l hungLoops) InspectLinks() (bool, bool) {
	<-l.resumed
	return false, false
}

func TestHungLoopsAreAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loops := hungLoops{resumed: make(chan struct{})}
		k := NewKeeper(Options{Loops: loops, Clients: NewClients(netip.MustParseAddr("192.0.2.100")), Grants: new(Grants), Log: slog.New(slog.DiscardHandler)})
		want := func(fault bool) {
			t.Helper()
			if synctest.Wait(); strings.Contains(k.report().Fault, "event loops") != fault {
				t.Errorf("the fault is %q", k.report().Fault)
			}
		}
		go (&fitnessCheck{Keeper: k}).run(t.Context(), nil)
		time.Sleep(callTimeout / 2)
		want(false)
		time.Sleep(callTimeout)
		want(true)
		close(loops.resumed)
		want(false)
	})
}

func TestPortAsTheSentinelsFindIt(t *testing.T) {
	const silent, small, open = topology.PortSilent, topology.PortDropsLarge, topology.PortOpen
	for _, c := range []struct {
		first, second, want topology.PortState
		apart               time.Duration
		entered             bool
	}{
		{first: open, second: silent, want: open},
		{first: open, second: silent, want: silent, apart: time.Second},
		{first: silent, second: silent, entered: true},
		{first: small, second: silent, want: small, entered: true},
	} {
		o, now := outsideView{found: map[topology.FloatingPort]time.Time{}}, time.Now()
		o.hear(topology.FloatingReply{Ports: []topology.FloatingPort{{Number: 1, State: c.first}}}, now)
		o.hear(topology.FloatingReply{Ports: []topology.FloatingPort{{Number: 1, State: c.second}, {Number: 2, State: open}}}, now.Add(c.apart))
		if got := o.port(1, c.entered).State; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
