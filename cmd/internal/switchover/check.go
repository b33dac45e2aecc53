package switchover

import (
	"cmp"
	"errors"
	"fmt"
	"go/version"
	"net"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// check returns the address of the named machine's node, if there is a name, or why the sentinels cannot be asked.
func check(g *view.Group, name string) (string, error) {
	switch t := g.Topology; {
	case g.Err != nil:
		return "", g.Err
	case t == nil:
		return "", errors.New("a switchover needs Holdfast's sentinels: run this on a machine of the group, or name one with --sentinel")
	case bestSentinel(g) == "":
		return "", errors.New("no sentinel leads: see holdfast status")
	case t.Phase != topology.Stable:
		return "", errors.New("the master is already being replaced: " + cmp.Or(t.Reason, "see holdfast status"))
	case name == "":
		return "", nil
	}
	for _, s := range g.Sentinels { // any of them may become the leader during the switchover
		if slices.Contains(g.Answering(), s.Addr) && version.Compare("go"+s.Version, "go"+protocol.CapRelease050) < 0 {
			return "", fmt.Errorf("the sentinel %s runs %s, which is too old for --to: upgrade all sentinels to %s or later, or omit --to", s.Addr, s.Software(), protocol.CapRelease050)
		}
	}
	return nodeOf(g.Topology, name)
}

// nodeOf returns the address of the one node that a name stands for.
func nodeOf(t *topology.Topology, name string) (string, error) {
	nodes := slices.Sorted(slices.Values(view.Members(t)))
	switch found := matching(nodes, name); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", fmt.Errorf("%s has several nodes: name one of %s", name, strings.Join(found, ", "))
	case len(matching(t.Sentinels, name)) > 0:
		return "", fmt.Errorf("%s is a witness or a sentinel, and has no data: name one of %s", name, strings.Join(nodes, ", "))
	}
	return "", fmt.Errorf("%s is not among the group's nodes: name one of %s", name, strings.Join(nodes, ", "))
}

// matching returns the addresses that a name stands for. It may omit the port and the domain, as a pod's name does.
func matching(addrs []string, name string) []string {
	host, port := split(name)
	return slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool {
		h, p := split(addr)
		isShort := net.ParseIP(h) == nil && strings.HasPrefix(h, host+".")
		return h != host && !isShort || port != "" && p != port
	})
}

// split returns the canonical host of a name, and its port if it has one.
func split(name string) (host, port string) {
	host, port, err := net.SplitHostPort(name)
	if err != nil {
		host = strings.Trim(name, "[]")
	}
	if host = strings.ToLower(strings.TrimSuffix(host, ".")); host == "localhost" {
		host = "127.0.0.1"
	} else if ip := net.ParseIP(host); ip != nil {
		host = ip.String()
	}
	return host, port
}
