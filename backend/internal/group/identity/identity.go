// Package identity manages the two IDs by which the sentinels know a node: the node ID and the incarnation.
//
// The node ID identifies the node in its group, regardless of its address. The incarnation identifies
// the node's copy of the data: as long as a node keeps an incarnation, it has every write that it
// acknowledged under that ID. A process therefore starts with a new incarnation, unless the proof file
// (dir/incarnation), which the previous process wrote, shows that no data is missing:
//
//  1. After a clean shutdown with all data saved, the node writes its replication position to the file.
//     The next process durably removes the file before it does anything else, and keeps the incarnation
//     if it loads exactly that position.
//  2. With appendonly, appendfsync always and write-acks-durable, the node confirms only what is on
//     disk. The file then remains while the node runs, and is valid even after a crash. The node
//     durably removes it before any of the three settings is disabled.
//  3. A node outside a group needs no proof file and writes none.
//  4. The file is valid only in the directory in which it was written (datadir.ReadProof).
//  5. The file lists the run IDs of the processes whose data it covers, so the sentinels can recognize a
//     former master that has restarted with every write that it acknowledged.
package identity

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Deps is what an Identity needs from its node. Its functions are called with the engine lock held.
type Deps struct {
	*engine.State
	Home string // the directory that stores the node ID
	AOF  *persist.AOF

	HeldOffset func() uint64 // returns the replication offset that this node may acknowledge to its master; passed to Stream.SetHolder
	Intact     func() bool   // reports whether the data is fully loaded and no script was abandoned midway
	Renewed    func()        // called by Renew after the node has taken a new incarnation
}

// Identity holds a node's ID and its incarnation.
type Identity struct {
	Deps

	nodeID      atomic.Pointer[string] // the node ID; nil until the node belongs to a group
	incarnation atomic.Pointer[string]
	inherited   atomic.Pointer[datadir.Proof] // the previous process's on-disk statement that its data is complete; set by Verify, nil if there was none
	claim       *datadir.Proof                // the previous process's on-disk statement that its data is complete, until Verify checks it; nil if there was none
	cleanEnd    *datadir.Proof                // where the node that wrote these files shut down, even if they are a copy; nil if unknown
	doubt       atomic.Pointer[datadir.Doubt] // nil unless the data was copied from a running node

	// The engine lock guards the fields below.
	proofDir string         // directory of the file stating that every acknowledged write is synced, so that a crash loses none; "" if there is no such file
	complete *datadir.Proof // statement that all data is saved, to be written at shutdown for the next process; nil if some data may not be on disk
}

// NodeID returns the node ID, or "" while the node belongs to no group.
func (i *Identity) NodeID() string {
	if id := i.nodeID.Load(); id != nil {
		return *id
	}
	return ""
}

// LoadNodeID reads the node ID stored in dir. It generates a new ID if none is stored or if dir is a
// copy of another directory.
func (i *Identity) LoadNodeID(dir string) {
	id, err := datadir.ReadID(dir)
	if err == nil {
		i.nodeID.Store(&id)
		i.doubt.Store(datadir.ReadDoubt(dir))
		i.Files.Adopt(filepath.Join(dir, datadir.IDFile), i.nodeIDWriter(dir, id))
		return
	}
	if errors.Is(err, datadir.ErrCopied) {
		i.NoteCopy()
	}
	if !errors.Is(err, datadir.ErrNoID) {
		i.Log.Warn("Generating a new node ID", "dir", dir, "reason", err.Error())
	}
	i.newNodeID(dir)
}

func (i *Identity) newNodeID(dir string) {
	id := datadir.NewID()
	i.storeNodeID(dir, id)
	i.nodeID.Store(&id)
}

// Incarnation returns the current incarnation, under which the node acknowledges writes.
func (i *Identity) Incarnation() string { return *i.incarnation.Load() }

// Predecessors returns the run IDs of this node's earlier processes whose data the current process has
// taken over without losing an acknowledged write.
func (i *Identity) Predecessors() string {
	if p := i.inherited.Load(); p != nil && p.Incarnation == i.Incarnation() {
		return p.Runs
	}
	return ""
}

// newIncarnation generates a new incarnation, because the node may lack writes that it acknowledged under the old one.
func (i *Identity) newIncarnation() string {
	name := repl.NewID()
	i.incarnation.Store(&name)
	return name
}

// Names returns the node ID and the incarnation for the replication handshake.
func (i *Identity) Names() repl.Names {
	return repl.Names{Incarnation: i.Incarnation(), NodeID: i.NodeID()}
}

// Renew replaces the incarnation, because the node may have lost writes that it acknowledged. If all is true, Renew
// also replaces the node ID. That is needed when another process uses the same node ID, as after a disk is cloned at
// the block level.
func (i *Identity) Renew(all bool, why string) {
	if all {
		i.newNodeID(i.Home)
	}
	i.Mu.Lock()
	defer i.Mu.Unlock()
	i.Stream.SetHolder(i.newIncarnation(), i.HeldOffset)
	i.Renewed()
	if dir := i.proofDir; dir != "" {
		if err := i.writeProof(dir, i.CurrentProof(datadir.ByLog)); err != nil { // on failure the file keeps the old ID of the node's data, which the group will reject again after a restart
			i.Log.Error(err.Error())
		}
	}
	i.Log.Warn("Switching to a new incarnation: this node's earlier acknowledgements no longer count (the incarnation is the ID of its copy of the data)", "node-id", i.NodeID(), "reason", why)
}

// Claim reads the proof file, in which the previous process recorded that its data is complete. Claim adopts the
// incarnation of that data until Verify has checked the loaded data. It then removes the file. The file is kept only if
// the node syncs every write before acknowledging it, because then even a crash leaves the data complete.
func (i *Identity) Claim(cfg *conf.NodeConfig) error {
	i.newIncarnation()
	i.cleanEnd = datadir.ReadCleanEnd(cfg.Dir)
	p, err := datadir.ReadProof(cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		i.Log.Warn("Cannot verify that the data from the last run is complete; starting as a new incarnation (a new ID for this node's data, so that the group does not rely on its earlier acknowledgements)", "dir", cfg.Dir, "reason", err.Error())
		return i.Files.RemoveProof(cfg.Dir)
	}
	i.incarnation.Store(&p.Incarnation)
	i.claim = p
	if p.By == datadir.ByLog && persist.FullyDurable(cfg) {
		i.proofDir = cfg.Dir
		return nil
	}
	return i.Files.RemoveProof(cfg.Dir)
}

// Verify checks the loaded data against the replication position that the previous process recorded in
// its proof file (read by Claim). If they do not match, writes may be lost, so the data gets a new ID
// (incarnation). A node that syncs every write before acknowledging it then writes a new proof file.
// Before Verify, the node answers only the sentinels' probes.
func (i *Identity) Verify() error {
	i.Mu.Lock()
	defer i.Mu.Unlock()
	i.settleDoubt()
	if p := i.claim; p != nil && !i.matches(p) {
		at := i.Stream.Position()
		i.Log.Warn("The loaded data does not match the position recorded by the last run; starting as a new incarnation (a new ID for this node's data, so that the group does not rely on its earlier acknowledgements)",
			"held", fmt.Sprintf("epoch %d, offset %d", p.Epoch, p.Offset), "has", fmt.Sprintf("epoch %d, offset %d", at.Epoch, at.Offset))
		if err := i.forfeit(); err != nil {
			return err
		}
	}
	i.inherited.Store(i.claim)
	i.claim = nil
	if !i.AOF.Complete() {
		return i.RetractProof()
	}
	return i.certify()
}

// Forfeit withdraws the claim of Claim, because the files are damaged.
func (i *Identity) Forfeit() error {
	i.Mu.Lock()
	defer i.Mu.Unlock()
	return i.forfeit()
}

// forfeit takes a new incarnation, and durably removes all that earlier processes have stated about the files.
func (i *Identity) forfeit() error {
	i.Stream.SetHolder(i.newIncarnation(), i.HeldOffset)
	i.claim, i.proofDir = nil, ""
	return i.Files.RemoveEvidence(i.Home)
}

// Certify writes the proof file of rule 2 after Forfeit, once the damaged files are gone.
func (i *Identity) Certify() error {
	i.Mu.Lock()
	defer i.Mu.Unlock()
	i.settleDoubt()
	return i.certify()
}

func (i *Identity) certify() error {
	cfg := i.Config()
	if !i.Role.Managed || !persist.FullyDurable(cfg) {
		return i.RetractProof()
	}
	i.proofDir = cfg.Dir
	return i.writeProof(cfg.Dir, i.CurrentProof(datadir.ByLog))
}

func (i *Identity) writeProof(dir string, p *datadir.Proof) error {
	return i.Files.Write(filepath.Join(dir, datadir.ProofFile), func() error { return p.Write(dir) })
}

// matches reports whether the loaded data is at the replication position that the previous process
// recorded in p. If that process synced every write to its AOF (datadir.ByLog), a later position also
// matches.
func (i *Identity) matches(p *datadir.Proof) bool {
	at, h := i.Stream.Position(), i.Stream.History()
	proved := protocol.Position{Epoch: p.Epoch, Offset: p.Offset}
	if p.By == datadir.ByLog {
		return i.AOF.WasLoaded() && !at.Before(proved)
	}
	same := h.ID == p.ReplID || h.ID2 == p.ReplID && h.Second == p.Offset
	return same && at == proved
}

// CurrentProof returns the node's incarnation and its current replication position. Saved in a file, they let the next
// process verify that it has lost no data. The caller holds the engine lock.
func (i *Identity) CurrentProof(by string) *datadir.Proof {
	at := i.Stream.Position()
	return &datadir.Proof{Incarnation: i.Incarnation(), By: by, ReplID: i.Stream.History().ID, Epoch: at.Epoch, Offset: at.Offset,
		Runs: datadir.AddRun(i.Predecessors(), i.RunID)}
}

// RetractProof removes the proof file, which states that every acknowledged write is on disk. It must
// be called before the node starts to acknowledge unsynced writes. The engine lock is held.
func (i *Identity) RetractProof() error {
	dir := i.proofDir
	if dir == "" {
		return nil
	}
	i.proofDir = ""
	return i.Files.RemoveProof(dir)
}

// NoteComplete is called during a clean shutdown, after the last command. It records whether the
// append-only file or the snapshot file will contain all data. If so, WriteFinalProof later writes a
// file that tells the next process. The parameter "saved" holds the snapshot file's replication
// position, or is nil.
func (i *Identity) NoteComplete(saved *datadir.Proof) {
	i.Mu.Lock()
	defer i.Mu.Unlock()
	now := i.CurrentProof(datadir.ByEnd)
	inLog := i.AOF.Complete()
	if i.Role.Managed && i.Intact() && (inLog || saved != nil && *saved == *now) {
		i.complete = now
	}
}

// WriteFinalProof writes the file that tells the next process that this one shut down with all data
// saved. It is called after the data files are closed, and does nothing if the data has changed since
// NoteComplete.
func (i *Identity) WriteFinalProof() error {
	i.Mu.Lock()
	p := i.complete
	still := p != nil && *p == *i.CurrentProof(datadir.ByEnd)
	i.Mu.Unlock()
	if !still {
		return nil
	}
	return i.writeProof(i.Config().Dir, p)
}

// Claimed returns the previous process's record of its replication position, which Claim has read. It
// returns nil if there was none or Verify has already run.
func (i *Identity) Claimed() *datadir.Proof { return i.claim }

// SurvivesCrash reports whether the node's data will count as complete after a crash. That is the case
// while a file on disk states that the node syncs every write before acknowledging it. The caller
// holds the engine lock.
func (i *Identity) SurvivesCrash() bool { return i.proofDir != "" }
