// Package pipeline sends requests without waiting for the replies to earlier ones, so that an urgent request does not
// lose a round trip behind a routine one.
package pipeline

import (
	"context"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// Pipeline holds the open requests of one connection. One goroutine uses it. The replies are read by another, and
// arrive in order.
type Pipeline struct {
	conn    *client.Conn
	open    []Exchange         // the requests without a reply, oldest first
	due     chan time.Duration // tells the reader that one more reply is due, and how long it may take
	replies chan Reply
	done    chan struct{} // closed when the reader has returned
}

// Exchange is a request that awaits its reply. An error from Take ends the connection.
type Exchange struct {
	IsPing bool
	Take   func(r Reply) error
	sentAt time.Time
}

// Reply is the outcome of a request. An error reply does not count as a failure of the connection.
type Reply struct {
	Value           resp.Value
	Refused, Broken error
	Took            time.Duration
}

// New returns a pipeline on conn. The caller keeps at most maxOpen requests open, and calls Close.
func New(ctx context.Context, conn *client.Conn, maxOpen int) *Pipeline {
	l := &Pipeline{conn: conn, due: make(chan time.Duration, maxOpen), replies: make(chan Reply, maxOpen), done: make(chan struct{})}
	go l.read(ctx)
	return l
}

// read uses the connection only while a reply is due.
func (l *Pipeline) read(ctx context.Context) {
	defer close(l.done)
	for timeout := range l.due {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		v, err := l.conn.Receive(ctx)
		cancel()
		if l.conn.Broken() != nil {
			l.replies <- Reply{Broken: err}
		} else {
			l.replies <- Reply{Value: v, Refused: err}
		}
	}
}

// Send writes a request. Its timeout begins when the earlier requests have been answered.
func (l *Pipeline) Send(args []string, timeout time.Duration, x Exchange) {
	x.sentAt = time.Now()
	l.open = append(l.open, x)
	l.due <- timeout
	l.conn.Interject(args...)
}

// Replies returns the channel of the replies. The caller passes each to Take.
func (l *Pipeline) Replies() <-chan Reply { return l.replies }

// Take passes a reply to its request.
func (l *Pipeline) Take(r Reply) error {
	x := l.open[0]
	l.open, r.Took = l.open[1:], time.Since(x.sentAt)
	return x.Take(r)
}

// Drain waits for all replies. Afterward the caller may use the connection itself, unless there was an error.
func (l *Pipeline) Drain() (first error) {
	for len(l.open) > 0 {
		if err := l.Take(<-l.replies); first == nil {
			first = err
		}
	}
	return first
}

// Open returns the number of requests without a reply.
func (l *Pipeline) Open() int { return len(l.open) }

// Pings returns how many of the open requests are pings.
func (l *Pipeline) Pings() (n int) {
	for _, x := range l.open {
		if x.IsPing {
			n++
		}
	}
	return n
}

// Close closes the connection, and fails the open requests.
func (l *Pipeline) Close() {
	l.conn.Close()
	_ = l.Drain() // the reason for closing is known
	close(l.due)
	<-l.done
}
