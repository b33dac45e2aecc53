package topology

import (
	"cmp"
	"strings"

	"holdfast/backend/protocol"
)

// ReasonCode classifies Topology.Reason for programs. It is empty for a reason on which no program acts.
type ReasonCode string

// The codes of reasons.
const (
	WritesWait     ReasonCode = "writes-wait"     // too few replicas are up to acknowledge writes
	MasterDisk     ReasonCode = "master-disk"     // the master's disk fails, and no node can take over
	ReplicaDisks   ReasonCode = "replica-disks"   // the disks of replicas fail
	DiskTakeover   ReasonCode = "disk-takeover"   // the master is about to be replaced, because its disk fails
	ScriptTakeover ReasonCode = "script-takeover" // the master is about to be replaced, because its script does not end
	MasterShutdown ReasonCode = "master-shutdown" // a switchover replaces a master that is shutting down
	NeedsOperator  ReasonCode = "needs-operator"  // the group waits, and SENTINEL FAILOVER FORCE would end the wait
)

// IsMasterDisk reports whether the master's disk fails.
func (c ReasonCode) IsMasterDisk() bool { return c == MasterDisk || c == DiskTakeover }

// Code returns the code of the reason, even if a sentinel of 0.4.0 has sent none.
func (t *Topology) Code() ReasonCode { return cmp.Or(t.ReasonCode, CodeOf(t.Reason)) }

// CodeOf returns the code of a reason that a leader has committed. The raft log has only the text, because all
// sentinels must reach the same state from it, and those of 0.4.0 would drop a code.
func CodeOf(reason string) ReasonCode {
	switch disk, takeover := strings.HasPrefix(reason, protocol.PhraseMasterDisk), strings.HasSuffix(reason, protocol.PhraseTakesOver); {
	case disk && takeover:
		return DiskTakeover
	case disk:
		return MasterDisk
	case takeover:
		return ScriptTakeover
	case strings.HasPrefix(reason, protocol.PhraseWritesWait):
		return WritesWait
	case strings.HasPrefix(reason, protocol.PhraseReplicaDisks):
		return ReplicaDisks
	case strings.HasSuffix(reason, protocol.PhraseShutdown):
		return MasterShutdown
	case strings.Contains(reason, protocol.PhraseForce):
		return NeedsOperator
	}
	return ""
}
