package group

import (
	"net"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// Location records the IP addresses of a node that is known by a host name. It lets components find a node
// that has moved while their DNS answers are out of date.
type Location struct {
	IP     string `json:"ip,omitempty"`     // where a leader last reached the node
	Former string `json:"former,omitempty"` // earlier addresses, newest first; separated by spaces, so that a Node stays comparable
}

const maxFormer = 4

// MovedTo returns the location after the node has been reached at ip.
func (l Location) MovedTo(ip string) Location {
	former := slices.DeleteFunc(strings.Fields(l.IP+" "+l.Former), func(old string) bool { return old == ip })
	return Location{IP: ip, Former: strings.Join(former[:min(len(former), maxFormer)], " ")}
}

// Redirect returns the redirect for the node's host name. ok is false if the node has never moved.
func (n Node) Redirect() (r protocol.Redirect, ok bool) {
	host, _, _ := net.SplitHostPort(n.Addr)
	return protocol.Redirect{Host: host, To: n.Location.IP, From: strings.Fields(n.Location.Former)}, n.Location.Former != ""
}

// Redirects returns the encoded redirects of all hosts that have moved. If several nodes share a host name, one
// that is up speaks for it, because the others may have missed a move. g may be nil.
func (g *Group) Redirects() (all []string) {
	if g == nil {
		return nil
	}
	seen := map[string]bool{}
	for _, up := range []bool{true, false} {
		for _, addr := range g.Addrs() {
			if r, ok := g.Nodes[addr].Redirect(); ok && g.Nodes[addr].Up == up && !seen[r.Host] {
				all, seen[r.Host] = append(all, r.String()), true
			}
		}
	}
	slices.Sort(all)
	return all
}
