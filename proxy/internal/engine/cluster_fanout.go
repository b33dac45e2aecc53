package engine

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/aggregate"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/nodeconn"
)

func init() {
	command.Each(func(cmd *command.Command) {
		if command.Named(cmd.Full) == cmd && cluster.HasPlan(cmd) {
			handleInCluster(fanOut, cmd.Full)
		}
	})
}

// fanout carries out the cluster.Plan of one request without keys, such as DBSIZE or CONFIG SET:
//
//  1. The masters get the request on the shared connections, so it is held through a failover.
//  2. If the plan includes the replicas, they get the request once every master has accepted it.
//  3. The replies are merged. The proxy then treats the result like the reply of a single master.
//
// The client's later requests wait until then.
type fanout struct {
	client  *client
	plan    cluster.Plan
	request cluster.Request
	frame   []byte
	muted   bool
	shards  []*shard
	got     partialReplies // from the first len(got.replies) shards
}

// fanOut is the clusterHandler of the commands that have a plan.
func fanOut(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	plan := cluster.PlanOf(cmd, args)
	if plan.Scope == cluster.Refused {
		return c.reply(appendError(plan.Refusal))
	}
	if !c.router.barrier() {
		return false
	}
	f := &fanout{
		client: c, plan: plan, frame: bytes.Clone(frame), muted: c.muted(), got: partialReplies{router: c.router},
		request: cluster.Request{Cmd: cmd, Args: copyArgs(args), Proto: c.proto()},
	}
	whenLayoutIsKnown(c.router, f.muted, f.start)
	return true
}

// whenLayoutIsKnown calls start as soon as the proxy knows a master of the cluster. Until then a PING is
// held in place of the request, and the client gets its error after hold-timeout.
func whenLayoutIsKnown(r *router, muted bool, start func()) {
	if len(r.view.active) > 0 {
		start()
		return
	}
	r.send(routedRequest{cmd: pingCommand, frame: resp.AppendCommand(nil, "PING"), read: true, muted: muted, onReply: func(reply []byte) []byte {
		if len(r.view.active) == 0 {
			return reply
		}
		start()
		return nil
	}})
}

func (f *fanout) start() {
	switch f.shards = f.targets(); {
	case f.plan.Urgent:
		f.askDirectly(masterAddrs(f.shards), nil)
	case f.plan.Partial:
		startInfoRound(f)
	case f.plan.Large:
		f.send(f.shards[0])
	default:
		for _, sh := range f.shards {
			f.send(sh)
		}
	}
}

// targets returns the shards that get the request. Masters without slots count, because they may be
// importing keys.
func (f *fanout) targets() (shards []*shard) {
	view := f.client.loop.cluster
	switch f.plan.Scope {
	case cluster.KeyOwner:
		if sh := view.owner(cluster.Slot([]byte(f.request.Args[2]))); sh != nil {
			return []*shard{sh}
		}
		fallthrough
	case cluster.OneMaster:
		return []*shard{f.client.router.keylessShard()}
	}
	for _, i := range view.layout.Masters() {
		shards = append(shards, view.shard(i))
	}
	return shards
}

func (f *fanout) send(sh *shard) {
	f.client.router.send(routedRequest{cmd: f.request.Cmd, frame: f.frame, shard: sh, read: !f.plan.Changes, muted: f.muted, onReply: f.receive})
}

var errKeysTooLarge = appendError("ERR the reply to KEYS would exceed the proxy's memory or output buffer limit: use SCAN, or a narrower pattern")

// receive takes the reply of the next master. It returns the client's reply, or nil if that is not ready.
func (f *fanout) receive(reply []byte) []byte {
	if f.plan.Large && int64(f.got.bytes+len(reply)) >= maxMergedReply(f.client) {
		reply = errKeysTooLarge
	}
	i := len(f.got.replies)
	f.got.add(f.shards[i].topology.Master.Addr, reply)
	if i+1 == len(f.shards) || f.plan.Large && f.got.replies[i].Failed() {
		return f.mastersAnswered(f.got.take())
	}
	if f.plan.Large && !f.client.closed {
		f.send(f.shards[i+1])
	}
	return nil
}

// maxMergedReply returns the size of reply at which a client risks being closed. Only half of a memory
// budget is available, because merging makes a copy.
func maxMergedReply(c *client) int64 {
	budgets := c.loop.engine.clientBudgets()
	limits := []int64{budgets[processBudget] / 2, budgets[configuredBudget] / 2, outputLimit(c).Hard}
	return slices.Min(slices.DeleteFunc(limits, func(limit int64) bool { return limit == 0 }))
}

// mastersAnswered returns the client's reply, or nil if it will be completed outside the event loop.
func (f *fanout) mastersAnswered(replies []cluster.Reply) []byte {
	eng, failed := f.client.loop.engine, slices.ContainsFunc(replies, cluster.Reply.Failed)
	switch {
	case !failed && f.plan.Scope == cluster.AllNodes:
		f.askDirectly(f.remainingNodes(replies), replies)
	case !failed && f.request.Cmd == infoCommand:
		f.finishInBackground(func() []byte {
			info, _ := resp.Parse(f.plan.Merge(f.request, replies))
			return resp.AppendVerbatim(nil, f.request.Proto, "txt", eng.describeClients(info.Text, eng.takeCensus()))
		})
	default:
		return f.observe(f.plan.Merge(f.request, replies))
	}
	return nil
}

// observe lets the proxy act on the merged reply, for example apply a CONFIG SET to itself. It returns the
// reply for the client.
func (f *fanout) observe(reply []byte) []byte {
	cmd := f.request.Cmd
	if f.plan.Changes && cmd.Parent != nil && cmd.Parent.Name == "function" {
		f.client.loop.cluster.order.publishers.forgetFunctions() // at once, for the requests that are pipelined behind this one
		f.client.loop.engine.eachLoop(func(l *loop) { l.cluster.order.publishers.forgetFunctions() })
	}
	if x := f.client.loop.engine.noticeFor(cmd, specOf(cmd).class, f.frame); x != nil && cmd != infoCommand {
		return x.rewrite(reply)
	}
	return reply
}

// finishInBackground suspends the client until work, which may block, has returned the merged reply.
func (f *fanout) finishInBackground(work func() []byte) {
	c := f.client
	c.suspend()
	c.loop.engine.tasks.Go(func(context.Context) {
		merged := work()
		c.loop.io.Post(func() { f.resume(f.observe(merged)) })
	})
}

// resume answers the suspended client.
func (f *fanout) resume(reply []byte) {
	c := f.client
	if !f.muted {
		c.write(reply)
	}
	c.proceed()
}

// standaloneReply returns the callback that makes one master's reply inside a transaction look like that
// of a standalone server, as fanOut does outside one. It returns nil if the request needs none.
func (t *transaction) standaloneReply(cmd *command.Command, args [][]byte, frame []byte) func([]byte) ([]byte, bool) {
	c := t.client
	if c.router == nil {
		return nil
	}
	plan := cluster.PlanOf(cmd, args)
	if plan.Scope != cluster.OneMaster {
		return nil
	}
	f := &fanout{client: c, frame: bytes.Clone(frame), request: cluster.Request{Cmd: cmd, Args: copyArgs(args), Proto: c.proto()}}
	return func(reply []byte) ([]byte, bool) {
		if reply[0] == '-' {
			return nil, false
		}
		return f.observe(plan.Merge(f.request, []cluster.Reply{{Frame: reply}})), true
	}
}

// Two kinds of fan-out cannot use the shared connections. A request for a replica would go to the master
// if the replica failed, and an urgent one would wait behind the request that it is meant to end. Both
// are rare, so they open a connection to each node, as the client's user.

const (
	// directTimeout limits a request on connections of its own.
	directTimeout = 3 * time.Second
	// urgentTimeout exceeds the five seconds for which a node that runs a script answers nobody by default.
	urgentTimeout = 10 * time.Second
	// maxDirectFanouts limits how many requests of one process have connections of their own at a time.
	maxDirectFanouts = 4
)

// nodesCheckLogin reports whether the proxy leaves it to the nodes to demand a password from a client that
// has not logged in. Its own check would wait on a shared connection, behind the script that an operator
// wants to kill. This is safe for an urgent request, whose new connections then carry no credentials.
func nodesCheckLogin(c *client, cmd *command.Command, args [][]byte) bool {
	return !c.loop.engine.requiresLogin() && !c.queues.key.cred.Login && c.access.certificateLogin == nil && cluster.PlanOf(cmd, args).Urgent
}

func masterAddrs(shards []*shard) []string {
	addrs := make([]string, len(shards))
	for i, sh := range shards {
		addrs[i] = sh.topology.Master.Addr
	}
	return addrs
}

// remainingNodes returns the nodes that have not replied yet: the replicas, and any that was promoted after
// its master replied. It leaves out those that are known to be down, or one dead replica would fail every
// application that sends CONFIG SET when it starts.
func (f *fanout) remainingNodes(masters []cluster.Reply) (addrs []string) {
	for i, sh := range f.shards {
		for _, n := range append([]topology.Node{sh.topology.Master}, sh.topology.Replicas...) {
			switch {
			case sh.retired, n.Addr == masters[i].Node:
			case n.Up:
				addrs = append(addrs, n.Addr)
			default:
				sh.loop.engine.log.Warn("a node is down and misses a command for all nodes: repeat the command when it is back",
					"command", cluster.Spelled(f.request.Cmd), "addr", n.Addr)
			}
		}
	}
	return addrs
}

// askDirectly sends the request to the nodes at addrs, and answers the client by merging the earlier
// replies with theirs.
func (f *fanout) askDirectly(addrs []string, earlier []cluster.Reply) {
	eng, user, timeout := f.client.loop.engine, f.client.queues.key.cred, directTimeout
	if f.plan.Urgent {
		timeout = urgentTimeout
	}
	f.finishInBackground(func() []byte {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		select {
		case eng.directFanouts <- struct{}{}:
			defer func() { <-eng.directFanouts }()
		case <-ctx.Done(): // every connection attempt below fails at once
		}
		replies := make([]cluster.Reply, len(addrs))
		var asking sync.WaitGroup
		for i, addr := range addrs {
			asking.Go(func() {
				link := eng.nodes.To(addr, user)
				defer link.Close()
				replies[i] = cluster.Reply{Node: addr, Frame: f.askNode(ctx, link)}
			})
		}
		asking.Wait()
		return f.plan.Merge(f.request, append(earlier, replies...))
	})
}

// askNode returns one node's reply to the request, or an error reply that says why there is none.
func (f *fanout) askNode(ctx context.Context, link *nodeconn.Conn) []byte {
	code, err := "UNAVAILABLE", link.Connect(ctx)
	if err == nil && f.request.Proto == 3 {
		_, err = link.Do(ctx, "HELLO", "3")
	}
	if err == nil {
		var v resp.Value
		if v, err = link.Do(ctx, f.request.Args...); err == nil {
			return aggregate.AppendValue(nil, f.request.Proto, v)
		}
		if f.plan.Changes {
			code = "UNKNOWN"
		}
	}
	if refusal, ok := errors.AsType[resp.Error](err); ok {
		return appendError(refusal.Error())
	}
	return appendError(code + " no reply from " + link.Addr + ": " + err.Error())
}
