package election

import (
	"cmp"
	"context"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/election/internal/pipeline"
)

// peerLink sends requests to another sentinel, over one connection that it makes when one is needed. It pipelines
// them, because on a slow link each reply would delay the report that a master is down. A slow request is sent alone,
// so that its timeout fails no other.
type peerLink struct {
	options func() client.Options
	dial    func(context.Context, client.Options) (*client.Conn, error)
	enqueue func(func()) bool // passes a function to the main loop
	timeout time.Duration     // for each reply

	line     *pipeline.Pipeline // nil without a connection
	login    client.Options     // the options with which the connection was made
	failedAt time.Time          // when a dial last failed
}

// run sends the calls until ctx ends.
func (k *peerLink) run(ctx context.Context, calls <-chan peerCall) {
	defer k.disconnect()
	for {
		next := calls
		var replies <-chan pipeline.Reply
		if k.line != nil {
			replies = k.line.Replies()
			if k.line.Open() == peerQueue {
				next = nil
			}
		}
		select {
		case <-ctx.Done():
			return
		case c := <-next:
			k.send(ctx, c)
		case r := <-replies:
			if k.line.Take(r) != nil {
				k.disconnect()
			}
		}
	}
}

func (k *peerLink) send(ctx context.Context, c peerCall) {
	if c.slow {
		k.drain()
		defer k.drain()
	}
	if err := k.connect(ctx); err != nil {
		k.enqueue(func() { c.done(resp.Value{}, err) })
		return
	}
	k.line.Send(c.args, k.timeout+c.extra, pipeline.Exchange{Take: func(r pipeline.Reply) error {
		k.enqueue(func() { c.done(r.Value, cmp.Or(r.Broken, r.Refused)) })
		return r.Broken
	}})
}

// connect makes a connection, unless there is one with the current credentials.
func (k *peerLink) connect(ctx context.Context) error {
	now := k.options()
	if k.line != nil {
		if now.User == k.login.User && now.Password == k.login.Password {
			return nil
		}
		k.drain()
		k.disconnect()
	}
	if time.Since(k.failedAt) < peerRestart {
		return client.ErrClosed
	}
	conn, err := k.dial(ctx, now)
	if err != nil {
		k.failedAt = time.Now()
		return err
	}
	k.line, k.login = pipeline.New(ctx, conn, peerQueue), now
	return nil
}

// drain waits for the replies to all open requests.
func (k *peerLink) drain() {
	if k.line != nil && k.line.Drain() != nil {
		k.disconnect()
	}
}

func (k *peerLink) disconnect() {
	if k.line != nil {
		k.line.Close()
		k.line = nil
	}
}
