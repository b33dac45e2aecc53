package engine

import (
	"cmp"
	"context"
	"sync"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/aggregate"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/route"
)

// INFO, SLOWLOG, ACL LOG and LATENCY report a server's activity. Clients see the group as one server, but replicas
// do part of the work. So the proxy queries:
//
//  1. the master, on the client's behalf. If it returns an error, that is the reply;
//  2. the replicas, as the client's user. Those that exceed monitor.StatsTimeout are omitted.
//
// The client's further requests wait until the merged reply is ready. Inside a transaction only the
// master is queried.

// groupQuery is a client's request for statistics, such as INFO, whose reply has to cover the master
// and all replicas. The replicas are queried after the master has replied.
type groupQuery struct {
	engine  *Engine
	group   *topology.Topology
	as      nodeconn.Credentials
	proto   int
	args    []string
	proxies *gathering
	master  resp.Value // the master's reply
}

// groupAnswers holds the functions that build merged replies, by command ID. They run outside the event
// loop.
var groupAnswers = byID(map[string]func(q *groupQuery) []byte{
	"info": answerInfo, "config|resetstat": answerResetStat, "acl|log": answerACLLog,
	"slowlog|get": answerSlowlog, "slowlog|len": answerSlowlogLen, "slowlog|reset": answerLogReset,
	"latency|latest": mergedBy(aggregate.LatencyLatest), "latency|history": mergedBy(aggregate.LatencyHistory),
	"latency|histogram": answerHistogram, "latency|reset": mergedBy(aggregate.LatencyReset),
})

// aggregates reports whether the proxy merges its own or the replicas' statistics into the master's
// reply to cmd. cmd may be nil.
func (sh *shard) aggregates(cmd *command.Command) bool {
	switch {
	case cmd == nil || groupAnswers[cmd.ID] == nil:
		return false
	case cmd == aclLogCommand, sh.isGroup() && cmd.Parent != nil && cmd.Parent.Name == "slowlog": // other proxies may read at replicas
		return sh.isGroup() && sh.topology != nil && len(sh.topology.Replicas) > 0
	}
	return cmd == infoCommand || sh.loop.engine.readsAtReplicas(sh.topology)
}

// readsAtReplicas reports whether the topology t has replicas and the read policy lets them serve
// reads. t may be nil.
func (eng *Engine) readsAtReplicas(t *topology.Topology) bool {
	return eng.policy != route.MasterOnly && t != nil && len(t.Replicas) > 0
}

// askGroup sends a statistics request to the master. The command's function in groupAnswers then
// builds the client's reply from the master's reply and those of the replicas.
func (c *client) askGroup(pool *queuePool, cmd *command.Command, args [][]byte, frame []byte) bool {
	if c.pending > 0 {
		return false
	}
	nq := cmp.Or(c.dedicated, pool.master)
	if ok, expired := c.fitsHold(nq); !ok {
		return expired && c.replyUnavailable(nq)
	}
	eng, muted := c.loop.engine, c.muted()
	q := &groupQuery{engine: eng, as: c.queues.key.cred, proto: c.proto(), args: copyArgs(args)}
	if _, counts := integer(args[len(args)-1]); cmd == aclLogCommand && (len(args) == 2 || len(args) == 3 && counts) {
		frame = resp.AppendCommand(nil, wholeACLLog...) // an older entry may add to the count of a replica's newer one
	}
	c.suspend()
	x := &extra{showsNoData: true, onFail: c.proceed, onReply: func(frame []byte) ([]byte, bool) {
		var err error
		q.group = pool.shard.topology
		if q.master, err = resp.Parse(frame); err != nil || q.master.Err() != nil || c.closed {
			c.proceed()
			return nil, false
		}
		q.proxies = newGathering(c, byteArgs(q.args[:1]))
		eng.tasks.Go(func(context.Context) {
			reply := groupAnswers[cmd.ID](q)
			c.loop.io.Post(func() {
				if !muted {
					c.write(reply)
				}
				c.proceed()
			})
		})
		return nil, true
	}}
	c.loop.stats.countRequest(nq, route.MasterRead)
	c.enqueue(nq, entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindRead, extra: x, noReply: muted}, frame)
	return true
}

// askReplicas sends a request to all replicas that are up, and returns the successful replies that
// arrive within monitor.StatsTimeout.
func (q *groupQuery) askReplicas(args ...string) (answers []aggregate.Reply) {
	ctx, cancel := context.WithTimeout(context.Background(), monitor.StatsTimeout)
	defer cancel()
	heard := make([]*aggregate.Reply, len(q.group.Replicas))
	var asking sync.WaitGroup
	for i, n := range q.group.Replicas {
		if !n.Up {
			continue
		}
		asking.Go(func() {
			link := q.engine.nodes.To(n.Addr, q.as)
			defer link.Close()
			if v, err := link.Do(ctx, args...); err == nil {
				heard[i] = &aggregate.Reply{Index: q.place(n.Addr), Replica: true, Value: v}
			}
		})
	}
	asking.Wait()
	for _, a := range heard {
		if a != nil {
			answers = append(answers, *a)
		}
	}
	return answers
}

// askAll returns the master's reply, which has already been received, followed by the replicas'
// replies to args.
func (q *groupQuery) askAll(args ...string) []aggregate.Reply {
	return append([]aggregate.Reply{{Index: q.place(q.group.Master.Addr), Value: q.master}}, q.askReplicas(args...)...)
}

// place returns a node's index among the group's sorted addresses. It is the same on all proxies, and
// changes only when nodes join or leave.
func (q *groupQuery) place(addr string) (place int) {
	if q.group.Master.Addr < addr {
		place++
	}
	for _, n := range q.group.Replicas {
		if n.Addr < addr {
			place++
		}
	}
	return place
}

func answerInfo(q *groupQuery) []byte {
	info := q.engine.groupCount.addTo(q.master.Text, q.proxies, func(info string) string {
		if q.engine.readsAtReplicas(q.group) {
			return q.engine.monitor.Totals.Complete(info)
		}
		return info
	})
	return resp.AppendVerbatim(nil, q.proto, "txt", q.engine.describeClients(info, q.engine.takeCensus()))
}

func answerResetStat(q *groupQuery) []byte {
	q.askReplicas(q.args...)
	q.engine.monitor.Totals.Reset()
	q.engine.counters.store(nil)
	return ok
}

func answerLogReset(q *groupQuery) []byte {
	q.askReplicas(q.args...)
	return ok
}

// limit returns how many entries SLOWLOG GET or ACL LOG asks for.
func (q *groupQuery) limit() int {
	limit := int64(10)
	if len(q.args) > 2 {
		limit, _ = integer([]byte(q.args[2])) // it has been validated
	}
	return int(limit)
}

func answerSlowlog(q *groupQuery) []byte {
	return aggregate.Slowlog(q.askAll("SLOWLOG", "GET", "-1"), q.limit(), q.proto)
}

var aclLogCommand, wholeACLLog = command.Named("acl|log"), []string{"ACL", "LOG", "2147483647"}

func answerACLLog(q *groupQuery) []byte {
	if q.master.Kind == '+' {
		return answerLogReset(q)
	}
	return aggregate.GroupACLLog(q.askAll(wholeACLLog...), q.limit(), q.proto)
}

func answerSlowlogLen(q *groupQuery) []byte {
	return aggregate.SlowlogLen(q.master.Int, q.askReplicas("SLOWLOG", "GET", "-1"))
}

func answerHistogram(q *groupQuery) []byte {
	return aggregate.LatencyHistogram(q.askAll(q.args...), q.proto)
}

// mergedBy returns a handler that sends the client's request to all nodes and merges their replies.
func mergedBy(merge func([]aggregate.Reply) []byte) func(*groupQuery) []byte {
	return func(q *groupQuery) []byte { return merge(q.askAll(q.args...)) }
}
