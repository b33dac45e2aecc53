package backends

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/cmd/internal/testonly/sessions"
)

// The columns of the table "Back ends".
const (
	groupColumn    = "Holdfast group"
	fixedColumn    = "fixed master"
	sentinelColumn = "Redis Sentinel"
	clusterColumn  = "Redis or Valkey Cluster"
)

// setup describes a back end that a test can start.
type setup struct {
	name    string
	column  string
	kind    sessions.Kind
	program string // the Redis or Valkey server; empty for a group
	tls     bool   // between the components of a group
	spread  bool   // the group has three proxies, and relays that can delay its replicas and one proxy
	start   func(*endpoint) backEnd
}

// setups returns a group, and the other back ends with redis-server and with each server in HOLDFAST_NEWER.
func setups(t *testing.T) []setup {
	programs := []string{redistest.Path(t)}
	if os.Getenv("HOLDFAST_NEWER") != "" {
		programs = append(programs, redistest.Newer(t)...)
	}
	all := []setup{{name: "group", column: groupColumn, kind: sessions.Group, start: startGroup}}
	for i, program := range programs {
		suffix := ""
		if i > 0 {
			suffix = fmt.Sprint("-", filepath.Base(program), "-", i)
		}
		all = append(all,
			setup{name: "fixed" + suffix, column: fixedColumn, kind: sessions.Plain, program: program, start: startFixed},
			setup{name: "sentinel" + suffix, column: sentinelColumn, kind: sessions.Plain, program: program, start: startWatched},
			setup{name: "cluster" + suffix, column: clusterColumn, kind: sessions.Cluster, program: program, start: startCluster})
	}
	return all
}

// backEnd is what a proxy serves. Nothing fails over unless an event asks for it, so that a busy machine cannot add
// failovers. In a cluster, "the master" is that of the shard which the events disturb.
type backEnd interface {
	// directives returns the lines that point a proxy at the back end.
	directives() []string
	// shard returns the master and one of its replicas.
	shard() (master, replica node)
	// masters returns the addresses of all masters.
	masters() []string
	// nodes returns the addresses of all masters and replicas.
	nodes() []string
	// secure returns when the writes acknowledged so far would survive a crash of the master.
	secure()
	// replace ends the failure of a master that is dead or frozen. It calls revive when another node has taken over.
	replace(old node, revive func())
	// settle waits until all nodes are in their roles.
	settle()
	// events returns the events of this back end, in the order in which TestFeatures causes them.
	events() []event
}

// node is a server process of any back end.
type node struct {
	addr               string
	kill, freeze, thaw func()
	restart            func() // kills the process first if it runs
}

// plainSettings returns sessions.Setup as directives, so that a plain server has its users and settings again after
// a restart.
func plainSettings() (directives [][]string) {
	for _, command := range sessions.Setup {
		switch command[0] {
		case "ACL":
			directives = append(directives, append([]string{"user"}, command[2:]...))
		case "CONFIG":
			for i := 2; i < len(command); i += 2 {
				directives = append(directives, command[i:i+2])
			}
		}
	}
	// After a full resync without a file, a master takes up to a second to send the first write.
	return append(directives, noOutputLimit, []string{"repl-diskless-sync", "no"}, []string{"logfile", "log"})
}

// noOutputLimit leaves that limit to the proxy: to a node, a shared connection is one client.
var noOutputLimit = []string{"client-output-buffer-limit", "normal 0 0 0 pubsub 0 0 0"}
