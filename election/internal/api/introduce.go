package api

import (
	"bytes"
	"crypto/hmac"
	"errors"
	"net"
	"slices"
	"strconv"

	"holdfast/backend/acl"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

var errIntroduction = errors.New("ERR HOLDFAST INTRODUCE node-id run-id host:port control-port proof [proof …]")

func readIntroduction(args []string) (protocol.Introduction, error) {
	i, ok := protocol.ParseIntroduction(args)
	host, port, err := net.SplitHostPort(i.Addr)
	if !ok || err != nil || !conf.IsHost(host) || !isPort(port) || !isPort(i.Control) || i.RunID == "" {
		return i, errIntroduction
	}
	return i, nil
}

func isPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err == nil && n > 0
}

// Proves reports whether a node's request to join, i, contains a proof that the node knows g's ID and
// the password. With an empty password, only knowledge of the ID is checked.
func Proves(i *protocol.Introduction, g *group.Group, password string) bool {
	return hasProof(i, acl.Proof(g.ID, password, i.Proven()...))
}

// ProvesIP is like Proves for the IP address in i, to which the leader would send the password.
func ProvesIP(i *protocol.Introduction, g *group.Group, password string) bool {
	return i.IP != "" && hasProof(i, acl.Proof(g.ID, password, i.ProvenWithIP()...))
}

func hasProof(i *protocol.Introduction, want string) bool {
	return slices.ContainsFunc(i.Proofs, func(p string) bool { return hmac.Equal([]byte(p), []byte(want)) })
}

// introduce handles HOLDFAST INTRODUCE, with which a node asks to join a group or announces a new
// address. It finds the group whose ID the node knows, and forwards the request to the leader.
func (c *conn) introduce(args [][]byte) {
	words := stringsOf(args)
	i, err := readIntroduction(words)
	if err != nil {
		c.fail(err.Error())
		return
	}
	state := c.server.Machine.State()
	for _, name := range state.Names() {
		if Proves(&i, state.Groups[name], "") {
			c.forward(append([]string{"INTRODUCE", name}, words...)...)
			return
		}
	}
	c.fail("UNKNOWNGROUP this sentinel monitors no group with the node's group ID")
}

// isIntroduction reports whether the input is at most 16 KiB and begins with HOLDFAST INTRODUCE. A
// node sends this command without authenticating, with one argument for each of its passwords, so it
// is exempt from the limit of 10 arguments for unauthenticated clients.
func isIntroduction(in []byte) bool {
	const largest = 16 << 10
	_, args, _ := bytes.Cut(in, []byte("\r\n"))
	return len(in) <= largest && bytes.HasPrefix(args, []byte("$8\r\nHOLDFAST\r\n$9\r\nINTRODUCE\r\n"))
}

// leadIntroduce handles HOLDFAST LEAD INTRODUCE, with which another sentinel forwards a node's request
// to join a group to the raft leader.
func (c *conn) leadIntroduce(name string, words []string) {
	i, err := readIntroduction(words)
	if err == nil {
		err = c.server.Leader.Introduce(name, &i)
	}
	c.replyStatus(err)
}
