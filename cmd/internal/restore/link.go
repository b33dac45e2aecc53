package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/poll"
)

// How long a link repeats a batch that fails for a passing reason.
const (
	checkPatience    = time.Second      // while nothing has changed, giving up costs little
	failoverPatience = 30 * time.Second // afterwards it leaves the server half restored
	retryPause       = 200 * time.Millisecond
)

// transferSize is how many bytes are read or written under one deadline.
const transferSize = 256 << 10

// anyDB stands for the database of a request that names no key.
const anyDB = -1

// batch is a pipeline of requests for one database. All of them may be executed twice.
type batch struct {
	db    int
	wire  []byte
	count int
}

func (b *batch) add(words ...string) {
	b.wire = resp.AppendCommand(b.wire, words...)
	b.count++
}

// link is the connection to the server. It has at most one batch in flight.
type link struct {
	server   cli.Options
	silence  time.Duration
	patience time.Duration

	conn    net.Conn // nil while disconnected
	reached bool     // the login has succeeded once
	db      int      // the selected database
	in      []byte
}

func newLink(o Options) *link {
	server := o.Server
	server.DB, server.RESP3 = 0, false
	return &link{server: server, silence: o.Silence, patience: checkPatience}
}

func (l *link) close() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

// ask sends one request. An error reply is a value, not an error.
func (l *link) ask(ctx context.Context, db int, words ...string) (resp.Value, error) {
	b := batch{db: db}
	b.add(words...)
	replies, err := l.exchange(ctx, &b)
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], nil
}

// do is like ask, but returns an error reply as an error too.
func (l *link) do(ctx context.Context, db int, words ...string) (resp.Value, error) {
	v, err := l.ask(ctx, db, words...)
	if err == nil && v.Err() != nil {
		err = fmt.Errorf("%s: %w", words[0], v.Err())
	}
	return v, err
}

func (l *link) info(ctx context.Context, section ...string) (resp.Info, error) {
	v, err := l.do(ctx, anyDB, append([]string{"INFO"}, section...)...)
	return resp.ParseInfo(v.Text), err
}

// exchange sends a batch and returns its replies.
func (l *link) exchange(ctx context.Context, b *batch) ([]resp.Value, error) {
	return l.finish(ctx, b, l.start(ctx, b))
}

// start sends a batch. The caller passes the result to finish.
func (l *link) start(ctx context.Context, b *batch) error {
	if err := l.connect(ctx); err != nil {
		return err
	}
	if err := l.use(ctx, b.db); err != nil {
		return err
	}
	return l.write(ctx, b.wire)
}

// finish returns the replies to a batch. It sends the batch again while the connection fails, or a reply
// says that the server is changing its master.
func (l *link) finish(ctx context.Context, b *batch, err error) (replies []resp.Value, _ error) {
	var deadline time.Time
	for {
		if err == nil {
			replies, err = l.read(ctx, b.count)
		}
		if i := slices.IndexFunc(replies, isPassing); err == nil && i < 0 {
			return replies, nil
		} else if err == nil {
			err = replies[i].Err()
		} else {
			l.close()
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(l.patience)
		}
		if !l.mayRecover(err) || time.Now().After(deadline) || !poll.Sleep(ctx, retryPause) {
			return nil, l.describe(err)
		}
		err = l.start(ctx, b)
	}
}

// passingErrors begin the error replies that end by themselves, usually with a failover.
var passingErrors = []string{"UNKNOWN ", "TRYAGAIN ", "LOADING ", "MASTERDOWN ", "CLUSTERDOWN ", "NOACKS ", "NOREPLICAS ", "BUSY "}

func isPassing(v resp.Value) bool { return isError(v, passingErrors...) }

// isError reports whether v is an error reply that begins with one of the prefixes.
func isError(v resp.Value, prefixes ...string) bool {
	return v.Kind == '-' && slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(v.Text, p) })
}

func (l *link) mayRecover(err error) bool {
	if reply := resp.Error(""); errors.As(err, &reply) {
		return isPassing(resp.Value{Kind: '-', Text: string(reply)})
	}
	return l.reached && !errors.Is(err, os.ErrDeadlineExceeded)
}

func (l *link) describe(err error) error {
	switch {
	case !l.reached:
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("%s has not answered for %v; it may be paused", l.server.Addr, l.silence)
	case errors.As(err, new(resp.Error)):
		return fmt.Errorf("%s answers: %w", l.server.Addr, err)
	}
	return fmt.Errorf("lost the connection to %s: %w", l.server.Addr, err)
}

func (l *link) connect(ctx context.Context) error {
	if l.conn != nil {
		return ctx.Err()
	}
	conn, err := l.server.Dial(ctx, io.Discard)
	if err == nil {
		l.conn, l.db, l.reached = conn, 0, true
	}
	return err
}

// use selects a database and waits for the reply: after a failed SELECT, keys would go to the wrong one.
func (l *link) use(ctx context.Context, db int) error {
	if db == anyDB || db == l.db {
		return nil
	}
	if err := l.write(ctx, resp.AppendCommand(nil, "SELECT", strconv.Itoa(db))); err != nil {
		return err
	}
	replies, err := l.read(ctx, 1)
	if err != nil {
		return err
	}
	if err := replies[0].Err(); err != nil {
		return fmt.Errorf("SELECT %d: %w", db, err)
	}
	l.db = db
	return nil
}

func (l *link) write(ctx context.Context, wire []byte) error {
	defer l.interruptible(ctx)()
	for part := range slices.Chunk(wire, transferSize) {
		l.extendDeadline()
		if _, err := l.conn.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// read returns the next n replies. Nothing else is in flight, so no bytes follow them.
func (l *link) read(ctx context.Context, n int) ([]resp.Value, error) {
	defer l.interruptible(ctx)()
	var parser resp.Replies
	replies, used := make([]resp.Value, 0, n), 0
	for l.in = l.in[:0]; len(replies) < n; {
		size, err := parser.Next(l.in[used:])
		if err == nil && size == 0 {
			err = l.readMore()
		} else if err == nil {
			var v resp.Value
			v, err = resp.Parse(l.in[used : used+size])
			replies, used = append(replies, v), used+size
		}
		if err != nil {
			return nil, err
		}
	}
	return replies, nil
}

func (l *link) readMore() error {
	const maxReplies = 1 << 30
	if len(l.in) > maxReplies {
		return resp.Error("the replies exceed 1 GB")
	}
	l.in = slices.Grow(l.in, transferSize)
	l.extendDeadline()
	n, err := l.conn.Read(l.in[len(l.in):cap(l.in)])
	if l.in = l.in[:len(l.in)+n]; n > 0 {
		return nil
	}
	return err
}

func (l *link) extendDeadline() {
	var deadline time.Time
	if l.silence > 0 {
		deadline = time.Now().Add(l.silence)
	}
	_ = l.conn.SetDeadline(deadline) // it fails only if the connection is closed, which the next call reports
}

// interruptible closes the connection if ctx ends before the returned function is called.
func (l *link) interruptible(ctx context.Context) (stop func() bool) {
	conn := l.conn
	return context.AfterFunc(ctx, func() { conn.Close() })
}
