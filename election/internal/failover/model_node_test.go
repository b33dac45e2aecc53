package failover

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// record is one unit of a history; epoch marks are records too.
type record struct {
	id    int    // of a write; 0 in an epoch mark
	epoch uint64 // of an epoch mark

	origin  string // the file that a write from before the first epoch came from
	holders string // what the stream said about the holders when the write was appended

	uploaded int // the offset up to which the backup had the history then
}

// modelNode is a node of the model: what the protocol asks of one, without I/O.
type modelNode struct {
	w    *world
	addr string

	promised uint64 // on disk
	disk     modelDisk
	name     string   // the incarnation; on disk where the world is durable
	history  []record // likewise
	runs     []string // likewise: the earlier processes of the incarnation

	loadUntil   time.Time // it is loading its files, and obeys nothing
	resyncUntil time.Time // it is in a full resync, and confirms nothing

	store    modelStore
	cutoff   modelCutoff
	links    modelLinks
	grant    modelGrant
	readTime modelReadTime
	uploader modelUploader
	ailment  ailment
	modelFitness
	modelFeatures

	clockSkewed bool // its wall clock differs from its master's
	differs     bool // it reports that its data differs from the group's

	stopping bool // it is shutting down
	joined   bool // this process has replicated, or has been a master

	alive, frozen bool
	run           int // process; 0 before the first
	role          string
	acted         uint64
	master        string // that it follows
	link          int    // connection to the master; each new one has a new number
	sending       bool   // a message of that connection is under way
	streaming     bool
	serving       bool
	draining      bool
	inForce       pair
	pending       *pair
	acks          map[string]ack // of replicas, by incarnation; one connection speaks for each
	released      int            // offset up to which writes were answered
	lease         time.Duration  // on its own clock: until when it may serve with N = 0
	inputAt       time.Duration  // likewise: when the process started, or last got something from a master
}

type ack struct {
	addr   string
	link   int
	offset int
	at     time.Time
}

type pair struct {
	version uint64
	n       int
	members []string
	noted   int
}

func (n *modelNode) runID() string       { return fmt.Sprintf("%s/run%d", n.addr, n.run) }
func (n *modelNode) incarnation() string { return n.name }

func (n *modelNode) dataEpoch() uint64 {
	for i := len(n.history) - 1; i >= 0; i-- {
		if n.history[i].id == 0 {
			return n.history[i].epoch
		}
	}
	return 0
}

// start begins a new process, which knows what its disk has.
func (n *modelNode) start() {
	name, history, runs := n.name, n.history, append(slices.Clone(n.runs), n.runID())
	*n = modelNode{w: n.w, addr: n.addr, promised: n.promised, disk: n.disk, store: n.store, differs: n.differs, run: n.run + 1, alive: true, role: protocol.RoleNone, acks: map[string]ack{}}
	if n.w.durable {
		n.name, n.history, n.runs = name, history, runs
	}
	n.inputAt = n.clock()
	n.load()
	if n.name == "" {
		n.rename()
	}
	if n.w.fault == succeedsWithoutProof {
		n.history, n.runs = slices.Clone(history[:max(0, len(history)-20)]), runs
	}
	if n.w.slowLoads {
		n.loadUntil = n.w.now.Add(time.Duration(n.w.r.IntN(400)) * time.Millisecond)
		n.resyncUntil = n.w.now.Add(time.Duration(n.w.r.IntN(900)) * time.Millisecond)
	}
}

// rename takes a new incarnation.
func (n *modelNode) rename() { n.name, n.runs = fmt.Sprintf("%.1s/inc%d", n.addr, n.w.number()), nil }

// restore ends the process and starts another one on a copy of another node's disk. A
// copy that was made below the file system brings the incarnation along.
func (n *modelNode) restore(from *modelNode, below bool) {
	n.cut()
	n.promised, n.name, n.history = from.promised, from.name, slices.Clone(from.history)
	if !below {
		n.name = ""
	}
	n.start()
	if below {
		n.runs = append(slices.Clone(from.runs), from.runID())
	}
}

func (n *modelNode) loading() bool { return n.w.now.Before(n.loadUntil) }

func (n *modelNode) resyncing() bool {
	return n.role == protocol.RoleReplica && (n.recovering || n.w.now.Before(n.resyncUntil))
}

func (n *modelNode) cut() { n.link, n.streaming, n.sending = n.w.number(), false, false }

func (n *modelNode) position() protocol.SealReply {
	return protocol.SealReply{RunID: n.runID(), Incarnation: n.incarnation(), Promised: n.promised, DataEpoch: n.dataEpoch(), Offset: int64(len(n.history)),
		Recovering: n.recovering, Unfit: n.unfit, Stopping: n.stopping, Restarted: !n.joined, Data: n.dataSet(), Zone: n.w.zones[n.addr],
		Damaged: n.store.damaged && n.w.fault != passesForEmptied, VerifiedEpoch: n.store.verifiedEpoch, Differs: n.differs}
}

// obey executes a request as package backend documents it.
func (n *modelNode) obey(c Call) (sealed protocol.SealReply, offset int64, err error) {
	holders := pair{version: c.HoldersVersion, n: c.N, members: c.Members}
	switch {
	case c.Command == protocol.Features:
		n.learn(c.Features)
		return sealed, 0, nil
	case n.loading() && c.Command == protocol.Seal && n.w.fault == excusesLoading:
		return protocol.SealReply{RunID: n.runID(), Incarnation: n.name, Promised: c.Epoch}, 0, nil
	case n.loading():
		return sealed, 0, resp.Error("LOADING Redis is loading the dataset in memory")
	case c.Command == protocol.EndScript:
		return sealed, 0, n.endCommand(c)
	case n.engineHeld():
		return sealed, 0, resp.Error("ERR a long command is executing here")
	case c.Epoch < n.promised:
		return sealed, 0, resp.Error(fmt.Sprintf("STALE promised epoch is %d", n.promised))
	case c.Epoch > n.promised && n.disk.full:
		if c.Command == protocol.Seal && n.draining {
			n.role = protocol.RoleNone
		}
		return sealed, 0, resp.Error("ERR cannot store the promised epoch")
	case c.Command == protocol.Seal:
		if c.Epoch > n.promised {
			n.promised = c.Epoch
			n.cut()
			n.role, n.serving, n.pending = protocol.RoleNone, false, nil
		}
		if c.Rename && n.role == protocol.RoleNone {
			n.rename()
		}
		sealed = n.position()
		sealed.Predecessors, sealed.Alone = strings.Join(n.runs, ","), n.store.inherited
		sealed.Quiet = n.quiet()
		n.reportCutoff(&sealed)
		return sealed, 0, nil
	case c.Command == protocol.Promote:
		return sealed, 0, n.promote(c.Epoch, c.RunID, holders)
	case c.Command == protocol.Follow:
		return sealed, 0, n.follow(c.Epoch, c.Host+":"+c.Port)
	case n.role != protocol.RoleMaster || n.acted != c.Epoch:
		return sealed, 0, resp.Error("NOTMASTER")
	case c.Command == protocol.Drain:
		n.draining, n.serving = true, false
		return sealed, int64(len(n.history)), nil
	}
	if n.pending == nil && holders.version > n.inForce.version || n.pending != nil && holders.version > n.pending.version {
		holders.noted = len(n.history)
		n.pending = &holders
		if n.w.fault == takesAtOnce && n.inForce.version > 0 {
			n.inForce, n.pending = holders, nil
		}
	}
	return sealed, 0, nil
}

func (n *modelNode) promote(epoch uint64, runID string, h pair) error {
	switch {
	case runID != n.runID():
		return resp.Error("NOTRUNID")
	case n.acted == epoch && n.role == protocol.RoleMaster:
		return nil
	case n.stopping:
		return resp.Error("NOTMASTER the node is shutting down")
	case n.acted >= epoch:
		return resp.Error(fmt.Sprintf("STALE promised epoch is %d", n.promised))
	}
	n.cut()
	n.promised, n.acted, n.role, n.draining, n.serving = epoch, epoch, protocol.RoleMaster, false, false
	n.joined = true
	if !n.position().CanLead() {
		n.w.fail("%s was chosen without usable data", n.addr)
	}
	if n.w.fault != keepsOldLinks {
		n.links.fence(n.dataEpoch(), epoch)
	}
	n.history = append(n.history, record{epoch: epoch})
	h.noted = len(n.history)
	n.uploader.stored, n.readTime = 0, modelReadTime{}
	n.inForce, n.pending, n.acks, n.released, n.lease = pair{}, &h, map[string]ack{}, len(n.history), 0
	return nil
}

func (n *modelNode) follow(epoch uint64, master string) error {
	if n.role == protocol.RoleReplica && n.master == master && n.acted == epoch {
		return nil
	}
	n.cut()
	n.promised, n.acted, n.role, n.master, n.serving, n.pending = epoch, epoch, protocol.RoleReplica, master, false, nil
	return nil
}

// clock is the node's own, which runs at a rate of its own.
func (n *modelNode) clock() time.Duration {
	return time.Duration(float64(n.w.now.Sub(n.w.began)) * n.w.rates[n.addr])
}

// granted takes a lease that a probe grants.
func (n *modelNode) granted(l Lease) {
	run, at, _ := strings.Cut(l.Nonce, "@")
	if run != n.runID() || l.Epoch != n.acted {
		return
	}
	issued, _ := strconv.ParseInt(at, 10, 64)
	if n.w.fault == countsFromReceipt {
		issued = int64(n.clock())
	}
	n.lease = max(n.lease, time.Duration(issued)+l.For-max(20*time.Millisecond, l.For/20))
	if l.For > 0 && l.For <= modelReadLease && !n.needsLease() {
		n.readTime.extend(time.Duration(issued), l.For)
	}
}

func (n *modelNode) needsLease() bool {
	return n.inForce.n == 0 || n.pending != nil && n.pending.n == 0
}

// mayServe reports whether the node has the right to serve at this moment.
func (n *modelNode) mayServe() bool {
	return !n.needsLease() || n.clock() < n.lease || n.w.fault == ignoresLeases
}

// probe answers PROBE and takes the news in it.
func (n *modelNode) probe(epoch, version uint64, l Lease) *protocol.ProbeReply {
	n.granted(l)
	heard := n.pending != nil && n.pending.version == version && n.acted == epoch && n.role == protocol.RoleMaster
	if heard && (n.w.fault != saysWithoutTaking || n.inForce.version == 0) {
		n.inForce, n.pending = *n.pending, nil
		n.serving = !n.draining
	}
	p := &protocol.ProbeReply{SealReply: n.position(), Role: n.role, Serving: n.serving, Priority: 100, HoldersVersion: n.inForce.version, Addr: n.addr, Disk: n.disk.said(n.w.now),
		NodeID: n.nodeID(), Nonce: fmt.Sprintf("%s@%d", n.runID(), n.clock())}
	if n.addr == n.w.neverMaster {
		p.Priority = 0
	}
	p.Vitals, p.Features, p.ClockSkewed = n.vitals(), n.features, n.clockSkewed
	if heard {
		p.HoldersVersion = version
	}
	// The offset can make up for a broken rule, which must be tested without it because a new leader lacks it.
	if n.serving && n.inForce.n > 0 && n.w.fault == "" {
		p.Confirmed = uint64(n.released)
	}
	if n.pending != nil {
		p.HoldersPending, p.HoldersReady = n.pending.version, n.confirmed(*n.pending, n.pending.noted) && n.recorded() || n.w.fault == readyAtOnce
	}
	p.Loading = n.loading() || n.resyncing() || n.recovering
	switch {
	case n.resyncing():
		p.MasterAddr, p.Link = n.master, protocol.LinkSync
	case n.role == protocol.RoleReplica:
		p.MasterAddr, p.Link = n.master, map[bool]string{true: protocol.LinkUp, false: protocol.LinkDown}[n.streaming]
	default:
		p.Link = protocol.LinkNone
	}
	for incarnation, a := range n.acks {
		r := n.w.nodes[a.addr]
		if r.incarnation() == incarnation && r.streaming && r.master == n.addr {
			p.Replicas = append(p.Replicas, protocol.Replica{Addr: r.addr, RunID: r.runID(), Incarnation: incarnation, Acked: int64(a.offset), State: protocol.StateOnline, Lag: n.w.now.Sub(a.at).Milliseconds()})
		}
	}
	slices.SortFunc(p.Replicas, func(a, b protocol.Replica) int { return strings.Compare(a.Incarnation, b.Incarnation) })
	return p
}

func (n *modelNode) confirmed(h pair, at int) bool {
	have := 0
	for incarnation, a := range n.acks {
		if (slices.Contains(h.members, incarnation) || n.w.fault == countsAnybody) && a.offset >= at {
			have++
		}
	}
	return have >= h.n
}

// write appends a client's write; its answer leaves with release.
func (n *modelNode) write(id int) {
	if n.serving && !n.frozen && !n.engineHeld() && n.mayServe() {
		n.history = append(n.history, record{id: id, holders: n.told(), uploaded: n.uploader.stored})
	}
}

// release answers the writes that both pairs allow.
func (n *modelNode) release() {
	for n.alive && !n.frozen && n.role == protocol.RoleMaster && n.inForce.version > 0 && n.released < len(n.history) && n.mayServe() {
		at := n.released + 1
		old, next := n.confirmed(n.inForce, at), n.pending == nil || n.confirmed(*n.pending, at)
		next = next && !(n.pending != nil && len(n.pending.members) == 0 && n.inForce.n > 0 && at > n.pending.noted)
		switch {
		case n.w.fault == heedsOldPairAlone:
			next = true
		case n.w.fault == heedsNewPairAlone && n.pending != nil:
			old = true
		}
		if !old || !next || n.awaitsFile(at) {
			return
		}
		n.released = at
		n.w.answered(n, n.history[at-1], at)
	}
}

// replicate moves the stream of a replica on by one message each way. What is
// in progress belongs to the connection it was sent on.
func (n *modelNode) replicate(r *rand.Rand) {
	m := n.w.nodes[cmp.Or(n.w.misled[n.master], n.master)]
	if n.resyncing() || m != nil && (m.addr == n.master && n.w.island[n.addr] != n.w.island[m.addr] || n.cannotFollow(m) || m.refusesOlder(n)) {
		return
	}
	if !n.alive || n.frozen || n.sending || n.role != protocol.RoleReplica || m == nil || !m.alive || m.frozen || m.role != protocol.RoleMaster {
		return
	}
	if m.acted != n.acted && n.w.fault != followsAnyEpoch {
		return
	}
	if !n.streaming && !n.sending && n.w.fault != countsCopies && m.refuses(n) {
		n.rename() // and comes again
	}
	m.liftCutoff(n)
	link, run, epoch := n.link, m.run, m.acted
	whole := slices.Clone(m.history[:min(len(m.history), len(n.history)+1+r.IntN(4))])
	if n.store.damaged || len(whole) < len(n.history) || !slices.Equal(whole[:len(n.history)], n.history) {
		whole = slices.Clone(m.history) // a full copy, swapped in whole
	}
	n.sending = true
	n.w.later(r.IntN(4), func() {
		if n.link == link {
			n.sending = false
		}
		if n.link != link || !n.alive || n.frozen || n.role != protocol.RoleReplica {
			return
		}
		if n.store.damaged {
			n.store = modelStore{id: n.store.id}
		}
		if !n.streaming || len(whole) != len(n.history) {
			n.inputAt = n.clock()
		}
		n.history, n.streaming, n.unfit, n.joined = whole, true, "", true
		a := ack{addr: n.addr, link: link, offset: len(n.history), at: n.w.now}
		incarnation := n.incarnation()
		n.w.later(r.IntN(4), func() {
			if m.run == run && m.acted == epoch && m.role == protocol.RoleMaster {
				m.acknowledged(incarnation, a)
			}
		})
	})
}

// acknowledged takes what a replica has confirmed, if nobody else speaks for its
// incarnation, and nobody who did had more.
func (n *modelNode) acknowledged(incarnation string, a ack) {
	before := n.acks[incarnation]
	switch {
	case n.w.fault == countsCopies:
		a.offset = max(a.offset, before.offset)
	case before.link != a.link && (n.connected(before) || a.offset < before.offset):
		return
	}
	n.acks[incarnation] = a
}

// connected reports whether a replica is connected still as it was when it acknowledged.
func (n *modelNode) connected(a ack) bool { return a.link != 0 && n.w.nodes[a.addr].link == a.link }

// refuses reports whether the master refuses a replica's incarnation: it is its own, or that
// of a replica which came first, or has confirmed more, or from another address.
func (n *modelNode) refuses(r *modelNode) bool {
	for _, other := range n.w.nodes {
		if other != r && other.name == r.name && other.alive && other.master == n.addr && (other.sending || other.streaming) {
			return true
		}
	}
	before := n.acks[r.name]
	return r.name == n.name || len(r.history) < before.offset || before.offset > 0 && before.addr != r.addr
}
