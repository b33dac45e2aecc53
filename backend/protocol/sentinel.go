package protocol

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
}

// Proven returns the fields over which the authentication codes in i.Proofs are computed.
func (i *Introduction) Proven() []string { return []string{i.NodeID, i.RunID, i.Addr, i.Control} }

// Args encodes the request.
func (i *Introduction) Args() []string {
	return append(append([]string{"HOLDFAST", "INTRODUCE"}, i.Proven()...), i.Proofs...)
}

// ParseIntroduction reads the arguments after HOLDFAST INTRODUCE.
func ParseIntroduction(args []string) (i Introduction, ok bool) {
	if len(args) < 5 {
		return i, false
	}
	return Introduction{NodeID: args[0], RunID: args[1], Addr: args[2], Control: args[3], Proofs: args[4:]}, true
}
