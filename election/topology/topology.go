// Package topology describes a group for proxies: its master, epoch and replicas.
//
// A Topology is immutable. The sentinels create a new version for every committed change. Receivers keep
// only the newest, so late or duplicate deliveries are harmless.
//
// The newest known topology may be outdated, because a proxy learns of a failover only when it can reach a
// sentinel. The node protocol, not this package, stops a replaced master from acknowledging writes.
package topology

import (
	"encoding/json"
	"fmt"
)

// Phase tells what the group is doing.
type Phase string

// The phases of a group.
const (
	Stable    Phase = "stable"    // the master serves
	Switching Phase = "switching" // a planned switchover: new writes must wait
	Failover  Phase = "failover"  // no master serves
)

// Node describes a master or a replica in a Topology.
type Node struct {
	Addr  string `json:"addr"` // host:port, as announced
	RunID string `json:"run_id,omitempty"`
	Up    bool   `json:"up"` // the node is a serving master, or a connected replica that is not SDOWN
}

// Topology is one committed view of a group. It is never changed once made.
type Topology struct {
	Group     string `json:"group"`
	Epoch     uint64 `json:"epoch"`
	Version   uint64 `json:"version"` // rises with every change, also within an epoch
	Phase     Phase  `json:"phase"`
	Reason    string `json:"reason,omitempty"` // why no master serves, for operators
	Master    Node   `json:"master"`
	Replicas  []Node `json:"replicas"`
	WriteAcks int    `json:"write_acks"`         // replica acknowledgements currently required per write
	Degraded  bool   `json:"degraded,omitempty"` // WriteAcks is below the configured value because replicas are missing

	// ReasonCode classifies Reason. Read it with Code, because sentinels of 0.4.0 leave it empty.
	ReasonCode ReasonCode `json:"reason_code,omitempty"`

	// GroupID is the group's random ID, which distinguishes it from other groups of the same name. It
	// is empty until the group has its first master. Sentinels of earlier releases leave it empty.
	GroupID string `json:"group_id,omitempty"`

	// LosslessFrom is the oldest epoch of which no failover can have lost an acknowledged write. It is 0 if that is
	// unknown, as with sentinels of earlier releases.
	LosslessFrom uint64 `json:"lossless_from,omitempty"`

	// Planned says that Master has taken over from a working master, in a switchover. A busy proxy or sentinel may
	// skip the short phase Switching. Sentinels of 0.4.0 leave it false.
	Planned bool `json:"planned,omitempty"`

	// Floating names the holder of the floating address.
	Floating Floating `json:"floating,omitzero"`

	// RedisTerm is 0 unless a proxy has derived the topology from Redis Sentinel, in which case Epoch is 0.
	// That proxy raises RedisTerm whenever the master is replaced or restarts.
	RedisTerm uint32 `json:"redis_term,omitempty"`

	// Leaderless explains to operators why failover is unavailable. The sending sentinel adds it from its own
	// view; it is not committed and does not affect Version.
	Leaderless string `json:"leaderless,omitempty"`

	// Missed says that another proxy gets no answer from the master, so the receiver should test it too. The sender adds
	// it, and it does not affect Version.
	Missed bool `json:"missed,omitempty"`

	// OtherProxies says that the sender knows a proxy of the group besides the receiver. It does not affect Version.
	// Sentinels of 0.5.0 leave it false.
	OtherProxies bool `json:"other_proxies,omitempty"`

	// Sentinels lists the sentinels' addresses. The sender adds it, and it does not affect Version.
	Sentinels []string `json:"sentinels,omitempty"`

	// Redirects lists the nodes that have a new IP address, each in the form of protocol.Redirect.String. The
	// sender adds it, and it does not affect Version.
	Redirects []string `json:"redirects,omitempty"`
}

// Newer reports whether t is more recent than old: it has a higher epoch, or the same epoch and a
// higher version. Any topology is newer than nil.
func (t *Topology) Newer(old *Topology) bool {
	switch {
	case t == nil:
		return false
	case old == nil:
		return true
	case t.Epoch != old.Epoch:
		return t.Epoch > old.Epoch
	}
	return t.Version > old.Version
}

// Serves reports whether the master takes requests.
func (t *Topology) Serves() bool { return t.Phase == Stable && t.Master.Addr != "" }

// Marshal returns the wire form, JSON in one bulk string.
func (t *Topology) Marshal() []byte {
	b, err := json.Marshal(t)
	if err != nil { // no field of a Topology can fail to marshal
		panic(err)
	}
	return b
}

// Unmarshal reads the wire form.
func Unmarshal(b []byte) (*Topology, error) {
	t := new(Topology)
	if err := json.Unmarshal(b, t); err != nil {
		return nil, fmt.Errorf("topology: cannot read %d bytes from a sentinel as the JSON description of a group: %w", len(b), err)
	}
	return t, nil
}
