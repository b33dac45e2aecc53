package supervise

import (
	"strconv"
	"strings"

	"holdfast/conf"
)

// Defaults of both commands.
const (
	DefaultDir   = "data"
	DefaultGroup = "mymaster"
)

// MachineFile is the name of the file that marks a directory of `holdfast serve`.
const MachineFile = conf.MachineFile

// Group describes a group when its components first start.
type Group struct {
	Nodes     []string // addresses; the first is the first master
	Sentinels []string // the addresses that a proxy asks
	Voters    int      // the number of sentinels that elect a master
	Members   []string // id=address of each raft member, or none for a sentinel that joins running ones

	// Fixed is set if no node will be added, so that write-acks need not exceed the number of replicas.
	// Otherwise a single node gets write-acks 1 too, which protects its writes as soon as it has a replica.
	Fixed bool
}

// Settings returns the directives that join the components into g. An empty Text means that the directive
// must not be set.
func (g Group) Settings() Settings {
	single := "no"
	if len(g.Members) == 1 {
		single = "yes"
	}
	acks := WriteAcks(min(len(g.Nodes), g.Voters))
	if g.Fixed {
		acks = min(acks, len(g.Nodes)-1)
	}
	return Settings{
		{conf.Sentinel, "raft.members", strings.Join(g.Members, " ")},
		{conf.Sentinel, "raft.single", single},
		{conf.Sentinel, "monitor.master", g.Nodes[0]},
		{conf.Sentinel, "monitor.replicas", strings.Join(g.Nodes[1:], " ")},
		{conf.Sentinel, "monitor.quorum", strconv.Itoa(Majority(g.Voters))},
		{conf.Sentinel, "monitor.write-acks", strconv.Itoa(acks)},
		{conf.Proxy, "sentinels", strings.Join(g.Sentinels, " ")},
	}
}

// Majority returns the smallest majority of n.
func Majority(n int) int { return n/2 + 1 }

// WriteAcks returns the write-acks with which n machines survive the loss of any minority. With fewer,
// the lost machines may have the only copies of a write, and the failover waits for them.
func WriteAcks(n int) int { return max(1, n-Majority(n)) }
