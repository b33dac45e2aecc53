// Package api serves the sentinel's client port: the Redis Sentinel commands, Pub/Sub for events, and
// the HOLDFAST commands that proxies, nodes and other sentinels send (docs/internals/protocol.md).
//
// Each connection has a goroutine, which runs handlers from the table in commands.go. Handlers have no
// access to the sentinel's loop. They read the committed state and a Snapshot, and call the operations
// of Local and Leader. A follower forwards changes to the leader as HOLDFAST LEAD (forward.go).
//
// Reads are served locally, so a follower's replies can lag behind the leader's.
package api

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/client"
	"holdfast/backend/groupca"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/discovery"
	"holdfast/election/internal/events"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/fsm"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/history"
	"holdfast/election/internal/localconf"
	"holdfast/election/internal/roster"
	"holdfast/election/internal/scripts"
	"holdfast/election/topology"
)

// Options holds what a Server shares with the rest of the sentinel. All of it is safe for concurrent use.
type Options struct {
	ID      string // raft member ID
	RunID   string // returned by SENTINEL MYID
	Started time.Time
	Stopped <-chan struct{} // closed when the sentinel shuts down
	Log     *slog.Logger

	Settings *conf.Settings[conf.SentinelConfig]
	File     *localconf.File
	TLS      *tls.Config        // for tls-port
	GroupTLS *tls.Config        // for port; nil without tls-group-ca
	CA       func() *groupca.CA // the CA in use, if there is GroupTLS
	Users    *acl.Users
	Replaced *atomic.Value // of userconf.Replaced: the group's passwords that ACL SETUSER has tried to end

	Machine *fsm.Machine
	Events  *events.Bus
	Scripts *scripts.Runner
	History *history.Log

	Discovery *discovery.Agent // nil if the sentinel has a member list
}

// Sentinel gives a Server access to the running sentinel. These fields are not in Options, because the
// Server opens its port before raft and the sentinel's main loop have started.
type Sentinel struct {
	Local     Local
	Leader    Leader
	Raft      Raft
	AdminAddr string // address of the HTTP endpoint, for INFO
}

// Local has the operations that every sentinel performs itself.
type Local interface {
	// Snapshot returns this sentinel's observations, including those of the named groups.
	Snapshot(groups ...string) *Snapshot
	// Verdict returns this sentinel's current opinion on whether the named group's master is down, and probes it again.
	Verdict(name string) health.Verdict
	// WhyLeaderless explains why there has been no leader for some time, or returns "". It does not block.
	WhyLeaderless() string
	// Float records the heartbeat of a proxy with floating-address, and answers it.
	Float(name string, r topology.FloatingReport) (topology.FloatingReply, error)
	// Pinged records a PING whose argument may be the raft ID of the sentinel that has sent it.
	Pinged(by string)
	// PeerStopped records that the sentinel with this raft ID has stopped on purpose.
	PeerStopped(id string)
	// ReadyToLead returns nil if this sentinel hears a majority and could be elected in the leader's place.
	ReadyToLead() error
	// TellLeader sends HOLDFAST LEAD with args on the connection for reports, unless that is busy. It waits for no reply.
	TellLeader(args []string)
	// DialPeer opens an authenticated connection to another sentinel of the same raft cluster.
	DialPeer(ctx context.Context, addr string) (*client.Conn, error)
	// SimulateFailure replaces the flags of SENTINEL SIMULATE-FAILURE.
	SimulateFailure(flags uint32)
	// Shutdown asks the sentinel to stop, without waiting for it.
	Shutdown()
}

// Leader has the operations that only the raft leader performs. On a follower they return
// consensus.ErrNotLeader. The parameter name is always a group name.
type Leader interface {
	// Commit proposes a command and waits until it is applied.
	Commit(name string, c group.Command) error
	// AddGroup starts monitoring a group on all sentinels.
	AddGroup(m conf.Monitor) error
	// RemoveGroup stops monitoring a group on all sentinels.
	RemoveGroup(name string) error
	// Failover starts a manual failover, without waiting for it to finish.
	Failover(name string, force bool) error
	// SwitchTo starts a switchover to a named node, without waiting for it to finish.
	SwitchTo(name string, to failover.Target) error
	// SetFeatureLevel changes a group's feature level, if its members and its data allow that.
	SetFeatureLevel(name string, level protocol.FeatureLevel) error
	// Reset forgets the nodes and proxies that are down in the matching groups, and returns how many groups match.
	// Unless only is empty, it forgets nothing but the node at that address.
	Reset(matches func(name string) bool, only string) (groups int, err error)
	// Introduce handles a data node's request to join a group: it adds the node, or records the node's
	// new address.
	Introduce(name string, i *protocol.Introduction) error

	// Transfer passes the lead to the sentinel with the given raft ID.
	Transfer(id string) error
	// AddMember adds a sentinel and waits until it has a vote.
	AddMember(m consensus.Member) error
	// RemoveMember removes a sentinel from the raft cluster.
	RemoveMember(id string) error
	// IsMember reports whether member (id=host:port) is in the raft cluster. name is a monitored
	// group. proof is a hash of member and that group's ID, which shows that the caller knows the ID.
	IsMember(member, name, proof string) (bool, error)

	// Report records a follower's report and returns the status of all members, and the proxies by group.
	Report(r Report) ([]Member, map[string]roster.List, error)
	// ReportOutage records that a proxy cannot use the master. sentinel is the ID of the sentinel that
	// forwarded the report, and proxies is the number of votes of the proxies that it hears.
	ReportOutage(name string, o protocol.Outage, sentinel string, proxies int) error
}

// Raft is the read-only subset of consensus.Node that handlers use.
type Raft interface {
	Leader() string
	Members() []consensus.Member
	Joining() []consensus.Member
	Identity() consensus.Identity
	Claims() []protocol.Claim
}

// ErrNoSuchMaster is Redis Sentinel's error for an unknown group name.
var ErrNoSuchMaster = errors.New("ERR No such master with that name")
