// Package switchover implements `holdfast switchover`. The leading sentinel decides whether a node can take over, and
// moves the master. This package asks it once, and reports what the sentinels then commit.
package switchover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// Options are the flags of the command.
type Options struct {
	To        string // the machine or node that is to become the master; if empty, the sentinels choose
	MayDiffer bool   // its data may differ from the master's
}

const (
	replyWait  = 12 * time.Second // a sentinel waits for a leader, and the leader for the node
	doubtWait  = 3 * time.Second  // for the effect of a request whose reply leaves it open
	resultWait = time.Minute
	pollEvery  = 50 * time.Millisecond
)

// ErrElsewhere is wrapped by the error for a switchover that has begun, and has ended at a third node.
var ErrElsewhere = errors.New("a failover or another switchover intervened")

const refused = "nothing was changed: "

// Run moves the master of g, and prints the result. It returns nil only if the wanted node is the master, without loss.
func Run(ctx context.Context, g *view.Group, o Options, out io.Writer) error {
	g.AwaitElection(ctx, func(g *view.Group) bool { return bestSentinel(g) != "" })
	to, err := check(g, o.To)
	if err != nil {
		return fmt.Errorf(refused+"%w", err)
	}
	doubt := request(ctx, g, to, o.MayDiffer)
	reply, _ := errors.AsType[resp.Error](doubt)
	switch code, text, _ := strings.Cut(string(reply), " "); {
	case code == "ISMASTER":
		fmt.Fprintln(out, text)
		return nil
	case code == "NOGOODSLAVE" && to == "":
		return fmt.Errorf(refused+"%s; name one with --to to learn why", text)
	case code == "NOGOODSLAVE" || view.IsRefusal(doubt):
		return errors.New(refused + text)
	}
	after, err := awaitMaster(ctx, g, doubt)
	if err != nil {
		return err
	}
	return outcome{g.Topology.Master.Addr, to, after.Master.Addr, doubt, recordOf(ctx, g, after.Epoch)}.report(out)
}

// request asks the leader, or else a sentinel that knows it, to begin the switchover.
func request(ctx context.Context, g *view.Group, to string, mayDiffer bool) error {
	args := []string{"SENTINEL", "FAILOVER", g.Name}
	if to != "" {
		args = append(args, "TO", to, fmt.Sprint(g.Topology.Epoch))
	}
	if to != "" && mayDiffer {
		args = append(args, "DIFFERING")
	}
	ctx, cancel := context.WithTimeout(ctx, replyWait)
	defer cancel()
	conn, err := view.DialSentinel(ctx, bestSentinel(g))
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Do(ctx, args...)
	return err
}

// bestSentinel returns the address of the leader, or of a sentinel that knows it, or "".
func bestSentinel(g *view.Group) (addr string) {
	for _, s := range g.Sentinels {
		if s.Leader == "" || !g.Monitors(s.Addr) {
			continue
		}
		if addr == "" || s.Leader == s.ID {
			addr = s.Addr
		}
	}
	return addr
}

// awaitMaster waits until a master serves in a later epoch. doubt is the error of the request, if any. The switchover
// may have begun despite it, as when the leader has changed.
func awaitMaster(ctx context.Context, g *view.Group, doubt error) (*topology.Topology, error) {
	for began := time.Now(); ; {
		t, err := view.AskTopology(ctx, g.Answering(), g.Name)
		switch {
		case err != nil:
		case t.Serves() && t.Epoch > g.Topology.Epoch:
			return t, nil
		case t.Phase == topology.Stable && doubt != nil && time.Since(began) > doubtWait:
			return nil, fmt.Errorf("no switchover has begun, and %s is still the master: %w", t.Master.Addr, doubt)
		default:
			err = errors.New(cmp.Or(t.Leaderless, t.Reason, "no new master serves yet"))
		}
		if time.Since(began) > resultWait || !poll.Sleep(ctx, pollEvery) {
			return nil, fmt.Errorf("the result is not known, and the sentinels continue on their own (see holdfast status): %w", err)
		}
	}
}

// recordOf returns the sentinels' record of the failover that began an epoch, or nil.
func recordOf(ctx context.Context, g *view.Group, epoch uint64) *view.Failover {
	for began := time.Now(); ; {
		all := slices.Concat(view.Failovers(ctx, g.Answering(), g.Name)...)
		if i := slices.IndexFunc(all, func(f view.Failover) bool { return f.Epoch == epoch }); i >= 0 {
			return &all[i]
		}
		if time.Since(began) > doubtWait || !poll.Sleep(ctx, pollEvery) {
			return nil
		}
	}
}

// outcome is how a switchover has ended.
type outcome struct {
	from, wanted, master string
	doubt                error
	record               *view.Failover
}

// report prints who the master is, and returns an error unless that is what the operator wanted.
func (o outcome) report(out io.Writer) error {
	text := o.master + " is the master instead of " + o.from
	if o.master == o.from {
		text = o.master + " is still the master"
	}
	if f := o.record; f != nil {
		text += fmt.Sprintf("; writes paused for %d ms", max(1, f.Ended.Sub(f.Began).Milliseconds()))
	}
	fmt.Fprintln(out, text)
	switch wanted := cmp.Or(o.wanted, "the replica"); {
	case o.record != nil && o.record.Loss != "":
		return errors.New("the switchover became a failover, and acknowledged writes may be lost: " + o.record.Loss)
	case o.master == o.wanted || o.wanted == "" && o.master != o.from:
		return nil
	case o.doubt != nil:
		return fmt.Errorf("%s has not taken over: %w", wanted, o.doubt)
	case o.master == o.from:
		return fmt.Errorf("%s has not taken over, because it failed or the replicas did not catch up in time: see holdfast status", wanted)
	default:
		return fmt.Errorf("%s is not the master, because %w: see holdfast status --history", wanted, ErrElsewhere)
	}
}
