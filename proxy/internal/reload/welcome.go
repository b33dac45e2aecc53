package reload

import (
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/aggregate"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/scripts"
	"holdfast/proxy/internal/statuspage"
)

// Version is the version of the messages that the old and the new process exchange during a
// reload. A field may be added without changing the version if a process that ignores the field still
// behaves correctly.
const Version = 2

// AdminAddr is the name under which the admin listener is passed to the new process during a reload.
const AdminAddr = "admin://"

// Welcome is the first message, sent by the old process with the listeners' file descriptors attached.
type Welcome struct {
	Version   int
	Listeners []string                // the address of each attached listener, or AdminAddr for the admin listener
	NextID    int64                   // the next process assigns client IDs above this
	Group     discovery.State         // the known topology and sentinels; zero if the sender is an earlier release
	Cluster   *discovery.ClusterState // the known layout; nil unless the sender serves a cluster
	Hosts     map[string][]string     // the last good addresses of host names; earlier releases do not send them
	Master    string                  // the master address in the old process's configuration; empty if none is set
	Reach     *Reach                  // the sender's connectivity to the master and sentinels; earlier releases do not send it
	PausedMS  uint64                  // remaining duration of a CLIENT PAUSE, in milliseconds
	Monitored bool                    `json:",omitempty"` // a client of some proxy runs MONITOR, so reads go to the master

	Settings protocol.EndpointSettings // settings changed by CONFIG SET; earlier releases do not send them
	Counters aggregate.Counts          // the proxy's counters for INFO
	Scripts  scripts.Snapshot          // earlier releases do not send them
	History  statuspage.Past           // the charts of the status page; earlier releases do not send them

	ProxySession  protocol.ProxySession `json:",omitzero"` // zero from 0.4.0
	SecondSession protocol.ProxySession `json:",omitzero"` // of a proxy that has two; zero from 0.5.0
}

// Reach describes a proxy process's connectivity to the nodes and sentinels. During a reload, the new
// process takes no client until its connectivity is as good as the old process's.
type Reach struct {
	Master   bool // the proxy can reach the master
	LoggedIn bool // the master requires no password, or the proxy has one
	Sentinel bool // the proxy is connected to at least one sentinel
}

// Ready is the next process's reply to Welcome, sent once it can serve.
type Ready struct {
	Version    int  // the Version that both processes support; 0 if there is none
	TakesBatch bool `json:"Convoys"` // the new process can adopt interdependent clients as a batch (see BatchItem); earlier releases cannot

	Master string `json:",omitempty"` // the address at which the new process dials its master; empty for a cluster, and from earlier releases
}

// Taken is the message with which the new process accepts or rejects a client that the old process has
// offered.
type Taken struct {
	ID      int64
	Refused string // reason for the rejection; empty if accepted
}
