package failover

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

var histories = flag.Int("histories", 40, "random histories of the model test")

// world is a whole group in one thread: leaders that step, nodes that obey, and
// a wire between them on which everything may be late or lost. Time is a number
// that the test moves; chance is a seed.
type world struct {
	t         testing.TB
	r         *rand.Rand
	seed      uint64
	began     time.Time
	now       time.Time
	fault     fault
	durable   bool       // what a node confirms is on its disk, and its incarnation outlives the process
	files     modelFiles // otherwise: what a node finds after a crash
	noFsync   bool       // with logs: appendfsync no, so a master without holders replies before a sync
	slowLoads bool       // a restarted node takes a while to load its files, and to resync
	cutoffs   bool       // nodes have IDs, and masters store cutoffs
	wire      []*event
	numbers   int

	neverMaster string // the address of a node with priority 0

	state   *group.State
	leaders []*leader // the last one leads; the others do not know yet that they do not
	term    uint64
	level   int // of the log; from group.LevelProgress on, nodes report their vitals
	addrs   []string
	nodes   map[string]*modelNode
	zones   map[string]string // by address
	rezoned time.Time         // when a zone last changed
	heard   map[string]time.Time
	alarm   map[string]bool    // nodes taken for dead that are not
	island  map[string]bool    // nodes that only clients and a deposed leader reach
	reused  []string           // addresses that lead the sentinels to nodes of another group
	misled  map[string]string  // addresses that lead replicas to another node, also on an island
	rates   map[string]float64 // of the nodes' clocks

	kept   []record // answered writes, which every master must have
	opened uint64   // epoch of the last open barrier
	losses int      // announced
	moves  int      // planned switchovers
	lossy  uint64   // epoch that the last of them was announced with
	promise
	trace  []string
	backup modelBackup
	reads  *leasedReads // if set, only the proxies that compete for the read lease write

	backoffs     []group.Backoff // of the failovers for slowness
	acknowledged []modelMessage  // all answered writes, also those that may have been lost
}

type event struct {
	due time.Time
	do  func()
}

// leader is one sentinel's term.
type leader struct {
	a        *Answers
	frozen   *group.State // what a deposed leader still believes; nil for the one who leads
	asked    map[string]time.Time
	linked   map[string]int // process that it is connected to; 0: none
	proposal *event
}

const modelDownAfter = 60 * time.Millisecond

var modelAddrs = []string{"a:1", "b:1", "c:1"}

// fault is a rule that is broken on purpose.
type fault string

const (
	heedsOldPairAlone fault = "a master releases what the pair in force confirms, whatever the new one does"
	heedsNewPairAlone fault = "a master releases what the new pair confirms, whatever the one in force does"
	takesAtOnce       fault = "a master takes a new pair as soon as it is told"
	readyAtOnce       fault = "a master says that a new pair is ready before that has confirmed"
	saysWithoutTaking fault = "a master says that it uses the pair in force and does not"
	countsAnybody     fault = "a master counts confirmations of nodes that are no members"
	ignoresLeases     fault = "a master serves on when its lease is over"
	countsFromReceipt fault = "a master counts its lease from the moment it gets it"
	waitsForNoLease   fault = "a leader does not wait for leases to be over"
	verifiesNothing   fault = "a leader grants leases without asking whether it leads"
	countsCopies      fault = "a master counts whoever comes by a holder's incarnation"
	forgetsCopies     fault = "a leader counts a holder though another node that goes by its incarnation is missing"
	buriesTheSilent   fault = "a leader takes a master that does not answer for one that does not exist"

	succeedsWithoutProof fault = "a restarted master counts though its disk lacks the last writes"
	excusesLoading       fault = "a holder that is loading counts as sealed, without its position"
)

func newWorld(t testing.TB, seed uint64, s group.Settings) *world {
	return newWorldOf(t, seed, s, modelAddrs)
}

func newWorldOf(t testing.TB, seed uint64, s group.Settings, addrs []string) *world {
	began := time.Unix(1000, 0)
	w := &world{t: t, r: rand.New(rand.NewPCG(seed, 1)), seed: seed, addrs: addrs, began: began, now: began, state: group.NewState(), nodes: map[string]*modelNode{},
		heard: map[string]time.Time{}, alarm: map[string]bool{}, island: map[string]bool{}, rates: map[string]float64{}, promise: promise{alone: map[record]*modelNode{}}}
	for _, addr := range addrs {
		n := &modelNode{w: w, addr: addr}
		n.start()
		w.nodes[addr], w.heard[addr], w.rates[addr] = n, w.now, 0.97+0.06*w.r.Float64()
	}
	s.Quorum, s.DownAfter, s.FailoverTimeout, s.Lease = 2, modelDownAfter, time.Second, 300*time.Millisecond
	w.apply(&group.Create{Name: "m", ID: modelID, Master: "a:1", Nodes: addrs[1:], Settings: s})
	w.elect()
	return w
}

func (w *world) number() int         { w.numbers++; return w.numbers }
func (w *world) group() *group.Group { return w.state.Groups["m"] }
func (w *world) log(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%6d ", w.now.UnixMilli()-1_000_000)+fmt.Sprintf(format, args...))
}

func (w *world) later(ms int, do func()) *event {
	e := &event{due: w.now.Add(time.Duration(ms) * time.Millisecond), do: do}
	w.wire = append(w.wire, e)
	return e
}

// violation is how a world ends in which a rule was broken on purpose.
type violation string

func (w *world) fail(format string, args ...any) {
	if w.fault != "" {
		panic(violation(fmt.Sprintf(format, args...)))
	}
	for _, line := range w.trace[max(0, len(w.trace)-120):] {
		w.t.Log(line)
	}
	w.t.Fatalf("seed %d: "+format, append([]any{w.seed}, args...)...)
}

// apply commits a command.
func (w *world) apply(c group.Command) {
	next, _, err := w.state.Apply(group.Encode("m", w.now, c))
	if err != nil {
		w.log("refused %s: %v", group.KindOf(c), err)
		return
	}
	if w.state = next; w.group().Holders.N > 0 {
		clear(w.alone)
	}
	switch c := c.(type) {
	case *group.Judge, *group.See, *group.Explain:
	default:
		w.log("commit %s %+v", group.KindOf(c), c)
	}
	switch c := c.(type) {
	case *group.Choose:
		w.checkRelease(c)
		if c.Loss != "" {
			w.losses++
			w.backup.lasting, w.lossy = nil, c.Epoch
			w.excuse(c)
		}
	case *group.Seal:
		w.checkID()
	case *group.Switch:
		w.moves++
	case *group.Open:
		w.checkBackoff()
		w.opened = c.Epoch
		w.checkMaster(c.RunID)
	}
}

// checkMaster holds a new master to the first promise: it has every answered
// write.
func (w *world) checkMaster(runID string) {
	m := w.nodes[w.group().Master.Addr]
	if m.runID() != runID {
		return // died meanwhile; the next one will be checked
	}
	for _, k := range w.kept {
		if !slices.Contains(m.history, k) {
			w.fail("the master of epoch %d lacks the answered write %d", w.opened, k.id)
		}
	}
	w.checkBackup(m)
}

// answered takes the answer to a write, which no client may get from a master
// that was replaced unless the next ones have it, nor before N of the holders that
// the group agrees on at this moment have confirmed it.
func (w *world) answered(n *modelNode, r record, at int) {
	g := w.group()
	if n.acted == g.Opened.Epoch && n.runID() == g.Opened.RunID {
		have := 0
		for incarnation, a := range n.acks {
			if g.Holders.Has(incarnation) && a.offset >= at {
				have++
			}
		}
		if have < g.Holders.N {
			w.fail("%s answered offset %d, which %d of %+v have", n.addr, at, have, g.Holders)
		}
		w.checkZones(n, at)
	}
	if r.id == 0 {
		return
	}
	w.acknowledged = append(w.acknowledged, modelMessage{r.id, modelPosition{n.acted, at}})
	if n.acted < w.waivedAt && n.inForce.n > 0 {
		return // what the holders of an earlier master confirmed may be what the users have given up since
	}
	if n.acted < w.opened {
		if m := w.nodes[g.Opened.Addr]; m.runID() == g.Opened.RunID && !slices.Contains(m.history, r) {
			w.fail("%s answered write %d in epoch %d, and the master of epoch %d lacks it", n.addr, r.id, n.acted, w.opened)
		}
	}
	w.noteAnswer(n, r)
	w.kept = append(w.kept, r)
}

// elect makes a new leader; the old one continues for a while.
func (w *world) elect() {
	w.term++
	if n := len(w.leaders); n > 0 {
		old := w.leaders[n-1]
		if p := old.proposal; p != nil && w.r.IntN(2) == 0 {
			p.do() // it got through before the election
		}
		old.frozen = w.state
	}
	w.log("term %d", w.term)
	w.leaders = append(w.leaders, &leader{a: NewAnswers(w.term, w.now), asked: map[string]time.Time{}, linked: map[string]int{}})
	if len(w.leaders) > 2 {
		w.leaders = w.leaders[1:]
	}
}

// turn lets a leader observe, judge, step and act.
func (w *world) turn(l *leader) {
	l.a.Level = w.level
	if w.fault == waitsForNoLease {
		l.a.lease.since, l.a.lease.until = time.Time{}, time.Time{}
	}
	g := w.group()
	if l.frozen != nil {
		g = l.frozen.Groups["m"]
	}
	for _, id := range []string{"s1", "s2", "s3"} {
		l.a.Heard(id, false, w.now)
	}
	for _, addr := range w.addrs {
		n := w.nodes[addr]
		switch {
		case slices.Contains(w.reused, addr):
			w.meetStranger(l, g, addr)
		case l.linked[addr] != n.run || !n.alive:
			w.connect(l, n)
		case w.now.Sub(l.asked[addr]) >= 15*time.Millisecond:
			w.probe(l, g, n)
		}
		l.a.Judged(addr, w.down(addr))
	}
	w.mourn(l, g)
	l.forgetReads(w.fault)
	if l.frozen == nil {
		w.vote(l, g)
	}
	if w.fault == forgetsCopies && g.Phase == group.Sealing {
		g = l.forgetting(g)
	}
	for _, action := range Step(g, l.a, w.now).Actions {
		w.act(l, g, action)
	}
}

// forgetting is the group without the incarnations of the nodes that have not sealed.
func (l *leader) forgetting(g *group.Group) *group.Group {
	changed := *g
	changed.Nodes = maps.Clone(g.Nodes)
	for addr, node := range changed.Nodes {
		if n := l.a.node(addr); n.sealedEpoch != g.Epoch {
			node.Incarnation, n.probe = "", nil
			changed.Nodes[addr] = node
		}
	}
	return &changed
}

// mourn tells a leader, sooner or later, that an old master's process does not exist.
func (w *world) mourn(l *leader, g *group.Group) {
	n := w.nodes[g.Opened.Addr]
	if n == nil || w.r.IntN(4) > 0 {
		return
	}
	if !n.alive || n.runID() != g.Opened.RunID || w.fault == buriesTheSilent && w.down(n.addr) {
		l.a.NoteProcessExit(g.Opened.RunID, w.now)
	}
}

func (w *world) down(addr string) bool {
	return w.now.Sub(w.heard[addr]) > w.group().Settings.DownAfter || w.alarm[addr]
}

// verdict is every sentinel's on the master: down, or another process by now.
func (w *world) verdict(g *group.Group) bool {
	n := w.nodes[g.Master.Addr]
	return w.down(n.addr) || n.alive && !n.frozen && n.runID() != g.Master.RunID
}

func (w *world) vote(l *leader, g *group.Group) {
	down := w.verdict(g)
	v := g.Verdicts["s1"]
	if g.Master.RunID == "" || l.a.Committing || down == (v.Down && v.RunID == g.Master.RunID) {
		return
	}
	l.a.Committing = true
	w.propose(l, &group.Judge{RunID: g.Master.RunID, Down: map[string]bool{"s1": down, "s2": down}})
}

func (w *world) connect(l *leader, n *modelNode) {
	if l.linked[n.addr] != 0 || !n.alive {
		l.linked[n.addr] = 0
		l.a.Lost(n.addr, !n.alive, w.now)
	}
	if n.alive && !n.frozen && !w.apart(l, n) && w.r.IntN(4) == 0 {
		l.linked[n.addr] = n.run
		l.a.Connected(n.addr, n.addr, &protocol.HelloReply{RunID: n.runID(), NodeID: n.nodeID(), Group: n.groupID(), Capabilities: n.capabilities()})
	}
}

// apart reports whether a leader cannot reach a node: it leads the others, or the address leads elsewhere.
func (w *world) apart(l *leader, n *modelNode) bool {
	hidden := w.reads != nil && w.reads.hidden[n.addr]
	return hidden || w.island[n.addr] && l.frozen == nil || slices.Contains(w.reused, n.addr)
}

func (w *world) propose(l *leader, c group.Command) {
	l.proposal = w.later(1+w.r.IntN(4), func() {
		l.proposal = nil
		if l.frozen == nil {
			w.apply(c)
		}
		l.a.Committing = false
	})
}

func (w *world) act(l *leader, g *group.Group, action Action) {
	switch x := action.(type) {
	case Commit:
		w.noteWaiver(g, x.Command)
		w.propose(l, x.Command)
	case Ask:
		w.probe(l, g, w.nodes[x.Addr])
	case Recheck:
		for _, id := range []string{"s1", "s2", "s3"} {
			l.a.Rechecked(id, x.RunID, w.verdict(g))
		}
	case Call:
		w.call(l, x)
	case CheckPort:
		w.checkPort(l, x)
	case Verify:
		w.later(w.r.IntN(3), func() {
			leads := l.frozen == nil || w.fault == verifiesNothing
			w.later(w.r.IntN(3), func() { l.a.Verified(x.Lease, leads) })
		})
	}
}

// exchange carries something to a node and back: late, or lost with the
// connection on either way. A frozen node takes it when it thaws.
func (w *world) exchange(l *leader, n *modelNode, there func() func(), lost func()) {
	run := n.run
	fate := w.r.IntN(40)
	broken := func() {
		if l.linked[n.addr] == run {
			l.linked[n.addr] = 0
			l.a.Lost(n.addr, false, w.now)
		}
		lost()
	}
	var arrive func()
	arrive = func() {
		switch {
		case n.frozen && n.run == run:
			w.later(5, arrive)
		case !n.alive || n.run != run || fate == 0 || w.apart(l, n):
			broken()
		default:
			back := there()
			w.later(w.r.IntN(4), func() {
				if fate == 1 {
					broken()
					return
				}
				back()
			})
		}
	}
	w.later(w.r.IntN(4), arrive)
}

func (w *world) probe(l *leader, g *group.Group, n *modelNode) {
	if l.linked[n.addr] == 0 {
		return
	}
	l.asked[n.addr] = w.now
	if id := n.groupID(); id != "" && id != g.ID {
		l.a.Probed(n.addr, nil, errWrongGroup, w.now)
		return
	}
	lease, ok := l.a.Grant(g)
	if !ok || lease.Addr != n.addr {
		lease = Lease{}
	}
	w.exchange(l, n, func() func() {
		p := n.probe(g.Epoch, g.Holders.Version, lease)
		return func() {
			if l.frozen == nil {
				w.heard[n.addr] = w.now
			}
			if l.linked[n.addr] == n.run && p.RunID == n.runID() {
				l.a.Probed(n.addr, p, nil, w.now)
			}
		}
	}, func() {})
}

var errLost = errors.New("the connection was lost")

func (w *world) call(l *leader, c Call) {
	n := w.nodes[c.Addr]
	w.exchange(l, n, func() func() {
		sealed, offset, err := n.obey(c)
		w.log("%s %s %d by term %d: %v %+v", c.Addr, c.Command, c.Epoch, l.a.Term, err, sealed)
		run, held := n.run, err == nil && n.withholds(c)
		var reply func()
		reply = func() {
			switch {
			case held && (!n.alive || n.run != run || w.apart(l, n)):
				l.a.Answered(c, protocol.SealReply{}, 0, errLost, w.now)
			case held && (n.frozen || n.withholds(c)):
				w.later(1, reply)
			default:
				l.a.Answered(c, sealed, offset, err, w.now)
			}
		}
		return reply
	}, func() { l.a.Answered(c, protocol.SealReply{}, 0, errLost, w.now) })
}

// millisecond moves the world on.
func (w *world) millisecond() {
	w.now = w.now.Add(time.Millisecond)
	due := w.wire
	w.wire = nil
	w.r.Shuffle(len(due), func(i, k int) { due[i], due[k] = due[k], due[i] })
	for _, e := range due {
		if e.due.After(w.now) {
			w.wire = append(w.wire, e)
		} else {
			e.do()
		}
	}
	for _, addr := range w.addrs {
		n := w.nodes[addr]
		if w.r.IntN(2) == 0 && w.reads == nil {
			n.write(w.number())
		}
		n.replicate(w.r)
		n.persist()
		n.reviewCutoff()
		n.release()
		n.upload()
	}
	for _, l := range w.leaders {
		if w.r.IntN(2) == 0 {
			w.turn(l)
		}
	}
}

func (w *world) run(ms int) {
	for range ms {
		w.millisecond()
	}
}

// whole reports whether the group serves with every node in its place.
func (w *world) whole() bool {
	g := w.group()
	m := w.nodes[g.Master.Addr]
	spare := slices.DeleteFunc(g.Others(), func(addr string) bool { return !g.Spare(addr) })
	return g.Phase == group.Stable && len(g.Holders.Members)+len(spare) == len(w.nodes)-1 && !g.ZoneDegraded && g.Holders.N == g.Settings.WriteAcks && g.Next == nil && m.serving && m.runID() == g.Master.RunID
}

// settle waits until the group is whole, which it must become by itself.
func (w *world) settle() {
	for range 10_000 {
		if w.whole() {
			return
		}
		w.millisecond()
	}
	if w.fault != "" {
		panic(violation("")) // that it hangs is no proof of harm
	}
	w.fail("the group did not come back: phase %s, epoch %d, reason %q", w.group().Phase, w.group().Epoch, w.group().Reason)
}

// disturb does one thing that happens in the world.
func (w *world) disturb() {
	w.drawDiffers()
	n := w.nodes[w.addrs[w.r.IntN(len(w.addrs))]]
	switch w.r.IntN(8) {
	case 0, 1:
		w.log("kill %s", n.addr)
		n.alive = false
		n.cut()
	case 2:
		w.log("freeze %s", n.addr)
		n.frozen = true
	case 3:
		w.log("restart %s", n.addr)
		n.start()
	case 4:
		w.log("cut %s", n.addr)
		n.cut()
	case 5:
		w.alarm[n.addr] = true
		w.later(20, func() { delete(w.alarm, n.addr) })
	case 6:
		w.elect()
	case 7:
		w.anySwitchover()
	}
}

// more is what a single failure does not do.
func (w *world) more() {
	if w.durable && (w.r.IntN(3) == 0 || w.fault == countsCopies || w.fault == forgetsCopies) {
		w.restore()
		return
	}
	switch w.r.IntN(4) {
	case 0:
		w.apply(&group.Set{Options: []group.Option{{Name: "write-acks", Value: strconv.Itoa(w.r.IntN(3))}}})
	case 1:
		w.maroon(w.nodes[w.addrs[w.r.IntN(len(w.addrs))]])
	case 2:
		w.maroon(w.nodes[w.group().Master.Addr])
	case 3: // a replica that comes and goes: change follows change
		addr := w.addrs[w.r.IntN(len(w.addrs))]
		for range 10 {
			w.alarm[addr] = true
			w.run(1 + w.r.IntN(15))
			delete(w.alarm, addr)
			w.run(1 + w.r.IntN(15))
		}
	}
}

// restore puts a copy of one node's disk in the place of another's: of its files, or of
// what is below them, where the new process cannot tell. Then the copy may be the only one
// that the master still reaches, while the others choose another master.
func (w *world) restore() {
	i, k := w.r.IntN(len(w.addrs)), 1+w.r.IntN(len(w.addrs)-1)
	from, to, below := w.nodes[w.addrs[i]], w.nodes[w.addrs[(i+k)%len(w.addrs)]], w.r.IntN(3) > 0
	for _, n := range w.nodes {
		if n.name == to.name && !slices.Equal(n.history[:min(len(n.history), len(to.history))], to.history) {
			return // nobody can tell an older copy from an original that was destroyed
		}
	}
	w.log("restore the disk of %s at %s, below the file system: %v", from.addr, to.addr, below)
	to.restore(from, below)
	if w.r.IntN(2) == 0 {
		w.run(w.r.IntN(60))
		w.maroon(w.nodes[w.group().Master.Addr], to)
	}
}

// maroon leaves nodes with the leader that has led so far, and all others with another
// one.
func (w *world) maroon(nodes ...*modelNode) {
	w.elect()
	for _, n := range nodes {
		w.log("maroon %s", n.addr)
		w.island[n.addr] = true
	}
	w.later(100+w.r.IntN(700), func() {
		for _, n := range nodes {
			delete(w.island, n.addr)
		}
	})
}

func (w *world) switchover() {
	l := w.leaders[len(w.leaders)-1]
	if c, err := Planned(w.group(), l.a, false, w.now); err == nil {
		w.log("SENTINEL FAILOVER")
		w.propose(l, c)
	}
}

func (w *world) heal() {
	for _, addr := range w.addrs {
		n := w.nodes[addr]
		n.frozen = false
		if !n.alive {
			n.start()
		}
	}
	clear(w.alarm)
	clear(w.island)
	w.reused = nil
}

// anything is a history in which everything happens that may.
func (w *world) anything() {
	w.settle()
	for range 6 {
		w.run(w.r.IntN(120))
		for range 1 + w.r.IntN(3) {
			w.disturb()
			w.run(w.r.IntN(40))
			if w.r.IntN(2) == 0 {
				w.more()
				w.run(w.r.IntN(200))
			}
		}
		w.run(w.r.IntN(200))
		if w.r.IntN(2) == 0 {
			w.heal()
		}
	}
	w.heal()
	w.settle()
}

// few is how many histories are played.
func few() int { return testkit.Histories(*histories) }

// Whatever happens: every master keeps the promise, no write is answered before the holders of that moment confirmed
// it, no replaced master answers what the next ones lack, and the group comes back.
func TestModelAnything(t *testing.T) {
	for seed := range uint64(few()) {
		w := newWorld(t, seed, group.Settings{WriteAcks: int(seed % 3), Strict: seed%5 == 0})
		w.durable, w.slowLoads = seed%2 == 1, seed%4 > 1
		w.anything()
	}
}

// catchingSeeds are those at which TestModelCatchesBrokenRules begins, for faults that only one
// history in dozens shows. After a change of the model it may have to continue from there.
var catchingSeeds = map[fault]uint64{readyAtOnce: 1097, saysWithoutTaking: 58, countsCopies: 500, forgetsCopies: 470, excusesLoading: 43,
	recordsWithoutSync: 779, feedsPastCutoff: 2, omitsOffset: 270, omitsReceivers: 8, hidesLaterRoles: 9, trustsCopiedDirs: 25,
	verifiesNothing: 39}

// The model is worth something: each rule that is broken on purpose is caught.
func TestModelCatchesBrokenRules(t *testing.T) {
	testkit.Long(t)
	if testing.Short() {
		t.Skip("skipped by -short: it takes hundreds of histories to break a rule")
	}
	for _, f := range []fault{heedsOldPairAlone, heedsNewPairAlone, takesAtOnce, readyAtOnce, saysWithoutTaking, countsAnybody,
		ignoresLeases, countsFromReceipt, waitsForNoLease, verifiesNothing, buriesTheSilent, countsCopies, forgetsCopies,
		succeedsWithoutProof, excusesLoading} {
		t.Run(string(f), func(t *testing.T) {
			t.Parallel()
			for i := range uint64(1000) {
				seed := catchingSeeds[f] + i
				if v := breaking(t, f, seed); v != "" {
					t.Logf("seed %d: %s", seed, v)
					return
				}
			}
			t.Error("nothing came of it")
		})
	}
}

// breaking tells what came of a history in which a rule is broken.
func breaking(t *testing.T, f fault, seed uint64) (came violation) {
	defer func() {
		if v := recover(); v != nil {
			came = v.(violation)
		}
	}()
	w := newWorld(t, seed, group.Settings{WriteAcks: int(seed % 3)})
	w.fault, w.durable = f, f == countsCopies || f == forgetsCopies || f == excusesLoading
	w.slowLoads = f == excusesLoading
	w.anything()
	return ""
}

// One failure at a time loses nothing, and nothing is announced.
func TestModelOneFailureAtATime(t *testing.T) {
	testkit.Long(t)
	writes := 0
	for seed := range uint64(few()) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1, Strict: seed%2 == 0})
		for range 6 {
			w.settle()
			w.run(w.r.IntN(100))
			if !w.whole() {
				w.settle()
			}
			w.disturb()
			w.run(w.r.IntN(300))
			if w.r.IntN(3) == 0 {
				w.elect()
			}
			w.run(w.r.IntN(300))
			w.heal()
		}
		w.settle()
		if w.losses > 0 {
			w.fail("%d losses were announced", w.losses)
		}
		writes += len(w.kept)
	}
	if writes < 100*few() {
		t.Errorf("only %d writes were answered in %d histories", writes, few())
	}
}
