package protocol

import (
	"net/netip"
	"strings"
)

// This file encodes the requests that nodes and proxies send to sentinels. Package election documents the replies.

// WatchGroupArgs asks a sentinel for the topology of a group, now and after each change.
func WatchGroupArgs(group string) []string { return []string{"HOLDFAST", "WATCH", group} }

// Introduction announces a node's address to a sentinel. A node sends it when it has not heard from a
// sentinel leader for a while.
type Introduction struct {
	NodeID  string // the node's persistent ID
	RunID   string
	Addr    string   // host:port of the data port
	Control string   // the control port
	Proofs  []string // one or more authentication codes computed over the fields above (see acl.Proof)

	// IP is the node's own IP address. A node sets it only after a reply that ends with AcceptsIP. Proofs then
	// also has codes computed over ProvenWithIP.
	IP string
}

// Proven returns the fields over which the authentication codes in i.Proofs are computed.
func (i *Introduction) Proven() []string { return []string{i.NodeID, i.RunID, i.Addr, i.Control} }

// ProvenWithIP returns the fields over which the authentication codes for i.IP are computed.
func (i *Introduction) ProvenWithIP() []string { return append(i.Proven(), i.IP) }

const ipPrefix = "ip="

// Args encodes the request.
func (i *Introduction) Args() []string {
	args := append(append([]string{"HOLDFAST", "INTRODUCE"}, i.Proven()...), i.Proofs...)
	if i.IP != "" {
		args = append(args, ipPrefix+i.IP)
	}
	return args
}

// ParseIntroduction reads the arguments after HOLDFAST INTRODUCE.
func ParseIntroduction(args []string) (i Introduction, ok bool) {
	if len(args) < 5 {
		return i, false
	}
	i = Introduction{NodeID: args[0], RunID: args[1], Addr: args[2], Control: args[3], Proofs: args[4:]}
	if text, found := strings.CutPrefix(args[len(args)-1], ipPrefix); found {
		_, err := netip.ParseAddr(text)
		i.IP, i.Proofs = text, args[4:len(args)-1]
		return i, err == nil
	}
	return i, true
}
