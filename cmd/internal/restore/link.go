package restore

import (
	"cmp"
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

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/poll"
)

// How long a link repeats a batch that fails for a transient reason.
const (
	retryBeforeChange = time.Second      // giving up costs little
	retryAfterChange  = 30 * time.Second // giving up leaves the server half restored
	retryPause        = 200 * time.Millisecond
)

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
	timeout  time.Duration
	retryFor time.Duration

	conn    net.Conn     // nil while disconnected
	replies *client.Conn // reads from conn
	release func() bool  // ends the watch that closes conn when the context ends
	reached bool         // the login has succeeded once
	db      int          // the selected database
}

func newLink(o Options) *link {
	server := o.Server
	server.DB, server.RESP3 = 0, false
	return &link{server: server, timeout: cmp.Or(o.Timeout, 24*time.Hour), retryFor: retryBeforeChange}
}

func (l *link) connect(ctx context.Context) error {
	if l.conn != nil {
		return ctx.Err()
	}
	conn, err := l.server.Dial(ctx, io.Discard)
	if err != nil {
		return err
	}
	l.conn, l.db, l.reached = conn, 0, true
	l.replies = client.New(conn, client.Options{Timeout: l.timeout, MaxReply: 1 << 30})
	l.release = context.AfterFunc(ctx, func() { conn.Close() })
	return nil
}

func (l *link) close() {
	if l.conn != nil {
		l.release()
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
	if err := l.use(b.db); err != nil {
		return err
	}
	return l.write(b.wire)
}

// finish returns the replies to a batch. It sends the batch again while the connection fails, or a reply
// says that the server is changing its master.
func (l *link) finish(ctx context.Context, b *batch, err error) (replies []resp.Value, _ error) {
	var deadline time.Time
	for {
		if err == nil {
			replies, err = l.read(b.count)
		}
		if i := slices.IndexFunc(replies, isTransient); err == nil && i < 0 {
			return replies, nil
		} else if err == nil {
			err = replies[i].Err()
		} else {
			l.close()
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(l.retryFor)
		}
		if !l.mayRecover(err) || time.Now().After(deadline) || !poll.Sleep(ctx, retryPause) {
			return nil, l.describe(err)
		}
		err = l.start(ctx, b)
	}
}

// transientErrors begin the error replies that end by themselves, usually with a failover.
var transientErrors = []string{"UNKNOWN ", "UNAVAILABLE ", "TRYAGAIN ", "LOADING ", "MASTERDOWN ", "CLUSTERDOWN ", "NOACKS ", "NOREPLICAS ", "BUSY "}

func isTransient(v resp.Value) bool { return isError(v, transientErrors...) }

// isError reports whether v is an error reply that begins with one of the prefixes.
func isError(v resp.Value, prefixes ...string) bool {
	return v.Kind == '-' && slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(v.Text, p) })
}

func (l *link) mayRecover(err error) bool {
	if reply := resp.Error(""); errors.As(err, &reply) {
		return isTransient(resp.Value{Kind: '-', Text: string(reply)})
	}
	return l.reached && !errors.Is(err, os.ErrDeadlineExceeded)
}

func (l *link) describe(err error) error {
	switch {
	case !l.reached:
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("%s has not answered for %v; it may be paused", l.server.Addr, l.timeout)
	case errors.As(err, new(resp.Error)):
		return fmt.Errorf("%s answers: %w", l.server.Addr, err)
	}
	return fmt.Errorf("lost the connection to %s: %w", l.server.Addr, err)
}

// use selects a database and waits for the reply: after a failed SELECT, keys would go to the wrong one.
func (l *link) use(db int) error {
	if db == anyDB || db == l.db {
		return nil
	}
	if err := l.write(resp.AppendCommand(nil, "SELECT", strconv.Itoa(db))); err != nil {
		return err
	}
	replies, err := l.read(1)
	if err != nil {
		return err
	}
	if err := replies[0].Err(); err != nil {
		return fmt.Errorf("SELECT %d: %w", db, err)
	}
	l.db = db
	return nil
}

// write sends requests. The timeout applies to each part of a large one.
func (l *link) write(wire []byte) error {
	for part := range slices.Chunk(wire, 256<<10) {
		_ = l.conn.SetWriteDeadline(time.Now().Add(l.timeout)) // if it fails, so does Write
		if _, err := l.conn.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// read returns the next n replies.
func (l *link) read(n int) ([]resp.Value, error) {
	replies := make([]resp.Value, n)
	for i := range replies {
		var err error
		if replies[i], err = l.replies.Receive(context.Background()); l.replies.Broken() != nil {
			return nil, err
		}
	}
	return replies, nil
}
