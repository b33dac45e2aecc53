package floating

import (
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"holdfast/election/topology"
)

var address = netip.MustParseAddr("192.0.2.100")

type testConn struct{ local, remote net.Addr }

func (c testConn) LocalAddr() net.Addr  { return c.local }
func (c testConn) RemoteAddr() net.Addr { return c.remote }

func connFrom(port int) testConn {
	return testConn{&net.TCPAddr{IP: net.ParseIP(address.String()), Port: 6380}, &net.TCPAddr{IP: net.ParseIP("192.0.2.9"), Port: port}}
}

// copyOfList is a sentinel's list, by the clients' ports.
type copyOfList map[int]bool

func (l copyOfList) update(cs *Clients, f *feed) {
	for more := true; more; {
		var r topology.FloatingReport
		more = cs.take(f, &r)
		for _, c := range r.Closed {
			delete(l, int(c.From.Port()))
		}
		for _, c := range r.Opened {
			l[int(c.From.Port())] = true
		}
	}
}

func TestFeedReproducesTheList(t *testing.T) {
	r, cs, f, got := rand.New(rand.NewPCG(1, 1)), NewClients(address), new(feed), copyOfList{}
	cs.follow(f)
	var open []int
	for range 5000 {
		switch n := r.IntN(20); {
		case n < 8:
			open = append(open, r.IntN(8))
			cs.Add(connFrom(open[len(open)-1]))
		case n < 17 && len(open) > 0:
			i := r.IntN(len(open))
			cs.Remove(connFrom(open[i]))
			open = slices.Delete(open, i, i+1)
		case n == 17: // the sentinel has restarted
			cs.follow(f)
			clear(got)
		default:
			got.update(cs, f)
			if want := slices.Compact(slices.Sorted(slices.Values(open))); !slices.Equal(slices.Sorted(maps.Keys(got)), want) {
				t.Fatalf("the sentinel has %v, want %v", got, want)
			}
		}
	}
}

func TestOnlyTheFloatingAddressIsListed(t *testing.T) {
	for _, local := range []net.Addr{&net.UnixAddr{Name: "socket"}, &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 6380}, nil} {
		if NewClients(address).Has(testConn{local: local}) {
			t.Errorf("a connection to %v is listed", local)
		}
	}
}

// The packets that close these clients may never arrive.
func TestClientsStayListedForTheNextHolder(t *testing.T) {
	cs, f, got := NewClients(address), new(feed), copyOfList{}
	cs.follow(f)
	former := []topology.FloatingClient{{From: netip.MustParseAddrPort("192.0.2.9:1"), Port: 6380}}
	cs.inherit(former)
	cs.inherit(former)
	if round, _ := cs.nextRound(time.Now()); !slices.Equal(round, former) {
		t.Fatalf("woke %v, want %v", round, former)
	}
	cs.Add(connFrom(2))
	got.update(cs, f)
	cs.settle(false)
	cs.Remove(connFrom(2))
	cs.Add(connFrom(3))
	cs.Remove(connFrom(3))
	if got.update(cs, f); len(got) != 3 || cs.listed.Len() != 0 {
		t.Errorf("the sentinel has %v and the proxy %v, want all three and none", got, cs.listed)
	}
}
