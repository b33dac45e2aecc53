package consensus

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
)

// Greeting is how a sentinel identifies itself on its raft port.
type Greeting struct {
	ID      string `json:"id"`
	Addr    string `json:"addr"`    // advertised raft address
	Entries uint64 `json:"entries"` // index of the last entry in the sentinel's raft log or snapshot

	Identifies bool `json:"identifies,omitempty"` // the connection stays open for an exchange of identities
	Idle       bool `json:"idle,omitempty"`       // all of its log is on disk

	Discovery json.RawMessage `json:"discovery,omitempty"` // the discovery.Status of a sentinel without a member list
}

// New reports whether the sentinel has not taken part in a raft cluster yet. Its log is then empty, or
// holds only the member list with which it was started.
func (g Greeting) New() bool { return g.Entries <= 1 }

// greetingRequest asks the sentinel at a raft port for its Greeting. No raft request begins with the
// same byte, so the listener can tell the two apart.
const greetingRequest = "HOLDFAST RAFT 1\n"

// greetingLimit is the maximum size of a Greeting in bytes.
const greetingLimit = 4 << 10

// greet asks the sentinel at the raft address addr to identify itself, and returns its reply.
func (n *Node) greet(ctx context.Context, addr string) (g Greeting, err error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := n.dial(ctx, addr)
	if err != nil {
		return g, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if g, err = askGreeting(conn); err != nil || g.ID == "" {
		return g, fmt.Errorf("no compatible sentinel responds at that address (%v)", err)
	}
	return g, nil
}

func askGreeting(conn net.Conn) (g Greeting, err error) {
	if _, err = io.WriteString(conn, greetingRequest); err == nil {
		err = readLine(conn, greetingLimit, &g)
	}
	return g, err
}

func answerGreeting(conn net.Conn, g Greeting) error {
	if line, err := bufio.NewReader(io.LimitReader(conn, greetingLimit)).ReadString('\n'); err != nil || line != greetingRequest {
		return fmt.Errorf("%q is not a raft greeting request: only Holdfast sentinels should connect to the raft port", line)
	}
	return writeLine(conn, g)
}
