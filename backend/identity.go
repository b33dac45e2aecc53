package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"

	"holdfast/backend/internal/member"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// identity holds the names by which its group knows a node. The lasting id finds the node's entry
// in the group, whatever its address is. The incarnation names the data: a node that has confirmed
// a write under an incarnation still has that write as long as it keeps the name. So a process
// takes a new incarnation when it starts, unless dir/incarnation proves that no data is missing:
//
//  1. A node that ends cleanly, with everything saved, writes which data it had and where in the
//     history that stands. The next start removes the file, durably, before anything else, and
//     keeps the name if it loads exactly that data.
//  2. With appendonly, appendfsync always and write-acks-durable the node confirms nothing that is
//     not on disk. Then the file stays while the node runs, and all data is there even after a
//     crash. The node removes it, durably, before one of the three is switched off.
//  3. A node without a group needs no proof and writes none.
//  4. A proof counts only in the directory in which it was written (member.ReadProof).
//  5. A proof names the processes that it covers. So the sentinels recognize an old master that has
//     restarted with every write that it answered.
type identity struct {
	nodeID      atomic.Pointer[string] // nil: the node belongs to no group yet
	incarnation atomic.Pointer[string]
	inherited   atomic.Pointer[member.Proof] // the claim, once the data is loaded
	claim       *member.Proof                // of the last run, until the data is loaded; nil: none

	// The engine lock guards the rest.
	proofDir string        // has the proof of rule 2; "": there is none
	complete *member.Proof // of the data that a clean end has on disk; nil: some may be missing
}

// membership has what a node knows about its group.
type membership struct {
	identity  identity
	founding  member.Founding
	sentinels atomic.Pointer[member.Sentinels]
	seeking   seeking
	logins    partLogins
	demotion  demotion
}

// nodeID returns the lasting id, "" while the node belongs to no group.
func (g *membership) nodeID() string {
	if id := g.identity.nodeID.Load(); id != nil {
		return *id
	}
	return ""
}

// takeNodeID reads the lasting id of a directory. It makes a new one if there is none or the
// directory was copied.
func (n *Node) takeNodeID(dir string) {
	id, err := member.ReadID(dir)
	if err != nil {
		if !errors.Is(err, member.ErrNoID) {
			n.log.Warn("This node takes a new lasting id", "dir", dir, "reason", err.Error())
		}
		if id, err = member.NewID(dir); err != nil { // a full disk must not keep a node from its group
			n.log.Warn(err.Error() + ": the next start takes another one")
		}
	}
	n.group.identity.nodeID.Store(&id)
}

func (g *membership) incarnation() string { return *g.identity.incarnation.Load() }

// predecessors returns the run ids of the earlier processes under the current incarnation.
func (g *membership) predecessors() string {
	if p := g.identity.inherited.Load(); p != nil && p.Incarnation == g.incarnation() {
		return p.Runs
	}
	return ""
}

// newIncarnation takes a new name because the node may lack data that it has confirmed under the
// old one.
func (g *membership) newIncarnation() string {
	name := randomID(20)
	g.identity.incarnation.Store(&name)
	return name
}

func (g *membership) names() repl.Names {
	return repl.Names{Incarnation: g.incarnation(), NodeID: g.nodeID()}
}

// renewNames gives up the incarnation, because others know that this node's disk lacks, or may
// lack, data that was confirmed under it. With all it also gives up the lasting id: another process
// goes by it, and this one's disk is a copy that was made below the file system, where no file can
// tell the difference.
func (n *Node) renewNames(all bool, why string) {
	if all {
		id, err := member.NewID(n.dirs.home)
		if err != nil {
			n.log.Warn(err.Error() + ": the next start takes another one")
		}
		n.group.identity.nodeID.Store(&id)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stream.SetHolder(n.group.newIncarnation(), n.heldOffset)
	n.gate.readable.Store(n.stream.Readable())
	if dir := n.group.identity.proofDir; dir != "" {
		if err := n.proofNow(member.ByLog).Write(dir); err != nil { // the old proof stays, and the others will refuse it again
			n.log.Error(err.Error())
		}
	}
	n.log.Warn("This node takes a new incarnation", "node-id", n.group.nodeID(), "reason", why)
}

// provesItself reports whether, with a configuration, all that the node confirms is on disk.
func provesItself(cfg *conf.NodeConfig) bool {
	return cfg.AppendOnly && cfg.AppendFsync == "always" && cfg.WriteAcksDurable
}

// claimIdentity takes the incarnation of the last run if there is a proof for it, and removes the
// proof. settleIdentity checks the proof when the data is loaded.
func (n *Node) claimIdentity(cfg *conf.NodeConfig) error {
	n.group.newIncarnation()
	p, err := member.ReadProof(cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		n.log.Warn("What this node held last is not proven; it begins as a new incarnation", "dir", cfg.Dir, "reason", err.Error())
		return member.RemoveProof(cfg.Dir)
	}
	n.group.identity.incarnation.Store(&p.Incarnation)
	n.group.identity.claim = p
	if p.By == member.ByLog && provesItself(cfg) {
		n.group.identity.proofDir = cfg.Dir
		return nil
	}
	return member.RemoveProof(cfg.Dir)
}

// settleIdentity keeps the claimed incarnation if the loaded data matches the proof. It renews the
// proof of rule 2 if there has to be one. The node has answered nothing but probes so far.
func (n *Node) settleIdentity() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	id := &n.group.identity
	if p := id.claim; p != nil && !n.matches(p) {
		at := n.stream.Position()
		n.log.Warn("The data is not what this node is known to have held: it begins as a new incarnation",
			"held", fmt.Sprintf("epoch %d, offset %d", p.Epoch, p.Offset), "has", fmt.Sprintf("epoch %d, offset %d", at.Epoch, at.Offset))
		n.stream.SetHolder(n.group.newIncarnation(), n.heldOffset)
	}
	id.inherited.Store(id.claim)
	id.claim = nil
	cfg := n.cfg()
	if !n.role.managed || !provesItself(cfg) || n.aof.log == nil || n.aof.log.Fresh() {
		return n.group.retractProof()
	}
	id.proofDir = cfg.Dir
	return n.proofNow(member.ByLog).Write(cfg.Dir)
}

// matches reports whether the loaded data is complete according to a proof. An append-only file
// that was written as the node confirmed may only have become longer.
func (n *Node) matches(p *member.Proof) bool {
	at, h := n.stream.Position(), n.stream.History()
	proved := protocol.Position{Epoch: p.Epoch, Offset: p.Offset}
	if p.By == member.ByLog {
		return n.aof.log != nil && !at.Before(proved)
	}
	same := h.ID == p.ReplID || h.ID2 == p.ReplID && h.Second == p.Offset
	return same && at == proved
}

// proofNow returns a proof for the present data. The engine lock is held.
func (n *Node) proofNow(by string) *member.Proof {
	at := n.stream.Position()
	return &member.Proof{Incarnation: n.group.incarnation(), By: by, ReplID: n.stream.History().ID, Epoch: at.Epoch, Offset: at.Offset,
		Runs: member.AddRun(n.group.predecessors(), n.runID)}
}

// retractProof removes the proof of rule 2: from now on the node may confirm data that is not on
// disk. The engine lock is held.
func (g *membership) retractProof() error {
	dir := g.identity.proofDir
	if dir == "" {
		return nil
	}
	g.identity.proofDir = ""
	return member.RemoveProof(dir)
}

// noteComplete is called at a clean end, when nothing is executed any more. It records whether the
// snapshot file, which saved describes, or the append-only file will have all data.
func (n *Node) noteComplete(saved *member.Proof) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.proofNow(member.ByEnd)
	inLog := n.aof.log != nil && !n.aof.log.Fresh()
	if n.role.managed && !n.slowScript.dead && !n.loading.Load() && (inLog || saved != nil && *saved == *now) {
		n.group.identity.complete = now
	}
}

// proveEnd writes the proof of rule 1 when all files are closed, unless data has come since.
func (n *Node) proveEnd() error {
	n.mu.Lock()
	p := n.group.identity.complete
	still := p != nil && *p == *n.proofNow(member.ByEnd)
	n.mu.Unlock()
	if !still {
		return nil
	}
	return p.Write(n.cfg().Dir)
}
