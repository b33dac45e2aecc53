package sites

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

const (
	failoverTime = 20 * time.Second // for how long a request is repeated while no master takes it
	pollPause    = 20 * time.Millisecond
)

// Group sends requests to a group's current master. It is not safe for concurrent use.
type Group struct {
	dialMaster func(context.Context) (*client.Conn, error)
	conn       *client.Conn // nil until a request needs it

	// Only the operator's own group has these.
	name      string
	sentinels []string
}

// OpenGroup connects to the group that the sentinels monitor. ctx and the contexts of later calls carry its
// view.Access.
func OpenGroup(ctx context.Context, name string, sentinels []string) (*Group, error) {
	t, err := view.AskTopology(ctx, sentinels, name)
	if err != nil {
		return nil, err
	}
	g := &Group{name: name, sentinels: sentinels, dialMaster: func(ctx context.Context) (*client.Conn, error) {
		t, err := view.AskTopology(ctx, sentinels, name)
		if err != nil {
			return nil, err
		}
		return view.Dial(ctx, t.Master.Addr)
	}}
	g.conn, _ = view.Dial(ctx, t.Master.Addr) // the first request tries again
	return g, nil
}

// Close closes the connection. A later request opens another.
func (g *Group) Close() {
	if g.conn != nil {
		g.conn.Close()
		g.conn = nil
	}
}

// Do sends a command to the master. It repeats the command during a failover, so that must be harmless.
func (g *Group) Do(ctx context.Context, args ...string) (resp.Value, error) {
	return atMaster(ctx, g, func() (resp.Value, error) { return g.conn.Do(ctx, args...) })
}

func (g *Group) readInfo(ctx context.Context) (resp.Info, error) {
	v, err := g.Do(ctx, "INFO")
	return resp.ParseInfo(v.Text), err
}

// atMaster connects g and calls request, until a master takes or refuses it.
func atMaster[T any](ctx context.Context, g *Group, request func() (T, error)) (reply T, _ error) {
	var cause error
	for began := time.Now(); ; {
		var err error
		if g.conn == nil {
			g.conn, err = g.dialMaster(ctx)
		}
		if err == nil {
			reply, err = request()
		}
		if err == nil || isFinal(err) {
			return reply, err
		}
		g.Close()
		if cause == nil || ctx.Err() == nil { // an attempt that was cut short says less
			cause = err
		}
		if time.Since(began) > failoverTime || !poll.Sleep(ctx, 5*pollPause) {
			return reply, fmt.Errorf("the request failed: %w", cause)
		}
	}
}

// isFinal reports whether err is a refusal that another master would give too.
func isFinal(err error) bool {
	reply, _ := errors.AsType[resp.Error](err)
	return strings.HasPrefix(string(reply), "ERR ") || view.IsRefusal(err)
}

// Send sends a request, and returns the confirmed state after it. After an error, the request may have taken effect.
func (g *Group) Send(ctx context.Context, r protocol.SiteRequest) (protocol.SiteReport, error) {
	report, err := atMaster(ctx, g, func() (protocol.SiteReport, error) { return peer.Ask(ctx, g.conn, r) })
	if isFinal(err) && !view.IsRefusal(err) {
		err = errors.New(strings.TrimPrefix(err.Error(), "ERR "))
	}
	return report, err
}

// sendUrgently is like Send for a change of the role while clients are waiting already. The master makes it only when
// the leading sentinel has heard that it will, so the sentinels are prompted to probe the master.
func (g *Group) sendUrgently(ctx context.Context, r protocol.SiteRequest) (protocol.SiteReport, error) {
	announcement := r
	announcement.DryRun = true
	if own, err := g.Send(ctx, announcement); err != nil {
		return own, err
	}
	var prompting sync.WaitGroup
	defer prompting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, addr := range g.sentinels {
		prompting.Go(func() { _, _ = view.Do(ctx, conf.Sentinel, addr, "HOLDFAST", "VERDICT", g.name, "") })
	}
	return g.Send(ctx, r)
}

// Report returns the group's confirmed state.
func (g *Group) Report(ctx context.Context) (protocol.SiteReport, error) {
	return g.Send(ctx, protocol.SiteRequest{Action: protocol.SiteGet})
}

// Await returns the first report for which done is true. With an error, it returns the last report that it had.
func (g *Group) Await(ctx context.Context, done func(protocol.SiteReport) bool) (last protocol.SiteReport, _ error) {
	for {
		report, err := g.Report(ctx)
		if err != nil {
			return last, err
		}
		last = report
		if done(report) {
			return last, nil
		}
		if !poll.Sleep(ctx, pollPause) {
			return last, ctx.Err()
		}
	}
}
