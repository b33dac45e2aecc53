package deadproxy

import (
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// peer is the simulated other end of a link. The link's ID is its index in network.peers.
type peer struct {
	fd int
	ip string

	gone        bool // no packet reaches it
	full        bool // its receive window is full, and the kernel's next probe is far off
	lose        int  // number of packets that get lost next
	silence     time.Duration
	outstanding int // transmissions of the heartbeat that is not acknowledged yet
	heartbeats  int
}

func (p *peer) Fd() int              { return p.fd }
func (p *peer) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.ParseIP("192.0.2.1")} }
func (p *peer) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(p.ip)} }

// transmit sends the heartbeat, or sends it again.
func (p *peer) transmit() {
	if p.outstanding++; !p.gone && p.lose == 0 {
		p.silence, p.outstanding = 0, 0
	}
	p.lose = max(p.lose-1, 0)
}

type network struct {
	Watcher[int]
	peers   []*peer
	reads   int
	stalled bool // the event loops send nothing
	closed  []int
	now     time.Time
}

func newNetwork(limit time.Duration) *network {
	n := new(network)
	n.SetLimit(limit)
	n.Heartbeat = func(id int, done func()) {
		p := n.peers[id]
		if p.heartbeats++; n.stalled {
			return
		}
		if done(); p.outstanding == 0 && !p.full {
			p.transmit()
		}
	}
	return n
}

func (n *network) connect(ip, proxyID string, links int) []*peer {
	for range links {
		p := &peer{fd: -1 - len(n.peers), ip: ip}
		n.Add(len(n.peers), p, proxyID)
		n.peers = append(n.peers, p)
	}
	return n.peers[len(n.peers)-links:]
}

func (n *network) read(fd int) tcpState {
	n.reads++
	p := n.peers[-1-fd]
	ms := uint32(p.silence.Milliseconds())
	info := unix.TCPInfo{Last_ack_recv: ms, Last_data_recv: ms, Unacked: uint32(min(p.outstanding, 1)), Retransmits: uint8(max(p.outstanding-1, 0))}
	if p.full {
		info.Notsent_bytes = 1
	}
	return stateOf(&info)
}

func (n *network) pass(d time.Duration) {
	for range d / interval {
		for _, p := range n.peers {
			if p.silence += interval; p.outstanding > 0 {
				p.transmit()
			}
		}
		n.now = n.now.Add(interval)
		dead, _ := n.look(n.read, func() time.Time { return n.now })
		for _, links := range dead {
			for _, id := range links {
				n.Remove(id)
				n.closed = append(n.closed, id)
			}
		}
	}
	slices.Sort(n.closed)
}

func (n *network) heartbeats() (sum int) {
	for _, p := range n.peers {
		sum += p.heartbeats
	}
	return sum
}

func lose(peers []*peer) {
	for _, p := range peers {
		p.gone = true
	}
}

func TestLinksAreClosedAtTheLimit(t *testing.T) {
	for set, limit := range map[time.Duration]time.Duration{time.Millisecond: time.Second, time.Second: time.Second, 30 * time.Second: 30 * time.Second} {
		n := newNetwork(set)
		n.connect("192.0.2.2", "a", 1)
		dead := n.connect("192.0.2.2", "b", 3) // behind the same NAT
		n.connect("192.0.2.3", "b", 1)
		n.pass(time.Minute)
		lose(dead)
		dead[2].full = true // has no evidence of its own
		if n.pass(limit - interval); n.closed != nil {
			t.Errorf("limit %v: %v closed too early", set, n.closed)
		}
		if n.pass(interval); !slices.Equal(n.closed, []int{1, 2, 3}) {
			t.Errorf("limit %v: %v closed", set, n.closed)
		}
	}
}

func TestLiveProxyKeepsItsLinks(t *testing.T) {
	for name, happen := range map[string]func(n *network, links []*peer){
		"packets are lost":      func(_ *network, links []*peer) { links[0].lose, links[1].lose = 2, 2 },
		"one link is forgotten": func(_ *network, links []*peer) { lose(links[:1]) },
		"all windows are full":  func(_ *network, links []*peer) { links[0].full, links[1].full = true, true },
		"the master is busy":    func(n *network, _ []*peer) { n.stalled = true },
	} {
		n := newNetwork(time.Second)
		links := n.connect("192.0.2.2", "a", 2)
		n.pass(time.Second)
		happen(n, links)
		if n.pass(time.Minute); n.closed != nil {
			t.Errorf("%s: %v closed", name, n.closed)
		}
	}
}

func TestCostDoesNotGrowWithLinks(t *testing.T) {
	n := newNetwork(time.Second)
	n.connect("192.0.2.2", "a", 5000)
	n.connect("192.0.2.1", "local", 10)
	n.pass(time.Second)
	heartbeats, reads := n.heartbeats(), n.reads
	n.pass(100 * interval)
	if heartbeats, reads = n.heartbeats()-heartbeats, n.reads-reads; heartbeats != 100 || reads != 100 {
		t.Errorf("100 intervals took %d heartbeats and %d reads", heartbeats, reads)
	}
	n.stalled, heartbeats = true, n.heartbeats()
	if n.pass(100 * interval); n.heartbeats() != heartbeats+1 {
		t.Errorf("%d heartbeats wait for a busy event loop", n.heartbeats()-heartbeats)
	}
}

// After a quick reboot, a proxy of 0.2.0 has new links under the same name. Each old link needs a packet to be reset.
func TestResetWitnessLeadsToTheOtherLinks(t *testing.T) {
	n := newNetwork(time.Minute)
	old := n.connect("192.0.2.2", "", 3)
	n.pass(time.Second)
	n.connect("192.0.2.2", "", 1)
	before := []int{old[1].heartbeats, old[2].heartbeats}
	n.Remove(0)
	if n.pass(interval); old[1].heartbeats == before[0] || old[2].heartbeats == before[1] {
		t.Error("an old link got no heartbeat")
	}
}

func TestUnanswered(t *testing.T) {
	for _, c := range []struct {
		name string
		info unix.TCPInfo
		want bool
	}{
		{"idle", unix.TCPInfo{}, false},
		{"one lost packet", unix.TCPInfo{Unacked: 1, Retransmits: 1}, false},
		{"its repetition is lost too", unix.TCPInfo{Unacked: 1, Retransmits: 2}, true},
		{"the peer has no memory, and has closed its window", unix.TCPInfo{Unacked: 5, Backoff: 8}, false},
		{"one probe ignored, one lost, one on its way", unix.TCPInfo{Notsent_bytes: 1, Probes: 3}, false},
		{"no probe is answered", unix.TCPInfo{Notsent_bytes: 1, Probes: 4}, true},
	} {
		if got := stateOf(&c.info).unanswered; got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

// A master that is late finds every link silent. Reading the states of a crowd would make it late again.
func TestLateMasterReadsOnlyTheWitness(t *testing.T) {
	n := newNetwork(time.Second)
	crowd := n.connect("192.0.2.2", "a", 100)
	n.pass(time.Minute)
	for _, p := range crowd {
		p.silence += time.Second
	}
	n.now, n.reads = n.now.Add(time.Second), 0
	if n.pass(interval); n.reads != 1 {
		t.Errorf("read the states of %d links", n.reads)
	}
}

// When the witness misses a heartbeat, all links of an idle crowd are silent.
func TestCrowdGetsItsHeartbeatsInTurns(t *testing.T) {
	const turns = 10
	n := newNetwork(time.Second)
	crowd := n.connect("192.0.2.2", "a", turns*maxBeats)
	n.pass(time.Minute)
	for _, p := range crowd {
		p.silence, p.heartbeats = p.silence+time.Second, 0
	}
	for range turns {
		before := n.heartbeats()
		if n.pass(interval); n.heartbeats()-before > maxBeats+1 {
			t.Fatalf("%d heartbeats in one interval", n.heartbeats()-before)
		}
	}
	if i := slices.IndexFunc(crowd, func(p *peer) bool { return p.heartbeats == 0 }); i >= 0 || n.closed != nil {
		t.Errorf("link %d has had no heartbeat, and %d links were closed", i, len(n.closed))
	}

	n.pass(time.Minute)
	lose(crowd)
	if n.pass(time.Second); len(n.closed) != len(crowd) {
		t.Errorf("%d of %d links of a dead proxy were closed at the limit", len(n.closed), len(crowd))
	}
}
