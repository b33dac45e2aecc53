package api

import (
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/roster"
)

// Snapshot is a copy of one sentinel's observations. Unlike the committed state, it differs between sentinels.
type Snapshot struct {
	At      time.Time
	Stopped bool // the sentinel is shutting down, and the fields below are empty

	Leads             bool   // this sentinel is the leader and has applied all entries of earlier terms
	Leader            string // raft ID of the leader, or "" if there is none
	Term              uint64
	Behind            []string // on the leader: the raft IDs of the voters that do not confirm its whole log
	LeaderlessSeconds int      // seconds since raft lost its leader; -1 while there is a leader

	Tilt              bool // failure detection is suspended after a clock jump or a long pause
	TiltSince         time.Time
	SimulatedFailures uint32 // flags of SENTINEL SIMULATE-FAILURE

	Members    []Member            // the raft members, with the voting members first
	Peers      map[string]Peer     // the other sentinels, by raft ID
	Groups     map[string]Group    // the requested groups, by name
	Conditions protocol.Conditions // problems of this sentinel and of the requested groups
}

// Member is the status of a raft member.
type Member struct {
	consensus.Member
	Voter       bool      // the member has a vote; false while it is still joining
	Heard       bool      // this sentinel has had raft contact with the member recently
	LastContact time.Time // time of the last raft contact with the member; zero if there was none
}

// Peer is the status of the connection to another sentinel's client port.
type Peer struct {
	Down    bool
	Slow    bool          // its replies take longer than raft allows for
	NoRaft  bool          // its raft port does not answer
	Refuses bool          // the peer rejects this sentinel's login
	Pending bool          // a PING or a report is awaiting its reply
	Silence time.Duration // time since the last reply
}

// Group is the locally observed status of a monitored group.
type Group struct {
	Nodes    map[string]Node // by address
	WaitsFor string          // why the group has had no master for some time, or ""
	Refused  []string        // one message for each node whose request to join was refused
	Stopped  []string        // the addresses and raft IDs of the nodes and sentinels that have stopped cleanly
	Heard    []string        // likewise, of this sentinel and of those that have answered it since its start

	AddressHeld bool // the committed holder of the floating address reports that it has it

	Proxies roster.List
}

// Node is the locally observed status of a master or a replica.
type Node struct {
	Health    health.Node
	Connected bool
	Down      bool // subjectively down (SDOWN)
	DownSince time.Time
	RepliedAt time.Time // time of the last reply of any kind

	InfoText string            // the last INFO reply
	Info     map[string]string // the fields of InfoText; read-only
	InfoAt   time.Time
}

// node returns the status of a node, or the zero Node if it is not being probed yet.
func (s *Snapshot) node(g *group.Group, addr string) Node { return s.Groups[g.Name].Nodes[addr] }

func (s *Snapshot) voters() (n int) {
	for _, m := range s.Members {
		n += bit(m.Voter)
	}
	return n
}

// usableVoters returns the number of voters that can take part in a failover. Raft contact is not
// enough, because sentinels report a failed master to each other's client ports.
func (s *Snapshot) usableVoters() (n int) {
	for _, m := range s.Members {
		n += bit(m.Voter && m.Heard && !s.Peers[m.ID].Refuses)
	}
	return n
}

// HeardVoters returns the number of voters with recent raft contact, including this sentinel.
func (s *Snapshot) HeardVoters() (n int) {
	for _, m := range s.Members {
		n += bit(m.Voter && m.Heard)
	}
	return n
}
