package backend

import (
	"net"
	"strconv"

	"holdfast/backend/internal/ackgate"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// probe carries out the leader's PROBE: it takes the lease and the committed version of the holders,
// and returns the node's state. It takes no engine lock, except to open a barrier that has become
// ready.
func (n *Node) probe(r *protocol.Request) *protocol.ProbeReply {
	st := n.roleSnapshot.Load()
	if r.Lease != nil && r.Epoch == st.actedEpoch && st.kind == roleMaster {
		n.grantLease(r.Lease.Nonce, r.Lease.For)
	}
	if r.HoldersVersion > 0 && r.Epoch == st.actedEpoch {
		if n.confirm.Commit(r.HoldersVersion) {
			n.announceSoon()
		}
		n.openBarrier()
		if n.group.demotion.published(r.HoldersVersion) {
			n.life.background(n.closeClients)
		}
		st = n.roleSnapshot.Load()
	}
	status, cfg := n.upstream.status(), n.cfg()
	p := &protocol.ProbeReply{
		SealReply: n.sealReply(),
		Group:     st.Group, Role: st.kind.String(), Serving: st.serving,
		ReplID: n.stream.History().ID, MasterAddr: st.master, Link: linkWord(status), Priority: cfg.ReplicaPriority,
		Loading: status.State == repl.LinkSync || n.loading.Load(), WriteAcks: cfg.WriteAcks,
		Nonce: ackgate.NewNonce(n.runID), Addr: n.announced(), NodeID: n.group.nodeID(), Founding: n.group.founding.ID(),
	}
	p.HoldersVersion, p.HoldersPending, p.HoldersReady = n.confirm.Version()
	if r.Epoch == 0 { // new sentinels, without an epoch yet
		p.Holders, p.TellHolders = n.knownHolders(), true
	}
	if r.KnowsProgress {
		p.Vitals = n.observer.readVitals()
	}
	script, found := n.endlessScript()
	p.Script, p.ScriptWrote = script.Name, found && n.scripts.Wrote()
	disk := n.reportDisk(r.ProveDisk)
	p.Disk = protocol.Disk{Known: true, Fault: disk.Fault, Stops: disk.StopWrites, Proved: disk.Proved, Failed: disk.Failed}
	for _, f := range n.feeds.Replicas() {
		p.Replicas = append(p.Replicas, protocol.Replica{Addr: replicaAddr(f), RunID: f.RunID, Incarnation: f.Incarnation,
			Acked: int64(f.Offset), State: string(f.State), Lag: f.Lag.Milliseconds()})
	}
	p.Progress = n.observer.loadProgress()
	if !r.KnowsProgress {
		probeForReleased(p)
	}
	return p
}

// knownHolders returns the pairs (H, N) that have to confirm the data, as far as the stream has told
// this node, in the format of repl.CommitInfo. Sentinels that have lost their log ask for them. The result
// is empty while the engine is busy.
func (n *Node) knownHolders() string {
	if !n.mu.TryLock() {
		return ""
	}
	defer n.mu.Unlock()
	return n.stream.CommitInfo().GroupString()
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

// announced returns the address at which others find this node. An empty host means the one at which
// they reach it.
func (n *Node) announced() string {
	return net.JoinHostPort(n.cfg().ReplicaAnnounceIP, strconv.Itoa(n.announcedPort()))
}

func (n *Node) announcedPort() int {
	cfg := n.cfg()
	if cfg.ReplicaAnnouncePort != 0 {
		return cfg.ReplicaAnnouncePort
	}
	if cfg.TLS.Outgoing && cfg.TLS.Port != 0 { // the others connect by TLS, too
		return cfg.TLS.Port
	}
	return cfg.Port
}
