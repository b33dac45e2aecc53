package statuspage

import (
	"cmp"
	"encoding/json"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/election/verdict"
)

// Snapshot is the current state that the page displays. The scripts in assets depend on the JSON names.
type Snapshot struct {
	At        int64             `json:"at"` // time of the snapshot, in Unix milliseconds
	BackEnd   string            `json:"backend"`
	Group     string            `json:"group"`
	Epoch     uint64            `json:"epoch"`
	Trouble   string            `json:"trouble"` // why requests cannot be served, and what to do; empty if they can
	Waits     string            `json:"waits"`   // what the sentinels are waiting for, with advice for the operator
	WriteAcks int               `json:"writeAcks"`
	Degraded  bool              `json:"degraded"`
	Clients   int64             `json:"clients"`
	Held      int64             `json:"held"`
	Requests  uint64            `json:"requests"` // total requests since the proxy started
	Version   string            `json:"version"`
	Uptime    string            `json:"uptime"`
	Nodes     []Node            `json:"nodes"`
	Shards    []Shard           `json:"shards,omitempty"` // only for a cluster, which leaves Nodes empty
	Sentinels []Sentinel        `json:"sentinels,omitempty"`
	Findings  []Finding         `json:"findings,omitempty"`
	Outlook   Outlook           `json:"outlook"`
	Latency   verdict.Latency   `json:"latency"`             // as in Verdicts, but for every back end
	Verdicts  *verdict.Verdicts `json:"verdicts,omitempty"`  // only for a Holdfast group
	Usage     *Usage            `json:"usage,omitempty"`     // the sum over the masters; nil unless all have reported
	Failovers json.RawMessage   `json:"failovers,omitempty"` // the sentinels' failover history, newest first

	// The verdicts also rest on these. Topology has the announced addresses, as do the replies of the members.
	Topology *topology.Topology `json:"-"`
	Proxy    verdict.Proxy      `json:"-"`

	verdict.Digest // of reported, once the survey is complete
	reported       []verdict.Finding
}

// Shard is one shard of a cluster.
type Shard struct {
	ID      int    `json:"id"`
	Slots   int    `json:"slots"`
	Moving  int    `json:"moving"`  // number of slots that are moving to other shards
	Trouble string `json:"trouble"` // why the shard does not serve; empty if it does
	Nodes   []Node `json:"nodes"`
}

// Node is a master or a replica.
type Node struct {
	Addr      string  `json:"addr"`
	Role      string  `json:"role"` // master or replica
	Up        bool    `json:"up"`   // according to the topology
	LagKnown  bool    `json:"lagKnown"`
	LagMS     int64   `json:"lagMs"`
	LagBytes  int64   `json:"lagBytes"`
	AnswersMS float64 `json:"answersMs"` // round-trip time of the last poll; 0 if unknown
	Announced string  `json:"-"`         // the address in Snapshot.Topology, if address-map makes it differ from Addr

	// The survey sets the remaining fields.
	Silent      bool   `json:"silent,omitempty"`      // the node has not answered the proxy
	Syncing     bool   `json:"syncing,omitempty"`     // the node is in a full resync, or loads its files
	NeverMaster bool   `json:"neverMaster,omitempty"` // the node's replica-priority is 0
	Usage       *Usage `json:"usage,omitempty"`
	Version     string `json:"version,omitempty"` // such as "0.2.0" or "redis 7.0.15"

	ReadShare *float64 `json:"readShare,omitempty"` // from Verdicts.Reads
	Stopped   bool     `json:"stopped,omitempty"`   // from Verdicts.Outage
}

// Usage is the amount of data on one node or several.
type Usage struct {
	Keys      int64 `json:"keys"`
	Memory    int64 `json:"memory"`              // used_memory, in bytes
	MaxMemory int64 `json:"maxMemory,omitempty"` // 0 if there is no limit
}

// Sentinel is a Holdfast sentinel or a Redis Sentinel. The survey sets all fields but Addr.
type Sentinel struct {
	Addr    string `json:"addr"`
	Up      bool   `json:"up"`
	Leader  bool   `json:"leader"`
	Version string `json:"version,omitempty"`

	runID  string
	quorum string // the reply to SENTINEL CKQUORUM
}

// Finding is a problem or a notice that a component reports. It is the form of 0.4.0, which scripts may read.
type Finding struct {
	Problem bool   `json:"problem"`
	From    string `json:"from"`
	Text    string `json:"text"`
}

// Report adds those of a component's conditions that concern the group, unless they are listed already.
func (s *Snapshot) Report(from string, cs protocol.Conditions) {
	for _, c := range cs {
		f := Finding{c.Problem, from, c.Text}
		if (c.Group == "" || c.Group == s.Group) && !slices.Contains(s.Findings, f) {
			s.Findings, s.reported = append(s.Findings, f), append(s.reported, verdict.Finding{From: from, Condition: c})
		}
	}
}

// mayBeHoldfast reports whether the back end is a Holdfast group, or no sentinel has told yet.
func (s *Snapshot) mayBeHoldfast() bool { return s.BackEnd == "holdfast" || s.BackEnd == "unknown" }

// judge adds the verdicts, the shares of the reads, and the problems that no component reports by itself.
func (s *Snapshot) judge(facts verdict.Facts) {
	s.Verdicts = new(verdict.Judge(facts))
	for _, n := range s.allNodes() {
		n.Stopped = slices.Contains(s.Verdicts.Outage.Stopped, cmp.Or(n.Announced, n.Addr))
		if share, known := s.Verdicts.Reads.Shares[cmp.Or(n.Announced, n.Addr)]; known {
			n.ReadShare = &share
		}
	}
	surveyed := s.Findings // two inferred findings may have the same text
	for _, f := range s.Verdicts.Findings {
		if !slices.ContainsFunc(surveyed, func(listed Finding) bool { return listed.Text == f.Text }) {
			s.Report(f.From, protocol.Conditions{f.Condition})
		}
	}
}

// allNodes returns the nodes of the group, or those of all shards.
func (s *Snapshot) allNodes() (all []*Node) {
	for i := range s.Nodes {
		all = append(all, &s.Nodes[i])
	}
	for _, shard := range s.Shards {
		for i := range shard.Nodes {
			all = append(all, &shard.Nodes[i])
		}
	}
	return all
}

func (s *Snapshot) masters() []*Node {
	return slices.DeleteFunc(s.allNodes(), func(n *Node) bool { return n.Role != "master" })
}

// totalUsage returns nil unless every master has reported, because a partial sum would look like lost data.
func totalUsage(masters []*Node) *Usage {
	if len(masters) == 0 {
		return nil
	}
	sum, limited := new(Usage), true
	for _, n := range masters {
		if n.Usage == nil {
			return nil
		}
		sum.Keys += n.Usage.Keys
		sum.Memory += n.Usage.Memory
		sum.MaxMemory += n.Usage.MaxMemory
		limited = limited && n.Usage.MaxMemory > 0
	}
	if !limited {
		sum.MaxMemory = 0
	}
	return sum
}
