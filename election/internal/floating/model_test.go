package floating

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

var histories = flag.Int("histories", 60, "random histories of the model test")

const (
	modelStep = 50 * time.Millisecond
	lifetime  = 3 * time.Second // of the address in the kernel
	election  = 600 * time.Millisecond
	patience  = 15 * time.Second
)

var address = netip.MustParseAddr("192.0.2.100")

// world runs the leader's rules against the proxies' rules, in one thread. Raft is a register that a leader with a
// majority may write, and of which each sentinel has a copy that may be old.
type world struct {
	t       *testing.T
	r       *rand.Rand
	now     time.Time
	hosts   []*host
	members []string
	cut     map[[2]*host]bool
	log     []topology.Floating
	leader  *host
	ledAt   time.Time // when the leader last had a majority
	master  *host     // nil during a failover
	waiting map[topology.FloatingClient]*host
	trace   []string

	fencing

	sharedLink bool // cuts are firewalls, which let ARP pass
}

// host is a machine: a kernel, a node, a sentinel and a proxy.
type host struct {
	id      string
	expires time.Time // of the address
	namedAt time.Time // when it last was the committed holder

	fence protocol.Fence // of its node

	sentinelUp bool
	copy       topology.Floating
	machines   Machines
	lists      Clients

	proxyUp, frozen, lacksMaster bool
	watchLags                    bool // its topology stays as it is
	tenure                       topology.Tenure
	known                        topology.Floating
	report                       topology.FloatingReport
	inbox                        []func() // replies on their way
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, r: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), log: []topology.Floating{{}}, waiting: map[topology.FloatingClient]*host{}}
	for i := range 3 + 2*w.r.IntN(2) {
		w.hosts, w.members = append(w.hosts, &host{id: fmt.Sprint("m", i)}), append(w.members, fmt.Sprint("m", i))
	}
	w.sharedLink = seed%2 == 0
	w.fencing = fencing{moveOf: map[protocol.Grant]int{}, answered: map[string]int{}}
	w.trace = []string{fmt.Sprint("seed ", seed)}
	return w
}

func (w *world) require(ok bool, promise string) {
	if w.t.Helper(); !ok {
		w.t.Fatalf("broken promise: %s\n%s", promise, strings.Join(w.trace, "\n"))
	}
}

func (w *world) committed() topology.Floating { return w.log[len(w.log)-1].In(w.epoch) }
func (w *world) any() *host                   { return w.hosts[w.r.IntN(len(w.hosts))] }
func (w *world) reach(a, b *host) bool {
	return a == b || !w.cut[[2]*host{a, b}] && !w.cut[[2]*host{b, a}]
}

func (w *world) where(is func(*host) bool) []*host {
	return slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return !is(h) })
}

func (w *world) holders() []*host {
	return w.where(func(h *host) bool { return h.expires.After(w.now) })
}

func (w *world) hasMajority(h *host) bool {
	return h != nil && h.sentinelUp && len(w.where(func(o *host) bool { return o.sentinelUp && w.reach(h, o) })) > len(w.hosts)/2
}

// startSentinel starts with any earlier state, as while the log is replayed.
func (w *world) startSentinel(h *host) {
	h.sentinelUp, h.copy, h.machines, h.lists = true, w.log[w.r.IntN(len(w.log))], Machines{}, Clients{}
}

func (w *world) stopSentinel(h *host) {
	if h.sentinelUp = false; w.leader == h {
		w.leader = nil
	}
}

func (w *world) startProxy(h *host) {
	h.proxyUp, h.known, h.inbox = true, topology.Floating{}, nil
	h.report = topology.FloatingReport{Machine: h.id, Address: address, Able: true, List: w.r.Uint64()}
	h.tenure = topology.Tenure{Machine: h.id, Address: address, Patience: patience}
	h.tenure.Confirm(w.now)
}

func (w *world) isolate(h *host) {
	for _, o := range w.hosts {
		w.cut[[2]*host{h, o}] = true
	}
}

func (w *world) lose(h *host) {
	w.isolate(h)
	w.stopSentinel(h)
	h.proxyUp, h.expires = false, time.Time{}
}

func (w *world) heal() {
	w.cut, w.master = map[[2]*host]bool{}, w.any()
	for _, h := range w.hosts {
		if h.frozen, h.lacksMaster, h.watchLags = false, false, false; !h.sentinelUp {
			w.startSentinel(h)
		}
		if !h.proxyUp || h.report.Leaves {
			w.startProxy(h)
		}
	}
}

// run lets time pass, and calls each check after every step.
func (w *world) run(d time.Duration, checks ...func()) {
	for end := w.now.Add(d); w.now.Before(end); {
		w.now = w.now.Add(modelStep)
		w.stepRaft()
		w.stepNodes()
		for _, i := range w.r.Perm(len(w.hosts)) {
			if h := w.hosts[i]; h.proxyUp && !h.frozen {
				w.stepProxy(h)
			}
		}
		for _, check := range checks {
			check()
		}
	}
}

func (w *world) stepRaft() {
	if able := w.where(w.hasMajority); w.now.Sub(w.ledAt) > election { // until then, a leader without a majority still believes it leads
		if w.leader = nil; len(able) > 0 {
			w.leader = able[w.r.IntN(len(able))]
		}
	}
	for _, h := range w.hosts {
		if w.hasMajority(w.leader) && (h == w.leader || w.reach(w.leader, h) && w.r.IntN(3) == 0) {
			w.ledAt, h.copy = w.now, w.committed()
		}
		if w.committed().Holder == h.id {
			h.namedAt = w.now
		}
	}
}

func (w *world) stepProxy(h *host) {
	for _, deliver := range h.inbox {
		deliver()
	}
	h.inbox = nil
	h.report.ReachesMaster = w.master != nil && w.reach(h, w.master) && !h.lacksMaster
	if h.report.ReachesMaster && len(w.where(func(o *host) bool { return w.reach(w.master, o) })) > 1 {
		h.tenure.Confirm(w.now)
	}
	if w.sharedLink && w.now.UnixMilli()%2000 == 0 {
		h.tenure.Contested = slices.ContainsFunc(w.holders(), func(o *host) bool { return o != h })
	}
	if present := h.expires.After(w.now); h.known.Generation > 0 {
		generation := h.tenure.Decide(h.known, present, w.now)
		if h.report.Holds, h.expires = generation > 0, (time.Time{}); generation > 0 {
			w.require(present || w.now.Sub(h.namedAt) < 1500*time.Millisecond, h.id+" takes nothing from an old log or an old reply")
			h.report.Generation, h.expires = generation, w.now.Add(lifetime)
			w.request(h)
		}
	}
	for _, s := range w.hosts {
		if s.sentinelUp && w.reach(h, s) && (w.now.UnixMilli()%100 == 0 || w.r.IntN(2) == 0) {
			w.exchange(h, s)
		}
	}
}

func (w *world) exchange(h, s *host) {
	r, asked := h.report, w.now
	for c, at := range w.waiting {
		if at == h && r.Holds {
			r.Opened = append(r.Opened, c)
		}
	}
	s.machines.Hear(r, w.members, w.now)
	s.lists.Update(r, w.now)
	reply := topology.FloatingReply{Floating: s.copy, Leads: s == w.leader, Wake: s.lists.Take(r, w.now)}
	h.inbox = append(h.inbox, func() {
		if h.tenure.Hear(reply, asked); reply.After(h.known) && !h.watchLags {
			h.known = reply.Floating
		}
		for _, c := range reply.Wake {
			delete(w.waiting, c)
		}
	})
	if !reply.Leads || !w.hasMajority(s) {
		return
	}
	if c := (View{Floating: s.copy, Machines: s.machines, Members: w.members, DownAfter: time.Second, Now: w.now}).Choose(); c != nil {
		w.log = append(w.log, c.In(w.epoch))
		s.copy = w.committed()
		w.moves++
		w.noteGrant()
		w.trace = append(w.trace, fmt.Sprintf("  %s: %q gets it: %s", w.now.Format("04:05.00"), c.Holder, c.Why))
	}
}

// An event happens to a healthy group. within is how soon another machine must have the address and have woken the
// holder's clients; 0 means that the address must stay.
var events = []struct {
	name   string
	within time.Duration
	do     func(w *world, holder, other *host)
}{
	{"an election", 0, func(w *world, _, _ *host) { w.leader = nil }},
	{"a failover", 0, func(w *world, _, _ *host) { w.master = nil }},
	{"an election after a long time without a master", 0, func(w *world, _, _ *host) {
		w.master = nil
		w.run(patience)
		w.leader, w.ledAt = nil, w.now.Add(time.Second)
	}},
	{"a reload", 0, func(w *world, h, _ *host) { w.startProxy(h) }},
	{"a crash of the proxy", 0, func(w *world, h, _ *host) { h.proxyUp = false; w.run(500 * time.Millisecond); w.startProxy(h) }},
	{"the loss of the holder's sentinel", 0, func(w *world, h, _ *host) { w.stopSentinel(h) }},
	{"the loss of another machine", 0, func(w *world, _, o *host) { w.lose(o) }},
	{"the isolation of another machine", 0, func(w *world, _, o *host) { w.isolate(o) }},
	{"the loss of all sentinels", 0, func(w *world, _, _ *host) { w.where(func(h *host) bool { w.stopSentinel(h); return false }) }},
	{"a pause of all proxies", 0, func(w *world, _, _ *host) { w.now = w.now.Add(2 * time.Second) }},
	{"the loss of the holder", 1500 * time.Millisecond, func(w *world, h, _ *host) { w.lose(h) }},
	{"the isolation of the holder", 1500 * time.Millisecond, func(w *world, h, _ *host) { w.isolate(h) }},
	{"a frozen holder", 1500 * time.Millisecond, func(_ *world, h, _ *host) { h.frozen = true }},
	{"a planned stop", 500 * time.Millisecond, func(_ *world, h, _ *host) { h.report.Able, h.report.Leaves = false, true }},
	{"a planned stop with an old topology", 500 * time.Millisecond, func(_ *world, h, _ *host) { h.report.Able, h.report.Leaves, h.watchLags = false, true, true }},
	{"a holder without its master", 3500 * time.Millisecond, func(_ *world, h, _ *host) { h.lacksMaster = true }},
}

func (w *world) settle() *host {
	w.heal()
	w.run(4 * time.Second)
	holders := w.holders()
	w.require(len(holders) == 1, "one holder within 4 s of a healing")
	w.run(4*time.Second, w.stays(holders[0]), w.serves(holders[0]))
	return holders[0]
}

func (w *world) stays(h *host) func() {
	return func() { w.require(slices.Equal(w.holders(), []*host{h}), "the address stays at "+h.id) }
}

func (w *world) oneEvent(holder *host) {
	e, others := events[w.r.IntN(len(events))], w.where(func(h *host) bool { return h != holder })
	w.trace = append(w.trace, e.name)
	client := topology.FloatingClient{Port: uint16(len(w.trace))}
	w.waiting = map[topology.FloatingClient]*host{client: holder}
	w.run(topology.FloatingInterval + time.Duration(w.r.IntN(2))*modelStep)
	if e.do(w, holder, others[w.r.IntN(len(others))]); e.within == 0 {
		w.run(patience+time.Second, w.stays(holder))
		w.heal()
		w.run(4*time.Second, w.stays(holder))
		return
	}
	w.run(e.within)
	next := slices.DeleteFunc(w.holders(), func(h *host) bool { return h == holder })
	w.require(len(next) == 1 && len(w.waiting) == 0, fmt.Sprint("the clients are woken by one new holder within ", e.within))
	if w.run(3 * time.Second); !w.sharedLink {
		w.run(patience - 3*time.Second)
	}
	w.require(slices.Equal(w.holders(), next), "the former holder gives the address up, even if nobody tells it")
	w.require(w.settle() == next[0], "the address never moves back")
}

func (w *world) manyFaults() {
	for range 1 + w.r.IntN(8) {
		e, a, b := events[w.r.IntN(len(events))], w.any(), w.any()
		w.trace = append(w.trace, fmt.Sprint("at random: ", e.name, " ", a.id, " ", b.id))
		e.do(w, a, b)
		w.cut[[2]*host{w.any(), w.any()}] = true
		if h := w.any(); !h.sentinelUp {
			w.startSentinel(h)
			w.startProxy(h)
		}
		w.any().frozen = false
		w.run(time.Duration(w.r.IntN(60)) * modelStep)
	}
}

func (w *world) play() {
	for range 3 {
		w.oneEvent(w.settle())
		w.manyFaults()
	}
	w.settle()
	w.loseEntries()
	w.oneEvent(w.settle())
}

func TestModel(t *testing.T) {
	for seed := range uint64(testkit.Histories(*histories)) {
		w := newWorld(t, seed)
		w.play()
		w.require(w.undone == 0, "no request takes effect after one of a later holder")
	}
}
