package migrate

import (
	"context"
	"errors"
	"syscall"
	"time"

	"holdfast/backend/resp"
)

// Connection errors. The texts match Redis.
var (
	ErrConnect = errors.New("IOERR error or timeout connecting to the client")
	ErrWrite   = errors.New("IOERR error or timeout writing to target instance")
	ErrRead    = errors.New("IOERR error or timeout reading from target instance")
)

// Batch holds the requests for one server.
type Batch struct {
	Addr     string        // host:port
	Auth     []string      // the AUTH command and its arguments, or nil to skip authentication
	DB       string        // the database on the server, as SELECT takes it
	Timeout  time.Duration // timeout for connecting, for writing, and for reading each reply; must be positive
	Requests [][]string
}

// Answer is the result of a batch.
type Answer struct {
	Acknowledged []int  // indexes of the requests that the server has executed
	Refused      error  // first error reply of the server, also to AUTH or SELECT; nil: none
	Text         string // of the last reply
}

// Send sends a batch and reads all replies, until ctx ends. If the connection fails, it returns
// ErrConnect, ErrWrite or ErrRead, and the Answer covers the replies received until then. If a cached
// connection turns out to be closed before any reply arrives, Send retries once on a new connection.
func (t *Targets) Send(ctx context.Context, b *Batch) (Answer, error) {
	for first := true; ; first = false {
		var c *target
		var kept bool
		switch err := b.within(ctx, func(ctx context.Context) (err error) {
			c, kept, err = t.get(ctx, b.Addr)
			return err
		}); {
		case errors.Is(err, syscall.ECONNREFUSED): // Redis reports a refused connection as a write error
			return Answer{}, ErrWrite
		case err != nil:
			return Answer{}, ErrConnect
		}
		answer, err := b.exchange(ctx, c)
		if err == nil {
			t.put(b.Addr, c)
			return answer, nil
		}
		c.Close()
		silent := len(answer.Acknowledged) == 0 && answer.Refused == nil
		if kept && first && silent && !errors.Is(err, context.DeadlineExceeded) {
			continue
		}
		if errors.Is(err, ErrWrite) {
			return answer, ErrWrite
		}
		return answer, ErrRead
	}
}

// exchange sends all requests in one write and reads the replies. If the server refuses AUTH or SELECT,
// its other replies are ignored: it has executed the requests as another user or on another database.
func (b *Batch) exchange(ctx context.Context, c *target) (a Answer, err error) {
	before := 0
	if b.Auth != nil {
		c.Send(b.Auth...)
		before++
	}
	if c.db != b.DB {
		c.Send("SELECT", b.DB)
		before++
	}
	for _, request := range b.Requests {
		c.Send(request...)
	}
	if err := b.within(ctx, c.Flush); err != nil {
		return a, errors.Join(ErrWrite, err)
	}
	admitted := true
	for range before {
		ok, err := b.receive(ctx, c, &a)
		if err != nil {
			return a, err
		}
		admitted = admitted && ok
	}
	for i := range b.Requests {
		ok, err := b.receive(ctx, c, &a)
		if err != nil {
			return a, err
		}
		if ok && admitted {
			a.Acknowledged = append(a.Acknowledged, i)
		}
	}
	if c.db = b.DB; a.Refused != nil {
		c.db = "" // the selected database is unknown, since the server may have refused SELECT
	}
	return a, nil
}

// receive reads one reply. ok is false for an error reply; the first such reply is stored in
// a.Refused.
func (b *Batch) receive(ctx context.Context, c *target, a *Answer) (ok bool, err error) {
	err = b.within(ctx, func(ctx context.Context) error {
		reply, err := c.Receive(ctx)
		a.Text = reply.Text
		return err
	})
	if refusal, is := err.(resp.Error); is {
		if a.Refused == nil {
			a.Refused = refusal
		}
		return false, nil
	}
	return err == nil, err
}

func (b *Batch) within(ctx context.Context, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, b.Timeout)
	defer cancel()
	return f(ctx)
}
