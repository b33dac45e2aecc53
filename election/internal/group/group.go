package group

import (
	"maps"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// Phase is a group's position in the failover state machine.
type Phase string

// The phases, in lifecycle order.
const (
	Born      Phase = "born"      // never had a master
	Sealing   Phase = "sealing"   // a failover has begun, but the new master is not chosen yet
	Promoting Phase = "promoting" // the new master is chosen, and waits for replicas to acknowledge the start of its replication stream
	Stable    Phase = "stable"    // normal operation: Group.Master serves clients
	Switching Phase = "switching" // planned switchover: Candidate catches up while proxies hold new writes
)

// Cause is the reason why a failover attempt was started. Each attempt gets a new, higher number,
// called its epoch.
type Cause string

// The reasons for starting a failover attempt.
const (
	ForBirth   Cause = "birth"   // the group needs its first master
	ForODown   Cause = "odown"   // a quorum reports that the master is down
	ForSwitch  Cause = "switch"  // the candidate of a planned switchover has caught up
	ForAbort   Cause = "abort"   // a planned switchover failed
	ForRetry   Cause = "retry"   // a promotion failed, or the master lost its role
	ForAsked   Cause = "asked"   // SENTINEL FAILOVER while the master is down, or the master is stalled
	ForForce   Cause = "force"   // SENTINEL FAILOVER FORCE: the operator accepts the loss of writes
	ForPromise Cause = "promise" // a node knows of a later failover attempt (a higher epoch) than the sentinels' raft log does
)

// Settings holds a group's replicated settings. Create initializes them, and Set changes them.
type Settings struct {
	Quorum          int           `json:"quorum"`
	DownAfter       time.Duration `json:"down_after"`
	FailoverTimeout time.Duration `json:"failover_timeout"`
	FastDown        bool          `json:"fast_down"` // if true, a master counts as down as soon as it refuses connections and a replica has lost its connection to it
	ParallelSyncs   int           `json:"parallel_syncs"`
	WriteAcks       int           `json:"write_acks"`
	Strict          bool          `json:"strict"`    // with too few replicas, block writes instead of requiring fewer acknowledgements
	Lease           time.Duration `json:"lease"`     // how long a lease lasts, for a master whose writes need no replica acknowledgements; 0: forever
	Available       bool          `json:"available"` // promotion = available: after failover-timeout, promote even if writes may be lost

	// Credentials for the nodes. If nil, each sentinel uses those in its configuration file.
	AuthUser *string `json:"auth_user,omitempty"`
	AuthPass *string `json:"auth_pass,omitempty"`
}

// Node is what the sentinels' raft log records about the data node at one address. RunID changes with
// each restart. Incarnation identifies the node's copy of the data, and changes whenever the node may
// have lost data. If the node appears at another address, a Move entry updates the record.
type Node struct {
	Addr        string `json:"addr"`
	ID          string `json:"id,omitempty"` // persistent node ID; empty if the node has not reported one
	RunID       string `json:"run_id,omitempty"`
	Incarnation string `json:"incarnation,omitempty"`
	Control     string `json:"control,omitempty"` // host:port at which the node accepts the sentinels' commands
	Priority    int    `json:"priority"`
	Native      bool   `json:"native"` // the node is known to support the HOLDFAST commands
	Up          bool   `json:"up"`     // the node is the master, or replicates from it and is not SDOWN

	KnownLevel protocol.FeatureLevel `json:"known_level,omitempty"` // the highest feature level that the node's release knows
	Location   Location              `json:"location,omitzero"`

	// The zone is not part of the topology, whose version must rise alike on the sentinels of all releases.
	Zone          string `json:"zone,omitempty"`
	PredatesZones bool   `json:"predates_zones,omitempty"` // the node's release knows no zones
}

// Master identifies a process that was chosen as master. Epoch is the number of the failover attempt
// that chose it.
type Master struct {
	Addr  string `json:"addr"`
	RunID string `json:"run_id,omitempty"`
	Epoch uint64 `json:"epoch"`
}

// Holders says which replicas must acknowledge a write: at least N of Members must have it before the master replies to
// the client. Other comments write this as (H, N). Each replica is identified by its incarnation. Every change of N or
// Members gets a new Version.
type Holders struct {
	Version uint64   `json:"version"`
	N       int      `json:"n"`
	Members []string `json:"members"` // the replicas' incarnations; sorted
}

// Same reports whether h has the given count and members, regardless of its version.
func (h Holders) Same(n int, members []string) bool {
	return h.N == n && slices.Equal(h.Members, members)
}

// Has reports whether the replica with this incarnation is among h.Members.
func (h Holders) Has(incarnation string) bool {
	return incarnation != "" && slices.Contains(h.Members, incarnation)
}

// Start records one promotion: which process became master, in which epoch, and at which replication offset.
type Start struct {
	Epoch  uint64 `json:"epoch"`
	RunID  string `json:"run_id"`
	Addr   string `json:"addr"`
	ReplID string `json:"replid"`
	Offset int64  `json:"offset"`
}

// Verdict is one sentinel's opinion on whether the master process with this RunID is down.
type Verdict struct {
	RunID string    `json:"run_id"`
	Down  bool      `json:"down"`
	At    time.Time `json:"at"` // time of the raft entry that recorded this opinion
}

// Attempt describes the failover attempt in progress: its cause and its options.
type Attempt struct {
	Cause  Cause  `json:"cause"`
	Prefer string `json:"prefer,omitempty"` // address of the node to promote if several are equally good
	ODown  bool   `json:"odown"`            // +odown was published, so -odown must follow
	Fewer  int    `json:"fewer,omitempty"`  // how much to lower write-acks, because the previous attempt had too few replicas
	Named  bool   `json:"named,omitempty"`  // see Switch.Named
}

// Group is the state of one master and its replicas, as committed to the sentinels' raft log.
type Group struct {
	Name string `json:"name"`
	ID   string `json:"id"` // random ID that the nodes store to recognize their group
	// Founding is a random ID of the sentinel cluster (the raft log) that created this record. A node
	// obeys only one sentinel cluster at a time. A newly bootstrapped cluster therefore cannot take
	// the nodes from a running one, even if it uses the same group ID. Founding is empty for groups
	// created by earlier releases.
	Founding string   `json:"founding,omitempty"`
	AskedAt  string   `json:"asked_at,omitempty"` // the address given to SENTINEL MONITOR; "" if the group comes from a file
	Settings Settings `json:"settings"`

	FeatureLevel protocol.FeatureLevel `json:"feature_level,omitempty"` // which kinds of data, records and messages the group may use

	Phase   Phase     `json:"phase"`
	Since   time.Time `json:"since"` // time of the raft entry that set the current Phase
	Epoch   uint64    `json:"epoch"` // number of the latest failover attempt, which may not have chosen a master yet
	Attempt Attempt   `json:"attempt"`
	Stall   *Stall    `json:"stall,omitempty"` // why a master that still answers probes is being replaced, or nil; never changed in place
	Backoff Backoff   `json:"backoff,omitzero"`

	// Unserved is how long the master had not served when the latest failover began. It is only reported.
	Unserved time.Duration `json:"unserved,omitempty"`

	Master    Master   `json:"master"`    // the last chosen master; initially the configured one
	Opened    Master   `json:"opened"`    // the last master that began to serve
	Old       []string `json:"old"`       // run IDs of the last serving master and of every master chosen since
	Candidate Master   `json:"candidate"` // target of a planned switchover

	// LosslessFrom is the oldest epoch of which no failover can have lost an acknowledged write. It follows from the
	// Seal and Choose entries, and is 0 after a snapshot of an earlier release until the next one.
	LosslessFrom uint64 `json:"lossless_from,omitempty"`

	// Planned says that Opened has taken over from a working master, in a switchover. It also follows from the commands.
	Planned bool `json:"planned,omitempty"`

	Holders     Holders  `json:"holders"`         // which replicas, and how many of them, must acknowledge each write
	Next        *Holders `json:"next,omitempty"`  // the value that will replace Holders; nil unless a change is in progress
	LastVersion uint64   `json:"holders_version"` // highest Holders.Version ever assigned, so that none is used twice
	Degraded    bool     `json:"degraded"`        // writes need fewer acknowledgements than write-acks, and +write-acks-degraded was published

	// LastHolders is the last value of Holders with an N above 0. If others were proposed while N was 0, it has only
	// their Version: they may have confirmed writes, and may lack earlier ones. It follows from the entries, and is
	// empty after a snapshot of 0.2.0 until the next change.
	LastHolders Holders `json:"last_holders,omitzero"`

	ZoneDegraded bool `json:"zone_degraded,omitempty"` // the master's zone alone can acknowledge a write, and +zone-degraded was published

	LongestLease time.Duration `json:"longest_lease"` // longest time for which the sentinels may have allowed the current master to serve without hearing from them again

	Floating topology.Floating   `json:"floating,omitzero"`
	Site     protocol.SiteRecord `json:"site,omitzero"`

	Proxies map[string]Proxy `json:"proxies,omitempty"` // by ID; never changed in place

	Starts   []Start            `json:"starts"`
	Nodes    map[string]Node    `json:"nodes"`    // every node ever seen, by address
	Verdicts map[string]Verdict `json:"verdicts"` // each sentinel's opinion on whether Master is down, by sentinel ID

	Retired map[string]string `json:"retired,omitempty"` // node IDs of removed machines, by address; once forgotten, such a node is not added again

	Tokens        map[string]Token `json:"tokens,omitempty"`         // by name; never changed in place
	TokensVersion uint64           `json:"tokens_version,omitempty"` // rises with each change of TokenIDs
	RevokedTokens []string         `json:"revoked_tokens,omitempty"` // the latest IDs, only to tell their proxies why they are refused

	Reason  string `json:"reason,omitempty"` // what the group is waiting for, as text for operators
	Version uint64 `json:"version"`          // version of the topology sent to proxies; incremented when the topology changes
}

// Serving reports whether the group has a master that serves.
func (g *Group) Serving() bool { return g.Phase == Stable || g.Phase == Switching }

// Leased reports whether the master needs a lease to serve. That is the case while the number of replica
// acknowledgements required per write is 0, or is being changed to 0.
func (g *Group) Leased() bool {
	return g.Serving() && (g.Holders.N == 0 || g.Next != nil && g.Next.N == 0)
}

// Others returns the addresses of all nodes except the last chosen master, sorted.
func (g *Group) Others() []string {
	addrs := g.Addrs()
	return slices.DeleteFunc(addrs, func(a string) bool { return a == g.Master.Addr })
}

// Addrs returns the addresses of all known nodes, sorted.
func (g *Group) Addrs() []string { return slices.Sorted(maps.Keys(g.Nodes)) }

// Votes counts the sentinels that consider the master's current process down. It counts only sentinels
// for which the fresh function returns true.
func (g *Group) Votes(fresh func(sentinel string) bool) int {
	n := 0
	for id, v := range g.Verdicts {
		if v.Down && v.RunID == g.Master.RunID && fresh(id) {
			n++
		}
	}
	return n
}

func (g *Group) clone() *Group {
	c := *g
	c.Old = slices.Clone(g.Old)
	c.Holders.Members = slices.Clone(g.Holders.Members)
	if g.Next != nil {
		next := *g.Next
		next.Members = slices.Clone(next.Members)
		c.Next = &next
	}
	c.Starts = slices.Clone(g.Starts)
	c.Nodes = maps.Clone(g.Nodes)
	c.Verdicts = maps.Clone(g.Verdicts)
	return &c
}

// ClientMaster returns the master address to give to clients. Until a new master is serving, this is
// the old master's address. Redis also announces the new master only at the end of a failover.
func (g *Group) ClientMaster() string {
	if g.Opened.Addr != "" {
		return g.Opened.Addr
	}
	return g.Master.Addr
}
