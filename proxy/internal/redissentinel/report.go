package redissentinel

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// Stage is how far a sentinel has come with a failover.
type Stage uint8

// The stages of a failover. It counts as over once the sentinel has raised the config epoch, although
// the sentinel still has to reconfigure the other replicas.
const (
	Idle      Stage = iota
	Electing        // the sentinel asks its peers for their votes
	Selecting       // the sentinel was elected, and chooses a replica
	Promoting       // the sentinel has told Report.Candidate to become the master
)

// Report is one sentinel's view of a group. It is sent to the new process in a reload, so its field
// names must not change.
type Report struct {
	ConfigEpoch uint64
	Master      topology.Node // the run ID is empty until the sentinel has read the master's INFO
	Replicas    []topology.Node
	Stage       Stage
	Candidate   string   // address of the replica that is being promoted
	Peers       []string // addresses of the other sentinels, as the proxy dials them
	HearsPeer   bool     `json:",omitempty"` // one of them answers this sentinel

	// Coordinated is set while the sentinel leads a SENTINEL FAILOVER COORDINATED. When it sees the promotion,
	// it raises the config epoch and disconnects all clients of the old master and of the new one.
	Coordinated bool `json:",omitempty"`
}

// Queries lists the SENTINEL subcommands whose replies make a Report. Each takes the group's name. The
// config epoch is read before the master's address, so an old address never gets a new epoch.
var Queries = [...]string{"MASTER", "GET-MASTER-ADDR-BY-NAME", "REPLICAS", "SENTINELS"}

// ParseReport reads the replies to Queries.
func ParseReport(replies [len(Queries)]resp.Value) (*Report, error) {
	master, addr := instance(replies[0].Pairs()), replies[1].Strings()
	epoch, err := strconv.ParseUint(master["config-epoch"].Text, 10, 64)
	if err != nil || len(addr) != 2 {
		return nil, errors.New("its replies to SENTINEL lack the master's address or config-epoch")
	}
	r := &Report{ConfigEpoch: epoch, Master: master.node(), Stage: master.stage(), Coordinated: master.hasFlag("coordinated_failover")}
	// From the promotion to the end of the failover, the leader's SENTINEL MASTER shows the new epoch
	// with the old master.
	if promoted := net.JoinHostPort(addr[0], addr[1]); promoted != r.Master.Addr {
		r.Replicas = []topology.Node{{Addr: r.Master.Addr}}
		r.Master, r.Stage = topology.Node{Addr: promoted, Up: true}, Idle
	}
	for _, v := range replies[2].Elems {
		r.addReplica(v.Pairs())
	}
	if r.Stage == Promoting && r.Candidate == "" { // the candidate is down, or hidden by replica-announced
		r.Stage = Selecting
	}
	for _, v := range replies[3].Elems {
		peer := instance(v.Pairs())
		r.Peers = append(r.Peers, peer.node().Addr)
		r.HearsPeer = r.HearsPeer || !peer.hasFlag("s_down") && !peer.hasFlag("disconnected")
	}
	return r, nil
}

func (r *Report) addReplica(replica instance) {
	n := replica.node()
	if n.Addr != r.Master.Addr {
		r.Replicas = append(r.Replicas, n)
	}
	if r.Stage == Promoting && replica.hasFlag("promoted") && n.Up {
		r.Candidate = n.Addr
	}
}

func (r *Report) nodes() []topology.Node { return append([]topology.Node{r.Master}, r.Replicas...) }

func (r *Report) lists(addr string) bool {
	return slices.ContainsFunc(r.nodes(), func(n topology.Node) bool { return n.Addr == addr })
}

// sameGroup reports whether two reports have a node in common. Redis Sentinel has no group IDs, and
// many unrelated groups are named mymaster.
func (r *Report) sameGroup(other *Report) bool {
	return slices.ContainsFunc(other.nodes(), func(n topology.Node) bool { return r.lists(n.Addr) })
}

// instance holds the fields with which a sentinel describes a master, a replica or a peer.
type instance map[string]resp.Value

func (i instance) hasFlag(flag string) bool {
	return slices.Contains(strings.Split(i["flags"].Text, ","), flag)
}

func (i instance) node() topology.Node {
	return topology.Node{Addr: net.JoinHostPort(i["ip"].Text, i["port"].Text), RunID: i["runid"].Text, Up: !i.hasFlag("s_down")}
}

func (i instance) stage() Stage {
	switch state := i["failover-state"].Text; {
	case !i.hasFlag("failover_in_progress"):
		return Idle
	case state == "wait_start":
		return Electing
	case state == "wait_promotion":
		return Promoting
	}
	return Selecting
}
