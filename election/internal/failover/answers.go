package failover

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Answers holds what the leading sentinel has learned about one group, from the replies of its nodes
// and of the other sentinels, during one raft term. It is not safe for concurrent use.
type Answers struct {
	Term       uint64 // raft term, which is sent to the nodes
	Committing bool   // a raft proposal is in progress, so Step must not start another
	Level      int    // newest raft log format version that may be written (see group.Raise)
	Restored   bool   // the raft log is a copy that may be out of date (see doubtLog)
	Deaf       bool   // this leader lacks the reports of a majority (deaf.go)

	// Clogged lists the hosts whose proxies the other sentinels reach only with small packets. Only a group with a floating
	// address has such checks. They tell which of two machines is at fault, since a witness takes part in them.
	Clogged []string

	RoundTrip   time.Duration // to the farthest node that is up (distance.go)
	ForgetAfter time.Duration // how long a node must be gone before it is removed from the group; 0: never

	// Versions has the versions of the other sentinels, and of the proxies that differ from their sentinel, by names
	// such as "sentinel s1". It is "" for a sentinel that has no recent report at this leader.
	Versions map[string]string

	nodes          map[string]*node
	sentinels      map[string]time.Time // when each sentinel last reported, by ID; omits sentinels in TILT mode
	recheck        recheck
	lease          leasing
	phase          seenPhase
	drained        drained
	confirmed      protocol.Position // the newest master's last ProbeReply.Confirmed (rollback.go)
	progress       progress
	onTrial        bool // the master has succeeded an unreachable one, and has not shown yet that it does better (stream.go)
	backoff        backoff
	repeats        repeats
	newcomers      map[string]time.Time // when each unknown replica was first seen
	lastDiskSwitch time.Time            // when this leader last started a switchover because of a disk failure
	unansweredAt   time.Time            // since when only missing reports keep the feature level from rising
}

// NewAnswers returns the empty Answers of a newly elected leader.
func NewAnswers(term uint64, now time.Time) *Answers {
	return &Answers{Term: term, lease: leasing{since: now}, nodes: map[string]*node{}, sentinels: map[string]time.Time{}}
}

// node holds the leader's observations of one node.
type node struct {
	hello        *protocol.HelloReply // HELLO reply on the current connection; nil while disconnected
	control      string
	plain        bool   // the node is a plain Redis server, without the HOLDFAST commands
	authRejected string // the error with which the node rejected this sentinel's credentials
	lost         bool   // there is no connection, and at least one attempt to make one has failed
	lostAt       time.Time
	refused      int  // how many attempts to connect were refused in a row
	down         bool // this sentinel considers the node down (SDOWN)
	probe        *protocol.ProbeReply
	probedAt     time.Time
	shown        protocol.SealReply // the last position that the node reported after loading; unlike probe, it outlasts a restart
	probing      bool               // a probe that Step has asked for is in progress
	promised     uint64             // the node rejects epochs below this one, according to PROBE or a -STALE error
	probeRefusal string             // the node's -WRONGGROUP or -OTHERSENTINELS error reply to PROBE
	obeysOthers  bool               // another running set of sentinels controls the node
	sealed       protocol.SealReply // the node's reply to the SEAL of sealedEpoch
	sealedEpoch  uint64             // the epoch for which the node answered SEAL; 0 if there is no valid reply
	sealedAt     time.Time          // when that reply arrived
	onlineAt     time.Time          // when the node was last seen replicating from the master
	behindSince  time.Time          // when the replica began to catch up with the master; zero if it is not catching up
	absentSince  time.Time          // since when the node has been unreachable and not needed; zero otherwise
	lateFor      uint64             // the epoch whose first holders leave this replica out; a new leader needs one more attempt
	told         sentRetain
	calls        map[protocol.Command]*call
	sighting     sighting
	moveEvidence

	knownLevel *protocol.FeatureLevel // from the latest HELLO reply; nil before the first

	faultSince   time.Time // when the node began to report a disk failure; zero if its disk works
	endlessSince time.Time // when the node began to report a runaway script; zero if it has none
	readAt       time.Time // when the node last reported a slow read

	restartSeenAt time.Time // when a failover first saw that this holder has sealed with only the data from its files
}

// call tracks the latest request of one command type that was sent to a node.
type call struct {
	epoch, version uint64
	at             time.Time // when the request was sent or, once it has completed, when it completed
	busy, ok       bool
	err            error
	fails          int
}

// recheck tracks the round in which every sentinel confirms, just before a failover, that the master is
// still down.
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

// Connected records a new connection to the node at addr, with the node's control port and its reply
// to HOLDFAST HELLO. hello is nil if the node is a plain Redis server.
func (a *Answers) Connected(addr, control string, hello *protocol.HelloReply) {
	n := a.node(addr)
	n.lost, n.refused, n.plain, n.authRejected, n.hello = false, 0, hello == nil, "", hello
	if hello == nil {
		return
	}
	known := hello.KnownLevel()
	n.control, n.knownLevel = control, &known
	for _, c := range n.calls {
		c.fails = 0
	}
	n.sameProcess(hello.RunID)
}

// AuthRejected records that a connected node rejected this sentinel's credentials.
func (a *Answers) AuthRejected(addr, why string) { a.node(addr).authRejected = why }

// sameProcess discards the replies of any process other than the one with the given run ID. They are
// obsolete after the node has restarted.
func (n *node) sameProcess(runID string) {
	if n.sealedEpoch > 0 && n.sealed.RunID != runID {
		n.sealedEpoch = 0
	}
	if n.probe != nil && n.probe.RunID != runID {
		n.forgetProbe()
	}
}

// forgetProbe discards the last PROBE reply, and everything that was derived from it.
func (n *node) forgetProbe() {
	n.probe, n.promised, n.probeRefusal, n.obeysOthers, n.faultSince, n.endlessSince = nil, 0, "", false, time.Time{}, time.Time{}
}

// Lost records that there is no connection to the node at addr. refused is true if the node's host
// refused the connection, which shows that no process listens there. Lost discards the node's report
// of how much data it has (its SEAL reply), because the process may have exited and lost that data. A
// process that still runs gives the same reply when asked again.
func (a *Answers) Lost(addr string, refused bool, now time.Time) {
	n := a.node(addr)
	if !n.lost {
		n.lostAt = now
	}
	n.lost, n.hello, n.probing, n.sealedEpoch = true, nil, false, 0
	n.failedAt = [2]time.Time{n.failedAt[1], now}
	delete(n.calls, protocol.Seal) // send SEAL again as soon as the node reconnects
	if refused {
		n.refused++
		n.obeysOthers = false // the process that other sentinels controlled no longer listens at this address, and may have belonged to another group
	} else {
		n.refused = 0
	}
}

// Reached records that another sentinel has a connection to a node.
func (a *Answers) Reached(addr string, at time.Time) { a.node(addr).reachedAt = at }

// Judged records whether this sentinel considers the node at addr down.
func (a *Answers) Judged(addr string, down bool) { a.node(addr).down = down }

// Probed records the result of a PROBE. It reports whether Step should run, because it requested the probe
// or the reply has changed.
func (a *Answers) Probed(addr string, p *protocol.ProbeReply, err error, now time.Time) (news bool) {
	n := a.node(addr)
	news = n.probing || err != nil || p == nil || n.probe == nil || !sameStatus(*n.probe, *p)
	n.probing = false
	switch protocol.RefusalOf(err) {
	case protocol.Stale:
		n.promised = max(n.promised, protocol.PromisedIn(err))
	case protocol.WrongGroup: // the node belongs to another group, so discard its earlier replies
		n.forgetProbe()
		n.probeRefusal = err.Error()
	case protocol.OtherSentinels:
		n.probeRefusal, n.obeysOthers = err.Error(), true
	}
	if err != nil || p == nil {
		return news
	}
	n.sameProcess(p.RunID)
	n.probe, n.probedAt, n.promised, n.probeRefusal, n.obeysOthers = p, now, p.Promised, "", false
	if !p.Loading || p.Link == protocol.LinkSync {
		n.shown = p.SealReply
	}
	if p.Confirmed > 0 && p.DataEpoch >= a.confirmed.Epoch {
		a.confirmed = protocol.Position{Epoch: p.DataEpoch, Offset: p.Confirmed}
	}
	n.noteDisk(now)
	n.noteReading(now)
	n.noteAvailable()
	n.noteScript(now)
	if n.hello != nil && n.hello.NodeID != p.NodeID { // the node has generated a new ID
		hello := *n.hello
		hello.NodeID = p.NodeID
		n.hello = &hello
	}
	return news
}

// sameStatus reports whether two PROBE replies are equal apart from the fields that always change:
// offsets, ages and the nonce. When Step needs current values of those fields, it requests a probe
// itself.
func sameStatus(was, is protocol.ProbeReply) bool {
	for _, p := range []*protocol.ProbeReply{&was, &is} {
		p.Offset, p.Confirmed, p.Nonce, p.Progress = 0, 0, "", ""
		p.Disk.Proved, p.Disk.Failed = min(p.Disk.Proved, 0), min(p.Disk.Failed, 0)
		p.Vitals = protocol.Vitals{Stuck: p.Vitals.Stuck, Restartable: p.Vitals.Restartable, Reading: p.Vitals.Reading}
		p.Replicas = slices.Clone(p.Replicas)
		for i := range p.Replicas {
			p.Replicas[i].Acked, p.Replicas[i].Lag = 0, 0
		}
		slices.SortFunc(p.Replicas, func(a, b protocol.Replica) int { return strings.Compare(a.Addr, b.Addr) })
	}
	return reflect.DeepEqual(was, is)
}

// Answered records the outcome of a Call. The parameter sealed holds the reply if the request was
// SEAL, and offset holds the reply if it was DRAIN. Answered returns true for the first failure of a
// request, which the caller should log.
func (a *Answers) Answered(c Call, sealed protocol.SealReply, offset int64, err error, now time.Time) (news bool) {
	n := a.node(c.Addr)
	k := n.calls[c.Command]
	if k == nil || k.epoch != c.Epoch || k.version != c.version() {
		return false // ignore the reply to a request that a newer one has superseded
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
			n.sealed, n.sealedEpoch, n.sealedAt = sealed, c.Epoch, now
			if n.probe != nil && n.probe.RunID == sealed.RunID { // the ID of the node's data may have changed since the probe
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

// Heard records the time of a sentinel's latest report. A sentinel in TILT mode is treated as unheard,
// so that its opinion on the master does not count.
func (a *Answers) Heard(sentinel string, tilt bool, now time.Time) {
	if tilt {
		delete(a.sentinels, sentinel)
		return
	}
	a.sentinels[sentinel] = now
}

// Rechecked records whether a sentinel, asked again just before a failover, still considers the master
// with the given run ID down.
func (a *Answers) Rechecked(sentinel, runID string, down bool) {
	if a.recheck.runID == runID && a.recheck.down != nil {
		a.recheck.down[sentinel] = down
	}
}

// Probe returns a node's last PROBE reply, nil before the first.
func (a *Answers) Probe(addr string) *protocol.ProbeReply { return a.node(addr).probe }

// IsPlain reports whether the last connection to addr has found a plain Redis server. A node that refuses the
// login may be a Holdfast node.
func (a *Answers) IsPlain(addr string) bool {
	n := a.node(addr)
	return n.plain && n.authRejected == ""
}

// LinkBroke reports whether a replica has said, since this sentinel lost the master, that it has
// lost the master too.
func (a *Answers) LinkBroke(g *group.Group) bool {
	m := a.node(g.Master.Addr)
	return m.lost && slices.ContainsFunc(g.Others(), func(addr string) bool {
		n := a.node(addr)
		return n.probe != nil && n.probedAt.After(m.lostAt) && n.probe.Link == protocol.LinkDown && n.probe.MasterAddr == g.Master.Addr
	})
}
