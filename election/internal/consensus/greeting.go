package consensus

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"time"
)

// Greeting is what a sentinel answers at its raft port to those who do not know it yet.
type Greeting struct {
	ID      string `json:"id"`
	Addr    string `json:"addr"`    // at which it wants to be a member
	Entries uint64 `json:"entries"` // in its log

	Identifies bool `json:"identifies,omitempty"` // the connection stays open for an exchange of identities
}

// New reports whether the sentinel has no group yet. One that was started with a list of
// members has that list as its only entry.
func (g Greeting) New() bool { return g.Entries <= 1 }

// greetingRequest begins with a byte that no request of raft begins with.
const greetingRequest = "HOLDFAST RAFT 1\n"

// greetingLimit bounds the bytes of an answer, and greetingWait the time for it.
const (
	greetingLimit = 4 << 10
	greetingWait  = 2 * time.Second
)

// greet asks the sentinel at addr for its greeting.
func (n *Node) greet(ctx context.Context, addr string) (g Greeting, err error) {
	ctx, cancel := context.WithTimeout(ctx, greetingWait)
	defer cancel()
	conn, err := n.dial(ctx, addr)
	if err != nil {
		return g, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if g, err = askGreeting(conn); err != nil || g.ID == "" {
		return g, fmt.Errorf("no sentinel of this release answers there (%v)", err)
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
		return fmt.Errorf("%q is not a request for a greeting", line)
	}
	return writeLine(conn, g)
}
