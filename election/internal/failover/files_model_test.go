package failover

import (
	"slices"

	"holdfast/backend/protocol"
)

// modelFiles is how the nodes of a world persist data, unless that world is durable.
type modelFiles int

const (
	noFiles   modelFiles = iota
	snapshots            // now and then
	logs                 // an append-only file, written soon and synced now and then
)

const (
	repliesBeforeWriting fault = "a master without holders replies before the write is in its file"
	repliesBeforeSyncing fault = "a master without holders replies before the write is synced"
	recordsWithoutSync   fault = "a master without holders stores its record without syncing its file"
	trustsAnyFile        fault = "a restarted master passes a snapshot off as its append-only file"
	hidesPowerCuts       fault = "a restarted master takes its file for complete after a power cut"
)

// modelStore is a node's files, and its side of package onlycopy.
type modelStore struct {
	written, synced []record       // what outlives the process, and a power cut
	record          protocol.Alone // Complete until the next power cut, unless promised is set
	promised        bool           // the record says that each reply waited for a sync
	inherited       protocol.Alone // what this process reports

	id     string
	cutoff protocol.Cutoff

	damaged       bool // until a full resync
	verified      int  // the records before the damage
	verifiedEpoch uint64
}

// alone returns the version of the holders under which the master acknowledges alone, or 0.
func (n *modelNode) alone() uint64 {
	for _, p := range []*pair{n.pending, &n.inForce} {
		if n.role == protocol.RoleMaster && p != nil && len(p.members) == 0 {
			return p.version
		}
	}
	return 0
}

// persist moves the files on by a millisecond.
func (n *modelNode) persist() {
	w, s := n.w, &n.store
	if w.files == noFiles || !n.alive || n.frozen || s.damaged {
		return
	}
	if n.syncsEach() {
		s.synced = s.written
	}
	if w.files == logs && w.r.IntN(4) == 0 || w.r.IntN(500) == 0 {
		s.written = slices.Clip(n.history)
	}
	if w.r.IntN(1000) == 0 {
		s.synced = s.written
	}
	if !n.recorded() && w.r.IntN(4) == 0 {
		s.record = protocol.Alone{Epoch: n.acted, HoldersVersion: n.alone(), Complete: true}
		s.promised = n.syncsEach()
		if w.files == logs {
			s.written = slices.Clip(n.history)
		}
		if w.fault != recordsWithoutSync {
			s.synced = s.written
		}
	}
}

// recorded reports whether the master has stored every record that it needs.
func (n *modelNode) recorded() bool {
	records := n.w.files == logs || n.w.fault == trustsAnyFile
	return !records || n.alone() == 0 || n.store.record.Epoch == n.acted && n.store.record.HoldersVersion == n.alone()
}

// syncsEach reports whether the node is a master whose replies wait for a sync.
func (n *modelNode) syncsEach() bool {
	return n.w.files == logs && n.alone() > 0 && !n.w.noFsync && !WaivesSyncs(n.w.group())
}

func (n *modelNode) awaitsFile(offset int) bool {
	if n.syncsEach() && n.w.fault != repliesBeforeSyncing {
		return !shareHistory(n.store.synced, n.history, offset)
	}
	return n.w.files == logs && n.alone() > 0 && !shareHistory(n.store.written, n.history, offset) && n.w.fault != repliesBeforeWriting
}

// load reads the files at the start of a process.
func (n *modelNode) load() {
	if n.store.damaged {
		n.failLoad()
	}
	n.cutoff = modelCutoff{inherited: n.store.cutoff, promisedAtStart: n.promised}
	if n.w.files != noFiles && !n.store.damaged {
		n.history, n.store.inherited = slices.Clone(n.store.written), n.store.record
	}
}

// cutPower ends the process, and drops what it has not synced.
func (n *modelNode) cutPower() {
	n.w.log("power cut at %s", n.addr)
	killAll(n)
	n.store.written, n.store.record.Complete = n.store.synced, n.store.promised || n.w.fault == hidesPowerCuts
}

// loseDisk ends the process, and empties its directory.
func (n *modelNode) loseDisk() {
	n.w.log("%s loses its disk", n.addr)
	killAll(n)
	n.store = modelStore{}
}
