package backend

import (
	"fmt"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/fitness"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// probe implements HOLDFAST PROBE, the sentinels' health check, and returns the node's state. A probe from the sentinel
// leader may also renew the master's lease, and tell it that the sentinels have committed a new set of replicas whose
// acknowledgements count. probe waits for the engine lock only when a promoted master can start serving.
func (n *Node) probe(r *protocol.Request) *protocol.ProbeReply {
	st := n.SharedRole.Load()
	if n.links.address.noteProbe(r.Grant) {
		n.Tasks.Go(func() {
			n.Mu.LockDuringScript()
			defer n.Mu.Unlock()
			n.links.address.enforce(n.links.conns)
		})
	}
	if r.Lease != nil && r.Epoch == st.ActedEpoch && st.Kind == role.Master {
		n.grantLease(r.Lease.Nonce, r.Lease.For)
	}
	if r.Epoch >= st.Epoch {
		n.alone.WaiveSyncs(r.NoSync)
	}
	site := n.standby.Recorder.Probe(r) // before a new master serves
	if r.HoldersVersion > 0 && r.Epoch == st.ActedEpoch {
		if n.Confirm.Commit(r.HoldersVersion) {
			n.gate.announceSoon()
		}
		n.roles.OpenBarrier()
		if n.roles.Demotion.Published(r.HoldersVersion) {
			n.Tasks.Go(n.closeClients)
		}
		st = n.SharedRole.Load()
	}
	status, cfg := n.upstream.Status(), n.Config()
	p := &protocol.ProbeReply{
		SealReply: n.roles.SealReply(),
		Group:     st.Group, Role: st.Kind.String(), Serving: st.Serving,
		ReplID: n.Stream.History().ID, MasterAddr: st.Master, Link: linkWord(status), Priority: cfg.ReplicaPriority,
		Loading: status.State == repl.LinkSync || n.Loading.Load(), WriteAcks: cfg.WriteAcks,
		Nonce: ackgate.NewNonce(n.RunID), Addr: n.joiner.AnnouncedAddr(), NodeID: n.identity.NodeID(), Founding: n.roles.Founding.ID(),
		Grant: n.links.address.current().Latest(), Site: site,
	}
	p.Differs = n.copy.Status().Differs
	p.HoldersVersion, p.HoldersPending, p.HoldersReady = n.Confirm.Version()
	p.HoldersReady = p.HoldersReady && n.alone.Ready(p.HoldersPending)
	if st.Managed && st.Serving && n.Confirm.N() > 0 { // a master that is alone may lose the unsynced end of its file
		p.Confirmed = min(n.Confirm.Reached(), n.aof.Durable.Releasable())
	}
	if r.Epoch == 0 { // the sentinels know of no master yet because their raft log is new, so tell them which replicas had to acknowledge writes
		p.Holders, p.TellHolders = n.knownHolders(), true
		n.lastCopy.noteWatched()
		if r.KnowsMachines {
			p.Data = n.lastCopy.forProbe()
		}
	}
	if r.KnowsProgress {
		p.Vitals, p.Features = n.observer.readVitals(), n.features.Report()
		p.Stopping, p.ClockSkewed = n.shutdown.begun(), n.clock.notableSkew() != 0
		n.shutdown.departure.noteProbe(p.Stopping)
	}
	if r.KnowsZones {
		p.Zone = cfg.Zone
	}
	n.observer.ready.spare.Store(r.Spare == n.RunID && r.Epoch == st.Epoch)
	if script, found := n.watchdog.Runaway(); found {
		p.Script, p.ScriptWrote, p.ScriptFor = script.Name, script.Wrote, script.For
	}
	disk := n.disk.Probe(r.ProveDisk)
	p.Disk = protocol.Disk{Known: true, Fault: disk.Fault, Stops: disk.StopWrites, Proved: disk.Proved, Failed: disk.Failed}
	for _, f := range n.Feeds.Replicas() {
		p.Replicas = append(p.Replicas, protocol.Replica{Addr: f.Addr(), RunID: f.RunID, Incarnation: f.Incarnation,
			Acked: int64(f.Offset), State: string(f.State), Lag: f.Lag.Milliseconds(), Reading: f.Reading && r.KnowsMachines})
	}
	p.Progress = n.observer.loadProgress()
	if !r.KnowsMachines {
		p.ClockSkewed, p.ScriptFor, p.Vitals.KnowsReading = false, 0, false
	}
	if !r.KnowsProgress {
		n.features.NoteOlderLeader()
		probeForReleased(p)
	}
	return p
}

// knownHolders returns which replicas had to acknowledge writes, as last announced in the replication
// stream, in the format of repl.CommitInfo. Sentinels that have lost their raft log need this. The
// result is empty if the engine lock is busy.
func (n *Node) knownHolders() string {
	if !n.Mu.TryLock() {
		return ""
	}
	defer n.Mu.Unlock()
	return n.Stream.CommitInfo().GroupString()
}

func linkWord(s repl.LinkStatus) string {
	switch s.State {
	case repl.LinkConnected:
		return protocol.LinkUp
	case repl.LinkSync:
		return protocol.LinkSync
	case "":
		return protocol.LinkNone
	}
	return protocol.LinkDown
}

// sealForReleased returns an error if the node must not be promoted, because it is loading or needs a full resync. A
// sentinel of an older release (without CapProgress) gets this error in reply to SEAL, because it considers every node
// that answers SEAL a candidate for promotion. One of 0.4.0 gets it from a damaged node, which it would take for empty.
func sealForReleased(reply protocol.SealReply) error {
	switch {
	case reply.Recovering:
		return errLoading
	case reply.Unfit != "":
		return fmt.Errorf("ERR %w: %s", fitness.ErrUnfit, reply.Unfit)
	}
	return nil
}

// probeForReleased adapts a probe reply for an older sentinel (without CapProgress). A node that needs
// a full resync reports priority 0, so that the sentinel neither counts on its acknowledgements nor
// picks it in a switchover.
func probeForReleased(p *protocol.ProbeReply) {
	if p.Unfit != "" {
		p.Priority = 0
	}
	p.Recovering, p.Unfit, p.Progress = false, "", ""
}

// sentinelPropagation is the time allowed for the sentinel leader's decision to reach the other sentinels, any of which
// a client may query.
const sentinelPropagation = 200 * time.Millisecond

// closeClients disconnects all clients except proxies from a demoted master, so that they reconnect to
// the new master. It first waits for the news to reach all sentinels.
func (n *Node) closeClients() {
	if engine.Sleep(n.Tasks.Context(), sentinelPropagation) != nil {
		return
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.Role.Kind == role.Master {
		return
	}
	closed := n.clients.kill(nil, func(c *session) bool { return !c.native })
	if closed > 0 {
		n.Log.Info("Disconnected clients so that they reconnect to the new master", "clients", closed, "master", n.Role.Master)
	}
}
