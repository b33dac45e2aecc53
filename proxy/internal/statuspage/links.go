package statuspage

import (
	"context"
	"errors"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// Dial connects to a node or a sentinel, and logs in.
type Dial func(ctx context.Context, addr string) (*client.Conn, error)

// askTimeout is how long a component has to accept a connection and answer.
const askTimeout = time.Second

// links keeps the connections of one round of queries for the next. It is not safe for concurrent use.
type links struct {
	dial   Dial
	open   map[string]*client.Conn // by address
	closed bool
}

// answer holds a component's replies, one for each request. Error replies are among them.
type answer struct {
	replies []resp.Value // nil if the component did not answer
	took    time.Duration
}

// ask sends the requests to all addresses at once, and closes the connections to any other address.
func (l *links) ask(ctx context.Context, addrs []string, requests ...[]string) []answer {
	answers, conns := make([]answer, len(addrs)), make([]*client.Conn, len(addrs))
	if l.closed {
		return answers
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for i, addr := range addrs {
		kept := l.open[addr]
		delete(l.open, addr)
		asking.Go(func() { conns[i], answers[i] = l.askOne(ctx, addr, kept, requests) })
	}
	asking.Wait()
	l.disconnect()
	for i, c := range conns {
		if c != nil && l.open[addrs[i]] == nil {
			l.open[addrs[i]] = c
		} else if c != nil { // the address is listed twice
			c.Close()
		}
	}
	return answers
}

// askOne tries the kept connection, if there is one, and then a new one: Redis closes idle connections.
func (l *links) askOne(ctx context.Context, addr string, kept *client.Conn, requests [][]string) (*client.Conn, answer) {
	if kept != nil {
		if a := exchange(ctx, kept, requests); a.replies != nil {
			return kept, a
		}
		kept.Close()
	}
	c, err := l.dial(ctx, addr)
	if err != nil {
		return nil, answer{}
	}
	return c, exchange(ctx, c, requests)
}

func exchange(ctx context.Context, c *client.Conn, requests [][]string) (a answer) {
	began := time.Now()
	for _, r := range requests {
		c.Send(r...)
	}
	for range requests {
		v, err := c.Receive(ctx)
		if _, replied := errors.AsType[resp.Error](err); err != nil && !replied {
			return answer{}
		}
		a.replies = append(a.replies, v)
	}
	a.took = time.Since(began)
	return a
}

func (l *links) disconnect() {
	for _, c := range l.open {
		c.Close()
	}
	l.open = map[string]*client.Conn{}
}

// close disconnects, and keeps later calls of ask from connecting again.
func (l *links) close() {
	l.disconnect()
	l.closed = true
}
