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

// sealedNode is a node that has sealed. It counts for the choice of the master and, unless its
// priority is 0, can be chosen.
type sealedNode struct {
	addr     string
	priority int
	rested   bool // its disk has not failed of late
	protocol.SealReply
}

// choose picks the master of the sealed epoch among the nodes that have sealed
// it, or says what it waits for. waited is how long the sealing has lasted. The
// rules, of which one must hold before anybody may be chosen:
//
//  1. N ≥ 1 and max(1, |H|-N+1) members of H have sealed with the incarnation
//     that is in H. Every answered write was confirmed by N of H, so at least
//     one of these holds it. A member counts once, and only when every known node
//     that goes by its incarnation has sealed (roll).
//  2. The old master itself has sealed and was not restarted: it holds
//     everything it ever answered. Old are the master of the last barrier and
//     every one chosen since. The former also counts after a restart, with proof
//     that its disk is complete (restartedMaster).
//  3. Every known node has sealed. Nothing better exists anywhere; loss is
//     announced if neither 1 nor 2 holds.
//  4. N = 0: any. Loss is announced unless the old master has sealed, or has
//     drained for a switchover, and the chosen one has all of it. If no member
//     of H has sealed, the choice waits for nodes that are loading their files.
//  5. An operator forces it, or promotion = available and failover-timeout has
//     passed. Loss is announced.
//
// A sealed node that is loading or unfit is only a witness (witness.go).
//
// Among the sealed nodes with a priority other than 0 the best is the one with
// the highest data epoch, then the highest offset, then one whose disk has not
// failed of late (disks.go), then the one this attempt prefers, then the lowest
// priority, then the smallest run id; with N = 0 priority comes ahead of the offset. The first master of a group in which no
// node has an epoch is the configured one.
//
// Data of the epoch being sealed, or of a later one, comes from elsewhere: an operator
// restored a snapshot. A new group takes it up; one that has had a master chooses such a
// node only where no other has sealed. Its epoch is then above that of the data
// (step.sealing).
//
// The chosen one needs write-acks others to confirm its barrier, so the choice
// waits until that many have sealed too; unless write-acks-policy is strict, only
// for those that may still answer and are not loading.
func choose(g *group.Group, a *Answers, waited time.Duration) (*group.Choose, string) {
	answered := sealedNodes(g, a)
	sealed := withoutWitnessesAhead(g, answered)
	counted := vouching(sealed)
	loss, reason := mayChoose(g, a, counted, waited)
	if reason != "" {
		return nil, reason + witnessesText(answered)
	}
	best, reason := pick(g, sealed)
	if reason == "" {
		best, reason = withoutStalled(g, a, sealed, best, waited)
	}
	if reason != "" {
		return nil, reason + witnessesText(answered)
	}
	members := holdersBeside(best, sealed)
	n := max(0, g.Settings.WriteAcks-g.Attempt.Fewer)
	if g.Attempt.Cause == group.ForForce || !g.Settings.Strict && !moreMayCome(g, a, sealed, waited) {
		n = min(n, len(members))
	}
	if len(members) < n {
		return nil, fmt.Sprintf("%s could be the master, but write-acks %d needs %d replicas, and only %d have answered%s%s",
			best.addr, n, n, len(members), missing(g, a, sealed), wayOut(g, a, unsealed(g, sealed)))
	}
	if loss == "" && g.Holders.N == 0 && g.Opened.Epoch > 0 && !holdsAllOfOld(g, a, best, counted) && !a.drained.into(g, best) {
		loss = "asynchronous replication (write-acks 0)"
	}
	return &group.Choose{
		Epoch: g.Epoch, Addr: best.addr, RunID: best.RunID, Offset: best.Offset,
		N: n, Members: members, Loss: loss,
	}, ""
}

// moreMayCome reports whether it is worth waiting for a node that has not sealed.
func moreMayCome(g *group.Group, a *Answers, sealed []sealedNode, waited time.Duration) bool {
	return waited < g.Settings.DownAfter && slices.ContainsFunc(unsealed(g, sealed), func(addr string) bool {
		n := a.node(addr)
		return !n.down && !n.plain && !n.cannotSeal(g.Epoch) && !n.loadsFiles()
	})
}

// loadsFiles reports whether the node runs, and cannot seal because it does not know its position yet.
func (n *node) loadsFiles() bool {
	return !n.down && n.refused == 0 && n.probe != nil && n.probe.Loading && n.probe.Link != protocol.LinkSync
}

// starting reports whether the node is loading its files, or has done so and will seal in a moment.
func (n *node) starting(epoch uint64) bool {
	roleless := n.probe != nil && n.probe.Role == protocol.RoleNone && n.probeRefusal == ""
	return n.loadsFiles() || roleless && !n.down && n.refused == 0 && !n.cannotSeal(epoch)
}

func sealedNodes(g *group.Group, a *Answers) (sealed []sealedNode) {
	for _, addr := range g.Addrs() {
		n := a.node(addr)
		if n.sealedEpoch != g.Epoch {
			continue
		}
		priority := g.Nodes[addr].Priority
		if n.probe != nil {
			priority = n.probe.Priority
		}
		sealed = append(sealed, sealedNode{addr: addr, priority: priority, rested: n.rested(), SealReply: n.sealed})
	}
	return sealed
}

// mayChoose applies rules 1 to 5: why loss must be announced, or why the choice
// must wait.
func mayChoose(g *group.Group, a *Answers, sealed []sealedNode, waited time.Duration) (loss, reason string) {
	h := g.Holders
	need := needed(h)
	var members memberCount
	for _, n := range sealed {
		members.here = append(members.here, n.Incarnation)
	}
	for _, addr := range unsealed(g, sealed) {
		members.away = append(members.away, a.incarnation(g, addr))
	}
	have := members.count(h)
	all := len(sealed) == len(g.Nodes)
	loading := slices.ContainsFunc(unsealed(g, sealed), func(addr string) bool { return a.node(addr).starting(g.Epoch) })
	switch {
	case len(sealed) == 0:
		return "", "no node has answered"
	case h.N >= 1 && len(h.Members) > 0 && have >= need:
		return "", ""
	case oldSealed(g, sealed) != nil:
		return "", ""
	case restartedMaster(g, a, sealed) != nil && !moreMayCome(g, a, sealed, waited):
		return "", "" // the others are heard first, in case the disk was restored from a snapshot
	case all && g.Opened.Epoch == 0 && (h.N == 0 || len(h.Members) == 0):
		return "", ""
	case all && g.Opened.Epoch == 0 && len(g.Nodes) <= len(h.Members) && g.Attempt.Cause != group.ForForce:
		return "", "a node that has answered writes is not in the sentinels' configuration: start it, or add it there"
	case all:
		return "every node answered, but those that held the last writes were restarted", ""
	case h.N == 0 && g.Opened.Epoch > 0 && (have > 0 || !loading):
		return "", ""
	case g.Attempt.Cause == group.ForForce:
		return "forced by an operator", ""
	case g.Settings.Available && waited > g.Settings.FailoverTimeout:
		return "promotion = available and failover-timeout has passed", ""
	}
	return "", waitsFor(g, a, sealed, have, need)
}

// memberCount calls the roll of the nodes, by their incarnations. Two processes that run on
// copies of one disk have the same incarnation until the master sees both. Either may be the
// one that has confirmed a write, so a member counts as present only if both are.
type memberCount struct{ here, away []string }

// count is how many members of a pair are present.
func (r *memberCount) count(h group.Holders) (members int) {
	for _, m := range h.Members {
		if slices.Contains(r.here, m) && !slices.Contains(r.away, m) {
			members++
		}
	}
	return members
}

// incarnation is the node's incarnation when it was last heard; "" if it never was.
func (a *Answers) incarnation(g *group.Group, addr string) string {
	if p := a.node(addr).probe; p != nil {
		return p.Incarnation
	}
	return g.Nodes[addr].Incarnation
}

// needed is how many members of H must have sealed, so that at least one of them holds
// every answered write.
func needed(h group.Holders) int { return max(1, len(h.Members)-h.N+1) }

// waitsFor names the nodes that a safe promotion waits for.
func waitsFor(g *group.Group, a *Answers, sealed []sealedNode, have, need int) string {
	if g.Opened.Epoch == 0 {
		return "the first master is chosen once every known node has answered" + missing(g, a, sealed) + wayOut(g, a, unsealed(g, sealed))
	}
	return fmt.Sprintf("promotion = safe: waiting for replicas, to be sure that no answered write is lost; %d of %d have answered%s%s",
		have, need, missing(g, a, sealed), wayOut(g, a, unsealed(g, sealed)))
}

// wayOut says what an operator can do if nodes that are waited for are gone for good.
func wayOut(g *group.Group, a *Answers, waitedFor []string) string {
	if !slices.ContainsFunc(waitedFor, func(addr string) bool { return a.node(addr).down || a.node(addr).refused > 0 }) {
		return ""
	}
	return ". Start them again, and the group continues by itself with the newest data. If they are gone for good, " +
		"run SENTINEL FAILOVER " + g.Name + " FORCE on any sentinel: the group continues without them, and writes that only they have are lost"
}

// missing names the known nodes that have not answered, and why, as far as that is known; "" if
// all have.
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

// cannotSeal reports whether the node has answered SEAL with an error that will not pass in a
// moment: its disk does not store the promise.
func (n *node) cannotSeal(epoch uint64) bool {
	k := n.calls[protocol.Seal] // asked again, it answers the same
	if k == nil || k.epoch != epoch {
		return false
	}
	text, said := k.err.(resp.Error)
	return said && strings.HasPrefix(string(text), "ERR ")
}

// silence says why a node has not answered SEAL; "" if no lasting reason is known.
func (n *node) silence(epoch uint64) string {
	k := n.calls[protocol.Seal] // asked again, it is to be named still
	refused, said := resp.Error(""), false
	if k != nil && k.epoch == epoch {
		refused, said = k.err.(resp.Error)
	}
	switch {
	case n.authRejected != "":
		return n.authRejected
	case n.plain:
		return "a plain Redis server"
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

// oldSealed returns the newest old master that has sealed in the same process
// that was master.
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

func holdsAllOfOld(g *group.Group, a *Answers, best sealedNode, sealed []sealedNode) bool {
	old := cmp.Or(oldSealed(g, sealed), restartedMaster(g, a, sealed))
	return old != nil && compareHistory(best, *old) >= 0
}

// into reports whether the old master has drained, and n has all of its data.
func (d drained) into(g *group.Group, n sealedNode) bool {
	return d.epoch == g.Opened.Epoch && n.DataEpoch == d.epoch && n.Offset >= d.offset
}

// compareHistory orders nodes by (data epoch, offset).
func compareHistory(a, b sealedNode) int {
	return cmp.Or(cmp.Compare(a.DataEpoch, b.DataEpoch), cmp.Compare(a.Offset, b.Offset))
}

func pick(g *group.Group, sealed []sealedNode) (sealedNode, string) {
	may := slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return !n.eligible() })
	if len(may) == 0 {
		return sealedNode{}, "every node that has answered has priority 0"
	}
	if g.Opened.Epoch == 0 && !slices.ContainsFunc(sealed, func(n sealedNode) bool { return n.DataEpoch > 0 }) {
		for _, n := range may {
			if n.addr == g.Attempt.Prefer {
				return n, ""
			}
		}
	}
	best := slices.MaxFunc(may, func(a, b sealedNode) int { return better(g, a, b) })
	return best, ""
}

// better orders the candidates. The greatest one is chosen.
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
	rested := 0
	switch {
	case a.rested && !b.rested:
		rested = 1
	case b.rested && !a.rested:
		rested = -1
	}
	switch x, y := a.foreign(g), b.foreign(g); {
	case x && !y:
		return -1
	case y && !x:
		return 1
	case g.Holders.N == 0 && g.Attempt.Prefer == "":
		return cmp.Or(epoch, priority, offset, rested, runID)
	}
	return cmp.Or(epoch, offset, rested, prefer, priority, runID)
}

// foreign reports whether the node's data cannot be this group's: the epoch that is being sealed has had no
// master yet. A new group accepts any data that its nodes have.
func (n sealedNode) foreign(g *group.Group) bool {
	return g.Opened.Epoch > 0 && n.DataEpoch >= g.Epoch
}

// holdersBeside are the incarnations that must confirm the first record of best. A node on a
// copy of its disk does not count.
func holdersBeside(best sealedNode, sealed []sealedNode) []string {
	members := []string{}
	for _, n := range sealed {
		if n.Incarnation != best.Incarnation && n.priority != 0 {
			members = append(members, n.Incarnation)
		}
	}
	slices.Sort(members)
	return slices.Compact(members)
}
