package nodeconn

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

// AskTimeout is how long a component has to accept a connection and answer.
const AskTimeout = time.Second

// Pool keeps the connections of one round of queries for the next. It is not safe for concurrent use.
type Pool struct {
	Dial   Dial
	open   map[string]*client.Conn // by address
	closed bool
}

// Answer holds a component's replies, one for each request. Error replies are among them.
type Answer struct {
	Replies []resp.Value // nil if the component did not answer
	Took    time.Duration
}

// Ask sends the requests to all addresses at once, and closes the connections to any other address.
func (p *Pool) Ask(ctx context.Context, addrs []string, requests ...[]string) []Answer {
	answers, conns := make([]Answer, len(addrs)), make([]*client.Conn, len(addrs))
	if p.closed {
		return answers
	}
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for i, addr := range addrs {
		kept := p.open[addr]
		delete(p.open, addr)
		asking.Go(func() { conns[i], answers[i] = p.askOne(ctx, addr, kept, requests) })
	}
	asking.Wait()
	p.Disconnect()
	for i, c := range conns {
		if c != nil && p.open[addrs[i]] == nil {
			p.open[addrs[i]] = c
		} else if c != nil { // the address is listed twice
			c.Close()
		}
	}
	return answers
}

// askOne tries the kept connection, if there is one, and then a new one: Redis closes idle connections.
func (p *Pool) askOne(ctx context.Context, addr string, kept *client.Conn, requests [][]string) (*client.Conn, Answer) {
	if kept != nil {
		if a := exchange(ctx, kept, requests); a.Replies != nil {
			return kept, a
		}
		kept.Close()
	}
	c, err := p.Dial(ctx, addr)
	if err != nil {
		return nil, Answer{}
	}
	return c, exchange(ctx, c, requests)
}

func exchange(ctx context.Context, c *client.Conn, requests [][]string) (a Answer) {
	began := time.Now()
	for _, r := range requests {
		c.Send(r...)
	}
	for range requests {
		v, err := c.Receive(ctx)
		if _, replied := errors.AsType[resp.Error](err); err != nil && !replied {
			return Answer{}
		}
		a.Replies = append(a.Replies, v)
	}
	a.Took = time.Since(began)
	return a
}

// Disconnect closes the connections, so that the next round makes new ones.
func (p *Pool) Disconnect() {
	for _, c := range p.open {
		c.Close()
	}
	p.open = map[string]*client.Conn{}
}

// Close disconnects, and keeps later calls of Ask from connecting again.
func (p *Pool) Close() {
	p.Disconnect()
	p.closed = true
}
