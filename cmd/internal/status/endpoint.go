package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/view"
)

// endpointStatus holds the replies of proxies. Without Holdfast sentinels, they are the only components that
// can describe the back end.
type endpointStatus []view.Proxy

// The back ends that a proxy does not describe by itself.
const (
	holdfastBackEnd = "holdfast"
	unknownBackEnd  = "unknown" // no sentinel has answered the proxy yet
)

var (
	errNoShards    = errors.New("it is not a Holdfast proxy or a node of a group, or runs a release that does not say so")
	errNoSentinels = errors.New("it serves a Holdfast group, but has not named the sentinels, as releases up to 0.5.0 do not: " +
		"run the command on a machine of the group, or name them with --sentinel")
	errJustFound = errors.New("it serves a Holdfast group, but did not name the sentinels when it was first asked: run the command again")
)

// askEndpoint queries the proxies at addrs.
func askEndpoint(ctx context.Context, addrs []string) endpointStatus {
	return view.All(addrs, func(addr string) view.Proxy {
		p := view.DescribeProxy(ctx, addr)
		if p.Err == nil && p.BackEnd != "cluster" { // only in a cluster does an idle proxy poll every master
			p = view.InspectProxy(ctx, addr)
		}
		return checkBackEnd(p)
	})
}

// checkBackEnd gives p an error unless it is a proxy that can describe its back end.
func checkBackEnd(p view.Proxy) view.Proxy {
	switch {
	case p.Err != nil:
	case p.BackEnd == "":
		p.Err, p.Version = errNoShards, ""
	case p.BackEnd == holdfastBackEnd: // it has found its group since it was asked for it, or the floating address has moved
		p.Err = errJustFound
	}
	return p
}

// followsRedisSentinel reports whether one of the proxies follows redis-sentinel, and none of the sentinels
// is Holdfast's. During a move to Holdfast, status therefore describes the new group.
func followsRedisSentinel(ctx context.Context, proxies, sentinels []string) bool {
	follows := func(addr string) bool { return view.DescribeProxy(ctx, addr).BackEnd == "redis-sentinel" }
	isHoldfast := func(addr string) bool { return view.AskSentinel(ctx, addr).ID != "" }
	return slices.Contains(view.All(proxies, follows), true) && !slices.Contains(view.All(sentinels, isHoldfast), true)
}

// reportEndpoint prints the back end as the proxies see it, after waiting for it to be fully available.
func reportEndpoint(ctx context.Context, proxies []string, wait time.Duration, o Options, w io.Writer) error {
	missing := await(ctx, wait, func() error { return askEndpoint(ctx, proxies).missing() })
	r := askEndpoint(ctx, proxies).report()
	switch err := r.write(w, o); {
	case err != nil:
		return err
	case !r.Healthy:
		return ErrUnhealthy
	case missing != nil:
		return fmt.Errorf("after %v the back end is not fully available: %w", o.Wait, missing)
	}
	return nil
}

// findings collects what the proxies report.
func (e endpointStatus) findings() (all findings) {
	for _, p := range e {
		all.addExpired("proxy "+p.Addr, p.Err)
		for _, c := range p.Conditions {
			all.add("proxy "+p.Addr, c)
		}
	}
	return all
}

// missing returns nil if every proxy answers, none has a problem, and all replicas are up.
func (e endpointStatus) missing() error {
	for _, p := range e {
		if p.Err != nil {
			return fmt.Errorf("proxy %s: %w", p.Addr, p.Err)
		}
		for _, s := range p.Shards {
			if len(s.ReplicasDown) > 0 {
				return fmt.Errorf("the replica %s is down", s.ReplicasDown[0])
			}
		}
	}
	if problems := e.report().Problems; len(problems) > 0 {
		return fmt.Errorf("%s: %s", problems[0].From[0], problems[0].Text)
	}
	return nil
}

// report describes the back end as the first proxy that has answered sees it. It is healthy if all slots are served.
func (e endpointStatus) report() *report {
	r := newReport(e.findings())
	r.addProxies(nil, e)
	r.Latency = e.latency()
	r.Notes.addRefusals(&view.Group{Proxies: e})
	first := slices.IndexFunc(e, func(p view.Proxy) bool { return p.Err == nil })
	if first < 0 {
		r.Error = "no proxy describes the back end: start one, or name it with --proxy"
		return r
	}
	r.BackEnd, r.Shards, r.State = e[first].BackEnd, e[first].Shards, "impaired"
	if len(r.Problems) == 0 && r.BackEnd != unknownBackEnd {
		r.Healthy, r.State = true, "serving"
	}
	if len(r.Shards) == 1 {
		r.Master = r.Shards[0].Master
	}
	return r
}

func printEndpoint(w io.Writer, r *report) {
	if first := slices.IndexFunc(r.Proxies, func(p proxyRow) bool { return p.State == stateUp }); first < 0 {
		fmt.Fprintln(w, r.Error)
	} else {
		fmt.Fprintf(w, "%s behind %s: %s, %s\n", r.BackEnd, r.Proxies[first].Addr, r.State, count(int64(len(r.Shards)), "shard"))
		fmt.Fprintf(w, "  latency: %s\n", r.Latency.Summary)
	}
	printDigest(w, r.Digest)
	fmt.Fprint(w, r.Notes.lines("login"))
	printShards(w, r.Shards)
	printProxies(w, r.Proxies)
	printStages(w, r.Latency)
}

func printShards(w io.Writer, shards []view.Shard) {
	if len(shards) == 0 {
		return
	}
	t := table(w, "SHARD\tMASTER\tSTATE\tSLOTS\tMOVING\tREPLICAS")
	for _, s := range shards {
		state, replicas := "down", slices.Clone(s.Replicas)
		if s.Serving {
			state = "serving"
		}
		for _, addr := range s.ReplicasDown {
			replicas = append(replicas, addr+" (down)")
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%d\t%s\n", s.ID, cmp.Or(s.Master, "–"), state, s.Slots, s.Moving, cmp.Or(strings.Join(replicas, ", "), "–"))
	}
	t.Flush()
}
