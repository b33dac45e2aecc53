package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// sealedNode is a node that has answered SEAL: it has promised to reject older epochs, and reported
// how much data it has. It counts toward the replies needed to choose a master and, unless its
// priority is 0, can be chosen.
type sealedNode struct {
	addr     string
	priority int
	down     bool // its promotion would be given up at once, and the next attempt would choose it again
	rested   bool // the node's disk has not failed recently
	skewed   bool // the node's clock differs from its last master's
	protocol.SealReply
}

// choose picks the new master among the nodes that have sealed the new epoch, or returns the reason to keep waiting.
// The parameter waited is the time since sealing began.
//
// Below, H is the set of replicas whose acknowledgements counted for the old master, and N is how many of them had to
// acknowledge each write. H lists each replica by its incarnation. One of these conditions must hold before a master is
// chosen:
//
//  1. N ≥ 1 and max(1, |H|-N+1) members of H have sealed with the incarnation that is in H. Every
//     acknowledged write was acknowledged by N of H, so at least one of these holds it. A member counts
//     once, and only when every known node that goes by its incarnation has sealed (memberCount).
//  2. An old master has sealed and was not restarted, so it has every write that it acknowledged. The
//     old masters are the last master that served and every node chosen since. The last master that
//     served also counts after a restart, if it can show that its disk lost no data (restartedMaster).
//  3. Every known node has sealed, or provably has only older data (cutoff.go), so no newer data exists
//     anywhere. Possible data loss is announced if neither 1 nor 2 holds.
//  4. N = 0, the users have chosen write-acks 0 or promotion = available, and any node has sealed. Possible
//     data loss is announced unless the old master has sealed, or has stopped accepting writes for a
//     switchover, and the chosen node has all its data. If no member of H has sealed, the choice waits for
//     nodes that are loading their files. It also waits for a master that may have stopped cleanly with
//     writes that no other node has (shutdown.go). If N was only lowered to 0, lowered.go applies instead.
//  5. An operator forces the failover, or the promotion setting is "available" and failover-timeout has
//     passed. Possible data loss is announced.
//
// A node that is loading data, or that failed to apply a replicated command, still reports its
// replication position in its reply to SEAL. It is never chosen as master (see witness.go). Nor is a node
// that has never had the data, while another may have it (firstcopy.go), or one with damaged files (damaged.go).
// A holder that has restarted counts only after the old master has had a moment to answer (oldMasterGraceLeft).
// Neither holders nor a restarted master count if the sealed nodes lack data that was confirmed (rollback.go).
// A node with priority 0 counts for rules 1 and 2 only if the chosen node has all its data (priority.go).
//
// The sealed nodes with a priority other than 0 are ranked by these criteria, in order: data from the
// newest epoch, the highest replication offset, not being down, a disk that has not failed recently (disks.go), being
// the preferred node of this failover (Attempt.Prefer), the lowest priority, a clock that agrees with the
// last master's (otherwise keys expire early or late), and the smallest run ID. Under rule 4, if no node
// is preferred, priority comes before the offset. A node that has never had data comes last. A new group has
// its own rules (firstmaster.go), and so does a raft log that the nodes contradict (stalelog.go). A node whose
// data differs from the group's gives way to another where that is safe (differs.go). A switchover to a named node
// prefers that node and the old master (named.go).
//
// A node can have data from the new epoch, or a later epoch, only if an operator restored a snapshot
// on it. A group that has never had a master accepts that data. Any other group chooses that node only
// if no other node with data has answered SEAL. The group's epoch is then raised above the data's epoch (see
// step.sealing).
//
// The new master serves clients only after write-acks replicas have acknowledged the start of its
// replication stream. So choose also waits until that many other nodes have answered SEAL. Unless
// write-acks-policy is strict, it waits only for nodes that may still answer and are not loading data.
// That includes nodes that execute a slow read (reading.go).
func choose(g *group.Group, a *Answers, waited time.Duration) (*group.Choose, string) {
	answered, damaged := splitDamaged(g, sealedNodes(g, a))
	sealed := withoutWitnessesAhead(g, answered)
	counted := vouching(sealed)
	loss, reason := mayChoose(g, a, counted, waited)
	if reason != "" && len(damaged) > 0 { // the usual advice, to start the missing nodes, would mislead
		reason = "waiting, because a damaged file may have the only copy of acknowledged writes" + missing(g, a, sealed)
	}
	if loss == "" && reason == "" {
		loss, reason = doubtLog(g, a, counted, waited)
	}
	if reason != "" {
		return nil, reason + witnessesText(answered) + damageAdvice(g, answered, damaged)
	}
	best, forced, reason := pick(g, sealed)
	loss = cmp.Or(loss, forced)
	if reason == "" {
		best, reason = withoutStalled(g, a, sealed, withStoppedWrites(g, a, sealed, best), waited)
	}
	if reason == "" {
		best, reason = withoutDiffering(g, a, sealed, damaged, best, waited)
	}
	if reason == "" {
		reason = awaitsData(g, a, sealed, best, waited)
	}
	if reason == "" {
		var lacks string
		lacks, reason = checkSuccessor(g, a, counted, best, waited)
		loss = cmp.Or(loss, lacks)
	}
	if reason == "" {
		var lacks string
		lacks, reason = checkPassedOver(g, a, counted, best, waited)
		loss = cmp.Or(loss, lacks)
	}
	if reason == "" && loss != "" {
		reason = awaitsCopies(g, a, sealed, best, waited)
	}
	if reason != "" {
		return nil, reason + witnessesText(answered) + damageAdvice(g, answered, damaged)
	}
	n, members, reason := firstHolders(g, a, best, slices.Concat(sealed, damaged), waited)
	if reason != "" {
		return nil, best.addr + " could be the master, but " + reason + missing(g, a, sealed) + recoveryAdvice(g, a, unsealed(g, sealed))
	}
	return &group.Choose{
		Epoch: g.Epoch, Addr: best.addr, RunID: best.RunID, Offset: best.Offset,
		N: n, Members: members, Loss: loss,
	}, ""
}

// firstHolders returns the pair (H, N) with which best begins as the master, or the reason to wait for more replicas.
func firstHolders(g *group.Group, a *Answers, best sealedNode, sealed []sealedNode, waited time.Duration) (n int, members []string, reason string) {
	members = holdersBeside(best, slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool {
		return g.Zoned() && a.node(n.addr).lateFor == g.Epoch || n.wasBehind(g)
	}))
	n, waits := max(0, g.Settings.WriteAcks-g.Attempt.Fewer), true
	switch {
	case g.Attempt.Cause == group.ForForce:
		n, waits = min(n, len(members)), false
	case !g.Settings.Strict && !moreMayCome(g, a, sealed, waited):
		readers := unsealedReaders(g, a, sealed, waited)
		n, waits = min(n, len(members)+readers), readers > 0
	}
	switch rule := zoneRuleFor(g, a, best.addr, n); {
	case len(members) < n:
		return 0, nil, fmt.Sprintf("write-acks %d needs %d replicas, and only %d have answered", n, n, len(members))
	case n == 0 && g.Settings.WriteAcks > 0:
		return 0, nil, "" // a master without holders knows that it is alone (lowered.go)
	case !rule.unmet(members):
		return n, rule.admit(members), ""
	case waits:
		return 0, nil, "no replica in another zone has answered"
	}
	return n, union(members), ""
}

// moreMayCome reports whether a node that has not answered SEAL may still do so soon. It returns false once the leader
// has waited for the group's down-after time. A stopping master does not stay that long, so its replacement does not
// wait for nodes that have exited.
func moreMayCome(g *group.Group, a *Answers, sealed []sealedNode, waited time.Duration) bool {
	hurried := slices.ContainsFunc(sealed, func(n sealedNode) bool { return n.Stopping && n.RunID == g.Opened.RunID })
	return waited < g.Settings.DownAfter && slices.ContainsFunc(unsealed(g, sealed), func(addr string) bool {
		n := a.node(addr)
		return !n.down && !n.plain && !n.cannotSeal(g.Epoch) && !n.sealedDamaged(g.Epoch) && !n.loadsFiles() && !(hurried && n.refused > 0)
	})
}

// loadsFiles reports whether the node is running but still loading its data files. It cannot answer
// SEAL until it knows its replication offset.
func (n *node) loadsFiles() bool {
	return !n.down && n.refused == 0 && n.probe != nil && n.probe.Loading && n.probe.Link != protocol.LinkSync
}

// starting reports whether the node is still starting up. Either it is loading its data files, or it
// has just loaded them and will soon answer the failover's SEAL request.
func (n *node) starting(epoch uint64) bool {
	roleless := n.probe != nil && n.probe.Role == protocol.RoleNone && n.probeRefusal == ""
	return n.loadsFiles() || roleless && !n.down && n.refused == 0 && !n.cannotSeal(epoch) && !n.sealedDamaged(epoch)
}

func sealedNodes(g *group.Group, a *Answers) (sealed []sealedNode) {
	for _, addr := range g.Addrs() {
		n := a.node(addr)
		if n.sealedEpoch != g.Epoch {
			continue
		}
		priority, skewed := g.Nodes[addr].Priority, false
		if n.probe != nil {
			priority, skewed = n.probe.Priority, n.probe.ClockSkewed
		}
		reply := n.sealed
		reply.Stopping = reply.Stopping || n.stopping()
		if a.knownLevel(g, addr) < g.FeatureLevel {
			reply.Unfit, priority = olderRelease, 0
		}
		sealed = append(sealed, sealedNode{addr: addr, priority: priority, down: n.down, rested: n.rested(), skewed: skewed, SealReply: reply})
	}
	return sealed
}

// mayChoose decides whether enough nodes have answered SEAL to choose a master, by the conditions
// listed at choose. A non-empty reason says why the choice must wait. A non-empty loss says why
// acknowledged writes may be lost by choosing now.
func mayChoose(g *group.Group, a *Answers, sealed []sealedNode, waited time.Duration) (loss, reason string) {
	h := g.Holders
	need := needed(h)
	members := countMembers(g, a, sealed)
	have := members.count(h)
	all, complete := len(sealed) == len(g.Nodes), hasConfirmedData(g, a, sealed)
	loading := slices.ContainsFunc(unsealed(g, sealed), func(addr string) bool { return a.node(addr).starting(g.Epoch) })
	switch {
	case len(sealed) == 0 && lowered(g):
		return "", loweredWait(g, a, sealed)
	case len(sealed) == 0:
		return "", "no node has answered"
	case h.N >= 1 && len(h.Members) > 0 && have >= need && complete:
		return "", ""
	case oldSealed(g, sealed) != nil, lowered(g) && a.drainedInto(g, sealed):
		return "", ""
	case restartedMaster(g, a, sealed) != nil && complete && !moreMayCome(g, a, sealed, waited):
		return "", "" // the restarted master has its data; in case its disk was restored from a backup, the other nodes were given time to report newer data
	case all && g.Opened.Epoch == 0 && (h.N == 0 || len(h.Members) == 0):
		return "", ""
	case all && g.Opened.Epoch == 0 && len(g.Nodes) <= len(h.Members) && g.Attempt.Cause != group.ForForce:
		return "", "a node with acknowledged writes is not in the sentinels' configuration: start it, or add it there"
	case all:
		return "every node answered, but those that held the last writes were restarted", ""
	case pastCutoff(g, a, sealed):
		return "the nodes that held the last writes were restarted, and the missing nodes have only older data", ""
	case backToHolders(g, a, sealed, waited):
		return "the master acknowledged writes alone, and has returned without them", ""
	case asynchronous(g) && g.Opened.Epoch > 0 && (have > 0 || !loading) && !awaitsStopped(g, a, sealed):
		return "", ""
	case overruled(g, waited) != "":
		return overruled(g, waited), ""
	}
	return "", waitsFor(g, a, sealed, have, need)
}

// overruled returns why the users want a master now, even if writes are lost, or "" if they do not.
func overruled(g *group.Group, waited time.Duration) string {
	switch {
	case g.Attempt.Cause == group.ForForce:
		return "forced by an operator"
	case g.Settings.Available && waited > g.Settings.FailoverTimeout:
		return "promotion = available and failover-timeout has passed"
	}
	return ""
}

// memberCount counts the replicas that take part in a failover. The field here lists the incarnations of the nodes that
// take part, and away lists those of the other nodes. Two nodes started from copies of one disk have the same ID until
// the master sees both. Either node may have acknowledged a write, so an ID counts only if it is not also in away.
type memberCount struct{ here, away []string }

// count returns how many members of h are listed as present and not also as absent.
func (r *memberCount) count(h group.Holders) (members int) {
	for _, m := range h.Members {
		if slices.Contains(r.here, m) && !slices.Contains(r.away, m) {
			members++
		}
	}
	return members
}

// incarnation returns the node's last known incarnation, or "" if the node has never reported one.
func (a *Answers) incarnation(g *group.Group, addr string) string {
	if p := a.node(addr).probe; p != nil {
		return p.Incarnation
	}
	return g.Nodes[addr].Incarnation
}

// needed returns how many members of h must answer in a failover, so that at least one of them has
// every acknowledged write. Each write was acknowledged by h.N members.
func needed(h group.Holders) int { return max(1, len(h.Members)-h.N+1) }

// waitsFor returns a message for the operator that names the nodes which must answer before a master
// can be chosen safely.
func waitsFor(g *group.Group, a *Answers, sealed []sealedNode, have, need int) string {
	if g.Opened.Epoch == 0 {
		return "the first master is chosen once every known node has answered" + missing(g, a, sealed) + recoveryAdvice(g, a, unsealed(g, sealed))
	}
	if trusted := g.Holders.N > 0 && have >= need || restartedMaster(g, a, sealed) != nil; trusted && !hasConfirmedData(g, a, sealed) {
		return rollbackWait(g, a, sealed)
	}
	if lowered(g) {
		return loweredWait(g, a, sealed)
	}
	if awaitsStopped(g, a, sealed) {
		return "promotion = safe: waiting for the last master, " + g.Opened.Addr + ", which may have stopped with writes that no other node has" +
			missing(g, a, sealed) + recoveryAdvice(g, a, unsealed(g, sealed))
	}
	return fmt.Sprintf("promotion = safe: waiting for replicas, to be sure that no acknowledged write is lost; %d of %d have answered%s%s",
		have, need, missing(g, a, sealed), recoveryAdvice(g, a, unsealed(g, sealed)))
}

// recoveryAdvice returns advice for the operator in case the awaited nodes are permanently lost.
func recoveryAdvice(g *group.Group, a *Answers, waitedFor []string) string {
	if !slices.ContainsFunc(waitedFor, func(addr string) bool { return a.node(addr).down || a.node(addr).refused > 0 }) {
		return ""
	}
	return forceAdvice(g)
}

func forceAdvice(g *group.Group) string {
	return ". Start them again, and the group continues by itself with the newest data. If they are permanently lost, " +
		"run SENTINEL FAILOVER " + g.Name + protocol.PhraseForce + " on any sentinel: the group continues without them, and writes that only they have are lost"
}

// missing returns a message suffix that lists the nodes that have not answered SEAL, each with the
// reason if it is known. It returns "" if all nodes have answered.
func missing(g *group.Group, a *Answers, sealed []sealedNode) string {
	addrs := unsealed(g, sealed)
	if len(addrs) == 0 {
		return ""
	}
	for i, addr := range addrs {
		if why := a.node(addr).silence(g.Epoch); why != "" {
			addrs[i] += " (" + why + ")"
		}
	}
	return "; missing " + strings.Join(addrs, ", ")
}

// cannotSeal reports whether the node answered SEAL with a persistent error. Such an error means that the node cannot
// save the new epoch on its disk.
func (n *node) cannotSeal(epoch uint64) bool {
	k := n.calls[protocol.Seal] // the latest SEAL request to this node; its last error is used even during a retry, which would fail in the same way
	if k == nil || k.epoch != epoch {
		return false
	}
	text, said := k.err.(resp.Error)
	return said && strings.HasPrefix(string(text), "ERR ")
}

// silence returns a text that explains why the node has not answered SEAL. It returns "" if no persistent cause is
// known.
func (n *node) silence(epoch uint64) string {
	k := n.calls[protocol.Seal] // the latest SEAL request to this node; its last error is used even while the request is being retried
	refused, said := resp.Error(""), false
	if k != nil && k.epoch == epoch {
		refused, said = k.err.(resp.Error)
	}
	switch {
	case n.authRejected != "":
		return n.authRejected
	case n.plain:
		return "a plain Redis server"
	case n.sealedDamaged(epoch):
		return "its files are damaged"
	case said:
		return refused.Error()
	case n.refused > 0:
		return "nothing listens there"
	case n.down && n.lost:
		return "no connection"
	case n.down:
		return "connected, but does not answer"
	}
	return ""
}

func unsealed(g *group.Group, sealed []sealedNode) []string {
	addrs := g.Addrs()
	return slices.DeleteFunc(addrs, func(addr string) bool {
		return slices.ContainsFunc(sealed, func(n sealedNode) bool { return n.addr == addr })
	})
}

// oldSealed returns the most recent former master that has answered SEAL and has not restarted since
// it was master, or nil.
func oldSealed(g *group.Group, sealed []sealedNode) *sealedNode {
	for i := len(g.Old) - 1; i >= 0; i-- {
		for k := range sealed {
			if sealed[k].RunID == g.Old[i] {
				return &sealed[k]
			}
		}
	}
	return nil
}

// into reports whether the old master stopped accepting writes for a switchover (DRAIN), and node n
// has replicated everything up to its final offset.
func (d drained) into(g *group.Group, n sealedNode) bool {
	return d.epoch == g.Opened.Epoch && n.DataEpoch == d.epoch && n.Offset >= d.offset
}

// compareHistory orders two nodes by how recent their data is: first by the epoch in which it was
// written, then by replication offset.
func compareHistory(a, b sealedNode) int {
	return cmp.Or(cmp.Compare(a.DataEpoch, b.DataEpoch), cmp.Compare(a.Offset, b.Offset))
}

// pick returns the best of the sealed nodes, or the reason to wait. loss is set as by firstStart.pick.
func pick(g *group.Group, sealed []sealedNode) (best sealedNode, loss, reason string) {
	may := slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return !n.eligible() })
	if len(may) == 0 {
		return sealedNode{}, "", "every node that has answered has priority 0"
	}
	if first := (firstStart{g, sealed}); first.applies(g.Holders) {
		return first.pick(may)
	}
	if g.Opened.Epoch == 0 && !slices.ContainsFunc(sealed, func(n sealedNode) bool { return n.DataEpoch > 0 }) {
		for _, n := range may {
			if n.addr == g.Attempt.Prefer {
				return n, "", ""
			}
		}
	}
	return slices.MaxFunc(may, func(a, b sealedNode) int { return better(g, a, b) }), "", ""
}

// better compares two candidates for promotion to master. It returns a positive number if a is the
// better choice, and a negative number if b is.
func better(g *group.Group, a, b sealedNode) int {
	prefer := 0
	switch g.Attempt.Prefer {
	case a.addr:
		prefer = 1
	case b.addr:
		prefer = -1
	}
	priority := cmp.Compare(b.priority, a.priority)
	offset := cmp.Compare(a.Offset, b.Offset)
	epoch := cmp.Compare(a.DataEpoch, b.DataEpoch)
	runID := cmp.Compare(b.RunID, a.RunID)
	health := cmp.Or(compareBool(b.down, a.down), compareBool(a.isParty(g), b.isParty(g)), compareBool(a.rested, b.rested))
	clock := compareBool(b.skewed, a.skewed)
	switch x, y := a.foreign(g), b.foreign(g); {
	case a.blank() != b.blank():
		return compareBool(b.blank(), a.blank())
	case x && !y:
		return -1
	case y && !x:
		return 1
	case asynchronous(g) && g.Attempt.Prefer == "":
		return cmp.Or(epoch, priority, offset, health, clock, runID)
	}
	return cmp.Or(epoch, offset, health, prefer, priority, clock, runID)
}

// foreign reports whether the node's data must have come from another group. Data is labeled with the epoch of the
// master that wrote it, and this group has had no master in g.Epoch or later, or had another one (brought). The result
// is false for a group that has never had a master, because a new group accepts any data.
func (n sealedNode) foreign(g *group.Group) bool {
	return g.Opened.Epoch > 0 && (n.DataEpoch >= g.Epoch || n.brought(g))
}

// holdersBeside returns the replicas whose acknowledgements may count toward write-acks once the node "best" is master.
// Each is identified by its incarnation. Nodes with priority 0, stopping nodes, and nodes that run on a copy of the new
// master's disk, are left out. Those that can acknowledge soonest come first.
func holdersBeside(best sealedNode, sealed []sealedNode) (members []string) {
	sooner := func(a, b sealedNode) int { return cmp.Or(compareBool(b.CanLead(), a.CanLead()), compareHistory(b, a)) }
	for _, n := range slices.SortedStableFunc(slices.Values(sealed), sooner) {
		if n.Incarnation != best.Incarnation && n.priority != 0 && !n.Stopping && !slices.Contains(members, n.Incarnation) {
			members = append(members, n.Incarnation)
		}
	}
	return members
}
