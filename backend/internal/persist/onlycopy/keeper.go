// Package onlycopy protects the writes of a master that has no holders, and so acknowledges writes alone. Its
// append-only file is then the only copy that outlives the process. The rules:
//
//  1. From the moment at which such holders are proposed, a reply waits until its write is in the file and synced. It
//     waits for no sync with appendfsync no, or if the sentinels waive that (see WaiveSyncs).
//  2. The master syncs the file, and then names its epoch and these holders in a record (dir/alone). The
//     sentinels commit the holders after that. A power failure thus loses nothing that replicas confirmed.
//  3. A process that has loaded the same file reports the record in its reply to SEAL. The sentinels can then
//     choose it without waiting for the other nodes.
//  4. A master removes its record when the file is turned off or has lost writes.
//  5. The record says whether every reply waits for a sync. If so, the file is complete even after a power failure, and
//     the master keeps syncing until it has replaced that record or has other holders.
//
// The record is only evidence. Without it a failover waits for more nodes, so a master whose disk is slow or
// full serves anyway. The holders do wait for a file that still lacks its base, which a crash would leave unusable.
package onlycopy

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// patience limits how long the holders wait for the record, and is the pause after a failed attempt.
const patience = time.Second

// Deps is what a Keeper needs from its node.
type Deps struct {
	*engine.State
	Home string // the directory that stores the record
	AOF  *persist.AOF
}

// Keeper applies the rules of this package to one node.
type Keeper struct {
	Deps

	inherited atomic.Pointer[protocol.Alone]
	last      atomic.Pointer[attempt] // nil if this process has stored no record; changed under the engine lock
	file      sync.Mutex              // held while the record is written or removed; acquired after the engine lock
	waived    atomic.Bool             // see WaiveSyncs
	promised  bool                    // the stored record may say Synced for the current holders; guarded by the engine lock
}

// attempt is one attempt to store a record.
type attempt struct {
	record
	began          time.Time
	lacksBase      bool // the file cannot be loaded before its first rewrite ends, as after a full resync
	stored, failed atomic.Bool
}

func (a *attempt) overdue() bool { return time.Since(a.began) > patience }

// Inherit checks the record of an earlier process against the data that the node has just loaded, and removes
// it unless it applies. The caller does not hold the engine lock.
func (k *Keeper) Inherit() {
	r, err := readRecord(k.Home)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	k.Mu.Lock()
	defer k.Mu.Unlock()
	if err != nil || !k.AOF.JustLoaded() || k.Stream.Position().Before(protocol.Position{Epoch: r.Epoch, Offset: r.Offset}) {
		k.withdraw()
		return
	}
	k.inherited.Store(&protocol.Alone{Epoch: r.Epoch, HoldersVersion: r.HoldersVersion, Complete: r.Synced || r.cached(k.Home)})
}

// KeptPower reports whether an earlier process has left a record, and nothing that it wrote can have been lost since.
func (k *Keeper) KeptPower() bool {
	r, err := readRecord(k.Home)
	return err == nil && r.cached(k.Home)
}

// PromisedSyncs reports whether an earlier process has left a record that says Synced. If that process was still alone
// when it ended, a power failure can have torn only the last batch of its file.
func (k *Keeper) PromisedSyncs() bool {
	r, err := readRecord(k.Home)
	return err == nil && r.Synced
}

// Retract removes the record of an earlier process, because the file contradicts it. It acquires the engine lock.
func (k *Keeper) Retract() {
	k.Mu.Lock()
	defer k.Mu.Unlock()
	k.withdraw()
}

// Inherited returns what Inherit has found, for the reply to SEAL.
func (k *Keeper) Inherited() protocol.Alone {
	if a := k.inherited.Load(); a != nil {
		return *a
	}
	return protocol.Alone{}
}

// WaiveSyncs records whether the sentinels let the master reply without a sync, as in a group of one node. It takes
// effect at the next Update, and needs no lock.
func (k *Keeper) WaiveSyncs(waived bool) { k.waived.Store(waived) }

// Update applies rules 1, 2, 4 and 5. The node calls it when holders are proposed, and periodically. The engine lock
// is held.
func (k *Keeper) Update() { k.Configure(k.Config()) }

// Configure is Update for a configuration that is about to take effect.
func (k *Keeper) Configure(cfg *conf.NodeConfig) {
	version, last := k.Confirm.AloneVersion(), k.last.Load()
	promiseReplaced := last != nil && last.stored.Load() && !last.Synced
	if version == 0 || promiseReplaced {
		k.promised = false
	}
	if k.mayBeStored() && !k.AOF.Complete() {
		k.withdraw()
		last = nil
	}
	wanted := k.wanted(version, cfg)
	if k.promised {
		k.AOF.Protect(persist.AlwaysSynced)
	} else {
		k.AOF.Protect(wanted)
	}
	if version == 0 || k.Role.Kind != role.Master {
		return
	}
	r := record{Epoch: k.Role.ActedEpoch, HoldersVersion: version, Synced: wanted == persist.AlwaysSynced}
	if last == nil || !last.describes(r) || k.mustRepeat(last) {
		k.store(r)
	}
}

// describes reports whether the attempt is for the same holders as r, and makes the same promise.
func (a *attempt) describes(r record) bool {
	return a.Epoch == r.Epoch && a.HoldersVersion == r.HoldersVersion && a.Synced == r.Synced
}

// mustRepeat reports whether an attempt has not stored a usable record, and the next one is due.
func (k *Keeper) mustRepeat(a *attempt) bool {
	retryIsDue := a.failed.Load() && a.overdue()
	baseIsWritten := a.lacksBase && !k.AOF.WritesBase()
	return retryIsDue || baseIsWritten
}

// FileStops applies rule 4 before the append-only file is turned off. The engine lock is held.
func (k *Keeper) FileStops() {
	if k.mayBeStored() {
		k.withdraw()
	}
}

// mayBeStored reports whether the disk may have a record of this process.
func (k *Keeper) mayBeStored() bool {
	last := k.last.Load()
	return last != nil && (!last.failed.Load() || k.promised)
}

// wanted returns the protection that rule 1 requires. version is the result of Confirm.AloneVersion.
func (k *Keeper) wanted(version uint64, cfg *conf.NodeConfig) persist.Protection {
	switch {
	case version == 0:
		return persist.Unprotected
	case !k.AOF.Enabled(), cfg.AppendFsync == "no", k.waived.Load():
		return persist.Written
	case cfg.NoFsyncOnRewrite:
		return persist.Synced
	}
	return persist.AlwaysSynced
}

// store syncs the append-only file and writes r with the current offset, in the background.
func (k *Keeper) store(r record) {
	k.Stream.Publish()
	r.Offset = k.Stream.Offset()
	a := &attempt{record: r, began: time.Now(), lacksBase: k.AOF.WritesBase()}
	k.last.Store(a)
	if !k.AOF.Complete() || k.AOF.Err() != nil {
		a.failed.Store(true)
		return
	}
	k.promised = k.promised || r.Synced
	synced := k.AOF.Writer().Flush(a.Offset)
	k.Tasks.Go(func() {
		select {
		case err := <-synced:
			stored := err == nil && k.write(a)
			a.stored.Store(stored)
			a.failed.Store(!stored)
		case <-k.Tasks.Context().Done():
		}
	})
}

// write writes the record of a, unless that was withdrawn or superseded. The node reports a failing disk itself.
func (k *Keeper) write(a *attempt) bool {
	k.file.Lock()
	defer k.file.Unlock()
	return k.last.Load() == a && k.Files.Write(recordPath(k.Home), func() error { return a.write(k.Home) }) == nil
}

// Ready reports whether the sentinels may commit the proposed holders of this version.
func (k *Keeper) Ready(version uint64) bool {
	a := k.last.Load()
	settled := a != nil && a.HoldersVersion == version && !a.lacksBase && (a.stored.Load() || a.failed.Load() || a.overdue())
	return settled || k.Confirm.AloneVersion() != version
}

// withdraw durably removes the record. The engine lock is held.
func (k *Keeper) withdraw() {
	k.last.Store(nil)
	k.promised = false
	k.file.Lock()
	defer k.file.Unlock()
	if err := k.Files.Remove(recordPath(k.Home)); err != nil {
		k.Log.Warn("Cannot remove the file that marks the append-only file as complete: delete it before this node starts again", "err", err)
	}
}

// LostSyncedWrites reports whether the loaded data ends before the position that the record calls synced. The file has
// then lost more than a crash explains, whatever the proof of the incarnation says. It acquires the engine lock.
func (k *Keeper) LostSyncedWrites() bool {
	r, err := readRecord(k.Home)
	k.Mu.Lock()
	defer k.Mu.Unlock()
	return err == nil && k.Stream.Position().Before(protocol.Position{Epoch: r.Epoch, Offset: r.Offset})
}
