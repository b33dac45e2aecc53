package backend

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/fitness"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/damage"
	"holdfast/backend/internal/persist"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// repair keeps a member of a group running when its files are damaged. If it exited, the sentinels could not tell it from
// a machine that is down, and would wait for it. The rules:
//
//  1. The node durably gives up its incarnation, and frees what it has loaded. It is unfit, and says why in its reply to
//     SEAL. The sentinels decide whether the group can do without its files.
//  2. The files stay as they are, so a restart finds the damage again, and an operator can repair them.
//  3. Once the node has received a whole snapshot from the master that the sentinels have named, it moves them to
//     unused-damaged-….
type repair struct {
	n      *Node
	files  persist.DamagedFiles // set before the node becomes unfit
	hasLog bool                 // files includes the append-only files

	mu    sync.Mutex
	found map[string]time.Time // when this process found each damaged file
}

// damageShownFor is how long the status names a damaged file that the node no longer needs.
const damageShownFor = 24 * time.Hour

// checkStateFiles reports the damaged state files, and replaces a lost promise. It must precede Identity.Claim.
func (r *repair) checkStateFiles(cfg *conf.NodeConfig) error {
	damaged := datadir.DamagedFiles(cfg.Dir)
	replaced, err := datadir.ReplaceLostPromise(cfg.Dir, cfg.Managed == "yes")
	if replaced {
		damaged = append(damaged, filepath.Join(cfg.Dir, datadir.PromiseFile))
	}
	for _, file := range damaged {
		r.note(file)
		if filepath.Base(file) == datadir.CutoffFile {
			_ = os.Remove(file) // nothing may ever replace it; if it stays, it is only reported again
		}
	}
	return err
}

// note records a damaged file for the status, the history and the metrics. The caller does not hold the engine lock.
func (r *repair) note(file string) {
	r.n.Mu.Lock()
	defer r.n.Mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.found[file]; !known {
		r.found[file] = time.Now()
		r.n.journal.Note(protocol.KindDamagedFile, file)
		r.n.Log.Warn("A file is damaged or missing: check the disk", "file", file)
	}
}

// mayCut reports whether a torn end may be cut off. If the way in which the last process ended does not explain it,
// acknowledged writes may be missing. The node then gives up its incarnation first, so that the sentinels look for those
// writes elsewhere, or announce their loss. What is left of them stays for the operator.
func (r *repair) mayCut(file string, t aof.Tear) bool {
	n, claim := r.n, r.n.identity.Claimed()
	keptPower, syncedEach := n.alone.KeptPower(), n.alone.PromisedSyncs()
	if syncedEach && t.Long { // either the record is outdated, or synced writes are missing
		n.alone.Retract()
		syncedEach = false
	}
	refutesClaim := claim != nil && (t.Long || t.Odd && claim.By == datadir.ByEnd)
	unexplained := refutesClaim || t.Odd && keptPower
	switch {
	case !n.SharedRole.Load().Managed:
	case t.Remains:
		return (claim != nil || syncedEach) && !unexplained // a damaged node has neither at its next start, so the verdict lasts
	case unexplained:
		r.note(file)
		return n.identity.Forfeit() == nil
	}
	return true
}

// begin applies rule 1 after a load has failed. cfg is the configuration from before the load, which may have changed
// it. begin returns an error if the node must exit instead.
func (r *repair) begin(cfg *conf.NodeConfig, failure error) error {
	n := r.n
	damaged, ok := errors.AsType[*damage.Error](failure)
	if !ok || !n.SharedRole.Load().Managed {
		return failure
	}
	var err error
	r.hasLog = cfg.AppendOnly
	if r.files, err = persist.FindDamagedFiles(cfg); err == nil {
		err = n.identity.Forfeit()
	}
	if err != nil {
		return errors.Join(failure, err)
	}
	empty, err := n.newStore()
	if err != nil {
		return errors.Join(failure, err)
	}
	r.note(damaged.File)
	n.Log.Error("Starting without data. The node copies it from the master if the group can do without these files; see holdfast status", "err", failure)
	n.Mu.Lock()
	n.Fitness.SetFault(&fitness.Fault{Reason: fmt.Sprintf("%s is damaged: %v", damaged.File, failure),
		Dropped: true, Damaged: true, VerifiedEpoch: n.Stream.History().DataEpoch()})
	partial := n.forgetData(empty)
	n.setup.Forget()
	n.Mu.Unlock()
	partial.Close()
	n.setup.Recover() // the sentinels may log in as a user that only the group has
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.Loading.Store(false)
	n.Fitness.SetRecoverable(nil)
	n.refreshFlags()
	return nil
}

// keepFiles is the first half of rule 3. It precedes the transfer, which would be useless if it fails.
func (r *repair) keepFiles() error {
	defer r.n.keeper.Look()
	switch dir, err := r.files.Keep(); {
	case err == nil:
		r.n.Log.Warn("Keeping the damaged files before a full resync replaces them", "dir", dir)
	case r.n.upstream.MayDrop.Load():
		r.n.Log.Error("Replacing damaged files without keeping them, as allowed by HOLDFAST DROPDATA", "err", err)
	default:
		return err
	}
	return nil
}

// removeFiles is the second half of rule 3. Afterwards the directory is that of a node that has started empty.
func (r *repair) removeFiles() error {
	err := r.files.Remove(&r.n.Files)
	if err == nil && r.hasLog {
		err = r.n.aof.ReopenDir()
	}
	if err != nil {
		return err
	}
	return r.n.identity.Certify()
}

// damagedFiles returns when this process found each damaged file.
func (r *repair) damagedFiles() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.found)
}

// report names the damaged files in the status.
func (r *repair) report(cs *protocol.Conditions) {
	if fault := r.n.Fitness.Fault(); fault != nil && fault.Damaged {
		cs.Problemf(protocol.KindDamagedFile, "the node has no data until it has copied that of a master, which it does by itself. "+
			"Repair its files only if the group waits for them. %s", fault.Reason)
		return
	}
	found := r.damagedFiles()
	for _, file := range slices.Sorted(maps.Keys(found)) {
		if time.Since(found[file]) < damageShownFor {
			cs.Noticef(protocol.KindDamagedFile, "%s was damaged when the node started, which has continued without the damaged content. Check the disk", file)
		}
	}
}
