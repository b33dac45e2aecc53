package stateful

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

const (
	dialLimit  = 2 * time.Second
	blockLimit = 6 * time.Second  // of blocking commands; it outlasts a failover
	replyLimit = 25 * time.Second // more than hold-timeout and blockLimit together
)

// listedErrors are those that faults may cause. Any other is a finding.
var listedErrors = []string{"UNAVAILABLE", "UNKNOWN", "NOACKS", "APPLIED", "NOTAPPLIED", "OOM", "MISCONF", "UNBLOCKED"}

// conn is a connection of a visit.
type conn struct {
	v       *visit
	wire    *client.Conn
	request []string // the latest
	sent    time.Time

	carriesOn bool // a listed error does not end the visit
}

// dial opens a connection, which uses RESP3 unless onPush is nil.
func (v *visit) dial(onPush func(resp.Value)) *conn {
	c := &conn{v: v}
	if v.err != nil {
		return c
	}
	ctx, cancel := context.WithTimeout(context.Background(), dialLimit)
	defer cancel()
	c.wire, v.err = client.Dial(ctx, v.endpoint, client.Options{Password: v.clients.target.Password, Timeout: replyLimit, OnPush: onPush})
	if v.err == nil {
		v.conns = append(v.conns, c)
	}
	if onPush != nil {
		c.do("HELLO", 3)
	}
	return c
}

func (c *conn) do(words ...any) resp.Value {
	c.send(words...)
	return c.receive()
}

func (c *conn) send(words ...any) {
	if c.v.err != nil {
		return
	}
	c.request, c.sent = nil, time.Now()
	for _, w := range words {
		c.request = append(c.request, fmt.Sprint(w))
	}
	c.wire.Tell(c.request...)
	c.v.end(c.wire.Flush(context.Background()))
}

func (c *conn) receive() resp.Value {
	v := c.v
	if v.err != nil {
		return resp.Value{}
	}
	reply, err := c.wire.Receive(context.Background())
	if log := v.clients.target.Log; log != nil {
		log.Info("request", "client", v.name, "words", c.request, "took", time.Since(c.sent), "reply", flatten(reply), "error", err)
	}
	code, _, _ := strings.Cut(strings.TrimPrefix(reply.Text, "EXECABORT Transaction discarded because of: "), " ")
	v.expect(reply.Err() == nil || slices.Contains(listedErrors, code) || code == "EXECABORT" && c.carriesOn, "%v got -%s", c.request, reply.Text)
	v.expectUnless(v.unreachable(time.Now()), !errors.Is(err, os.ErrDeadlineExceeded), "%v got no reply", c.request)
	if reply.Err() == nil || !c.carriesOn || v.clients.stopping.Load() {
		v.end(err)
	}
	return reply
}

// receiveWoken returns the reply to a blocking command, just after the write that should wake it.
func (c *conn) receiveWoken() string {
	late := time.Since(c.sent) > blockLimit-shortestPause
	reply := c.receive()
	if late && reply.Null {
		c.v.end(errors.New("the blocking command ended before the write"))
	}
	return flatten(reply)
}

// awaitPush reports whether a push that is due arrives. It writes, because only the current master answers a write, and
// it tries again, because a push may follow the reply.
func (c *conn) awaitPush(arrived func() bool) bool {
	for range 3 {
		if c.do("INCR", c.v.key("barrier")); arrived() {
			return true
		}
		time.Sleep(shortestPause)
	}
	return false
}

// flatten returns the strings and numbers of a reply, separated by spaces.
func flatten(reply resp.Value) string {
	if reply.Kind == ':' {
		return fmt.Sprint(reply.Int)
	}
	var words []string
	for _, e := range reply.Elems {
		words = append(words, flatten(e))
	}
	return reply.Text + strings.Join(words, " ")
}
