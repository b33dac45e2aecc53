package harness

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"
)

// ProxiesWith is an additional directive for the proxies of the tests that have three.
var ProxiesWith = flag.String("proxies.with", "", `a directive for the tests with three proxies, such as "consistency session"`)

// proxyAccepts reports whether the program under test accepts a directive. The invalid port makes it exit in any case.
func proxyAccepts(t *testing.T, directive, value string) bool {
	t.Helper()
	_, complaint, _ := Execute(t, time.Minute, "proxy", "--"+directive, value, "--port", "none")
	if !strings.Contains(complaint, directive) {
		return true
	}
	t.Logf("the program refuses %s %s, so the proxies run without that", directive, value)
	return false
}

// Routes leads some connections of a group through relays, so that a test can delay the replicas, or one proxy.
type Routes struct {
	// Announced has a relay for each node, whose address the node announces. Replicas reach their master through it.
	Announced Relays
	// Late has a relay for each node and, last, one for the sentinel. Only the late proxy uses them.
	Late Relays

	mapped bool // the proxies know address-map; those of a release that does not use the Announced relays too
}

// StartRoutes starts the relays for a group with one sentinel.
func StartRoutes(t *testing.T, nodes []string, sentinel string) *Routes {
	t.Helper()
	return &Routes{StartRelays(t, nodes...), append(StartRelays(t, nodes...), StartRelay(t, sentinel)),
		proxyAccepts(t, "address-map", "a=b")}
}

// NodeDirective returns the line with which a node announces its relay.
func (r *Routes) NodeDirective(node int) string {
	return fmt.Sprint("replica-announce-port ", r.Announced[node].Port)
}

// ProxyDirectives returns the lines that connect a proxy to the group: through the Late relays, or directly.
func (r *Routes) ProxyDirectives(late bool) []string {
	reachable := r.Late.Servers()
	if late {
		reachable = r.Late.Addrs()
	}
	sentinel := len(r.Announced)
	lines := []string{"sentinels " + reachable[sentinel]}
	if !r.mapped {
		return lines
	}
	addressMap := "address-map"
	for i, announced := range append(r.Announced.Addrs(), r.Late[sentinel].server) {
		addressMap += " " + announced + "=" + reachable[i]
	}
	return append(lines, addressMap)
}

// Cut discards what a node that has been killed had sent to the replicas and the late proxy.
func (r *Routes) Cut(node int) {
	r.Announced[node].Cut()
	r.Late[node].Cut()
}

// MonitorDirectives returns the lines for the only sentinel of the group mymaster, whose nodes are at these ports. It
// replaces only a master that has died, so that a busy machine cannot add failovers.
func MonitorDirectives(ports []int, raftPort int) []string {
	lines := []string{fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 1", ports[0])}
	for _, port := range ports[1:] {
		lines = append(lines, fmt.Sprint("sentinel known-replica mymaster 127.0.0.1 ", port))
	}
	return append(lines, "sentinel down-after-milliseconds mymaster "+PatientDownAfter,
		"sentinel raft-single yes", "sentinel raft-id s1", "sentinel raft-members s1="+Local(raftPort))
}

// PatientDownAfter is the down-after-milliseconds of MonitorDirectives.
const PatientDownAfter = "15000"
