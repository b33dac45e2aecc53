package failover

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Answers is what one leader has heard about one group since it began to lead. It belongs to
// one goroutine.
type Answers struct {
	Term       uint64 // raft's; nodes are told it
	Committing bool   // a proposal is under way: Step makes no other
	Level      int    // of the entries that may be written (group.Raise)

	nodes     map[string]*node
	sentinels map[string]time.Time // when each was last heard and not in TILT
	recheck   recheck
	lease     leasing
	phase     seenPhase
	drained   drained
	progress  progress
	backoff   backoff
	newcomers map[string]time.Time // since when an unknown replica is seen
	passedOn  time.Time            // when this leader last had a master with a faulty disk hand over
}

// NewAnswers begins a leader's memory of a group, after its election.
func NewAnswers(term uint64, now time.Time) *Answers {
	return &Answers{Term: term, lease: leasing{since: now}, nodes: map[string]*node{}, sentinels: map[string]time.Time{}}
}

// node is what was heard of one node.
type node struct {
	hello        *protocol.HelloReply // of the connection; nil while there is none
	control      string
	plain        bool   // it answers, and does not speak the native protocol
	authRejected string // why it does not, if it refuses this sentinel's user
	lost         bool   // there is no connection, and at least one attempt to make one has failed
	lostAt       time.Time
	refused      int  // how many attempts to connect were refused in a row
	down         bool // SDOWN for this sentinel
	probe        *protocol.ProbeReply
	probedAt     time.Time
	probing      bool               // a probe that Step has asked for is under way
	promised     uint64             // from a -STALE refusal, where there is no probe
	probeRefusal string             // text of a -WRONGGROUP or -OTHERSENTINELS refusal
	obeysOthers  bool               // it obeys other sentinels of this group, which are still there
	sealed       protocol.SealReply // its answer to SEAL in sealedEpoch
	sealedEpoch  uint64             // 0: none
	onlineAt     time.Time          // last moment it was seen streaming from the master
	behindSince  time.Time          // since when it streams and is catching up; zero: it is not
	told         toldNeeds
	calls        map[protocol.Command]*call
	whereabouts

	faultSince   time.Time // since when it says that its disk fails; zero: it does not
	endlessSince time.Time // since when it says that it has a script without an end; zero: it has none
}

// call is the last request with one command.
type call struct {
	epoch, version uint64
	at             time.Time // of sending, then of the outcome
	busy, ok       bool
	err            error
	fails          int
}

// recheck is the question put to every sentinel before a failover begins: is
// the master still down for you?
type recheck struct {
	runID string
	at    time.Time
	down  map[string]bool
}

type seenPhase struct {
	epoch uint64
	phase group.Phase
	at    time.Time
}

type drained struct {
	epoch  uint64
	offset int64
	at     time.Time
}

func (a *Answers) node(addr string) *node {
	n := a.nodes[addr]
	if n == nil {
		n = &node{calls: map[protocol.Command]*call{}}
		a.nodes[addr] = n
	}
	return n
}

// Connected records a new connection to a node, and who answered. A nil hello means a plain
// Redis.
func (a *Answers) Connected(addr, control string, hello *protocol.HelloReply) {
	n := a.node(addr)
	n.lost, n.refused, n.plain, n.authRejected, n.hello = false, 0, hello == nil, "", hello
	if hello == nil {
		return
	}
	n.control = control
	for _, c := range n.calls {
		c.fails = 0
	}
	n.sameProcess(hello.RunID)
}

// AuthRejected records why a connected node says nothing about itself: it refuses this
// sentinel's user.
func (a *Answers) AuthRejected(addr, why string) { a.node(addr).authRejected = why }

// sameProcess drops what another process at this address had said.
func (n *node) sameProcess(runID string) {
	if n.sealedEpoch > 0 && n.sealed.RunID != runID {
		n.sealedEpoch = 0
	}
	if n.probe != nil && n.probe.RunID != runID {
		n.probe, n.promised, n.probeRefusal, n.obeysOthers, n.faultSince, n.endlessSince = nil, 0, "", false, time.Time{}, time.Time{}
	}
}

// Lost records that there is no connection to a node. refused says that a living host refused
// it, so that no process listens there. The node's answer to SEAL does not count any more: the
// process may be gone, and its data with it. If it still runs, it gives the same answer again.
func (a *Answers) Lost(addr string, refused bool, now time.Time) {
	n := a.node(addr)
	if !n.lost {
		n.lostAt = now
	}
	n.lost, n.hello, n.probing, n.sealedEpoch = true, nil, false, 0
	n.failedAt = [2]time.Time{n.failedAt[1], now}
	delete(n.calls, protocol.Seal) // so that it is asked again as soon as it is back
	if refused {
		n.refused++
		n.obeysOthers = false // it may have been a node of another group
	} else {
		n.refused = 0
	}
}

// Reached records that another sentinel has a connection to a node.
func (a *Answers) Reached(addr string, at time.Time) { a.node(addr).reachedAt = at }

// Judged records this sentinel's own verdict on a node.
func (a *Answers) Judged(addr string, down bool) { a.node(addr).down = down }

// Probed records a node's answer to PROBE, or its refusal. It reports whether Step has asked for
// that, or the node says something new.
func (a *Answers) Probed(addr string, p *protocol.ProbeReply, err error, now time.Time) (news bool) {
	n := a.node(addr)
	news = n.probing || err != nil || p == nil || n.probe == nil || !saysTheSame(*n.probe, *p)
	n.probing = false
	switch protocol.RefusalOf(err) {
	case protocol.Stale:
		n.promised = max(n.promised, protocol.PromisedIn(err))
	case protocol.WrongGroup: // what it has said before is about another group
		n.probe, n.promised, n.probeRefusal, n.obeysOthers = nil, 0, err.Error(), false
	case protocol.OtherSentinels:
		n.probeRefusal, n.obeysOthers = err.Error(), true
	}
	if err != nil || p == nil {
		return news
	}
	n.sameProcess(p.RunID)
	n.probe, n.probedAt, n.promised, n.probeRefusal, n.obeysOthers = p, now, p.Promised, "", false
	n.noteDisk(now)
	n.noteLoaded()
	n.noteScript(now)
	if n.hello != nil && n.hello.NodeID != p.NodeID { // the node has taken a new one
		hello := *n.hello
		hello.NodeID = p.NodeID
		n.hello = &hello
	}
	return news
}

// saysTheSame reports whether two answers to PROBE differ only in what changes all the time: how far
// the data is, how long ago something was, and the nonce, for which Step asks when it needs one.
func saysTheSame(was, is protocol.ProbeReply) bool {
	for _, p := range []*protocol.ProbeReply{&was, &is} {
		p.Offset, p.Nonce, p.Progress = 0, "", ""
		p.Disk.Proved, p.Disk.Failed = min(p.Disk.Proved, 0), min(p.Disk.Failed, 0)
		p.Vitals = protocol.Vitals{Stuck: p.Vitals.Stuck}
		p.Replicas = slices.Clone(p.Replicas)
		for i := range p.Replicas {
			p.Replicas[i].Acked, p.Replicas[i].Lag = 0, 0
		}
		slices.SortFunc(p.Replicas, func(a, b protocol.Replica) int { return strings.Compare(a.Addr, b.Addr) })
	}
	return reflect.DeepEqual(was, is)
}

// Answered records the outcome of a Call. sealed is the answer to SEAL, offset
// that to DRAIN. It reports whether the outcome is a failure that the last
// attempt did not have, which is worth a line in the log.
func (a *Answers) Answered(c Call, sealed protocol.SealReply, offset int64, err error, now time.Time) (news bool) {
	n := a.node(c.Addr)
	k := n.calls[c.Command]
	if k == nil || k.epoch != c.Epoch || k.version != c.version() {
		return false // of an older epoch: an answer is never used for another one
	}
	k.busy, k.ok, k.err, k.at = false, err == nil, err, now
	if err != nil {
		k.fails++
		n.promised = max(n.promised, protocol.PromisedIn(err))
		return k.fails == 1
	}
	switch c.Command {
	case protocol.Seal:
		if sealed.Promised == c.Epoch {
			n.sealed, n.sealedEpoch = sealed, c.Epoch
			if n.probe != nil && n.probe.RunID == sealed.RunID { // it may have taken a new name since
				p := *n.probe
				p.Incarnation = sealed.Incarnation
				n.probe = &p
			}
		}
	case protocol.Drain:
		a.drained = drained{epoch: c.Epoch, offset: offset, at: now}
	}
	return false
}

// Heard records that a sentinel was heard from. One in TILT has no verdict.
func (a *Answers) Heard(sentinel string, tilt bool, now time.Time) {
	if tilt {
		delete(a.sentinels, sentinel)
		return
	}
	a.sentinels[sentinel] = now
}

// Rechecked records a sentinel's answer to Recheck.
func (a *Answers) Rechecked(sentinel, runID string, down bool) {
	if a.recheck.runID == runID && a.recheck.down != nil {
		a.recheck.down[sentinel] = down
	}
}

// Down tells this sentinel's verdict on a node, as Judged last recorded it.
func (a *Answers) Down(addr string) bool { return a.node(addr).down }

// Probe returns a node's last answer to PROBE, nil before the first.
func (a *Answers) Probe(addr string) *protocol.ProbeReply { return a.node(addr).probe }

// LinkBroke reports whether a replica has said, since this sentinel lost the master, that it has
// lost the master too.
func (a *Answers) LinkBroke(g *group.Group) bool {
	m := a.node(g.Master.Addr)
	return m.lost && slices.ContainsFunc(g.Others(), func(addr string) bool {
		n := a.node(addr)
		return n.probe != nil && n.probedAt.After(m.lostAt) && n.probe.Link == protocol.LinkDown && n.probe.MasterAddr == g.Master.Addr
	})
}
