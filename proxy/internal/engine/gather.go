package engine

import (
	"bytes"
	"context"
	"errors"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/peers"
	"holdfast/proxy/internal/tasks"
)

// gatheredCommand is a command whose reply covers all proxies of a group. Both functions run outside the event loops.
type gatheredCommand struct {
	// part returns one process's answer. caller is the asking client at its own proxy, and nil at the others.
	part func(eng *Engine, q peers.Question, caller *client) string
	// merge runs at the caller's proxy once the caller's rights are checked. It calls ask, and returns the reply.
	merge func(g *gathering) []byte
}

// gathered holds these commands by full name. route.exceptions must give those with a merge function the class Session.
var gathered map[string]gatheredCommand

func init() {
	gathered = map[string]gatheredCommand{
		"config|get":     {part: inForcePart}, // see gatherAs
		"client|list":    {part: listPart, merge: mergeList},
		"client|kill":    {part: killPart, merge: mergeKill},
		"client|unblock": {part: unblockPart, merge: mergeUnblock},
		"monitor":        {part: monitorPart},
		"quit":           {part: movingPart}, // see newMaster.hasClients
		"info":           {part: countPart},
		"slowlog|get":    {part: usagePart}, // see gatherAs
	}
}

const (
	// gatherWait is how long the proxies have to answer. It leaves time to reply within a second.
	gatherWait = 850 * time.Millisecond
	// arrivalWait is how long the new process of a reload delays its answer while the old one runs. The old one answers
	// at once, so a client on its way between them is seen by one of them or by both.
	arrivalWait = 400 * time.Millisecond
	// masterWait is how long CLIENT LIST, KILL and UNBLOCK wait for the next master. It is below the usual hold-timeout,
	// because an operator needs them in an outage too.
	masterWait = 5 * time.Second
)

// gathering is one client's request to all proxies.
type gathering struct {
	engine   *Engine
	caller   *client // only its loop may use the fields
	callerID int64
	args     []string
	proto    int
	key      sessionKey
	group    *topology.Topology
	shards   int // how many the caller's loop knows

	began      time.Time
	wait       time.Duration // for the proxies, and again for the sentinels
	alone      bool          // only this process is asked: the back end relays nothing, or the caller wants it so
	masterDown bool
	hangsUp    bool // the caller is closed after the reply
}

func newGathering(c *client, args [][]byte) *gathering {
	nq := c.queues.anyMaster()
	relays := c.loop.engine.source.GroupID() != "" || c.loop.engine.peers.Name() != ""
	if nq.ready() {
		relays = nq.conn.hello.Can(protocol.CapRelease030)
	}
	return &gathering{engine: c.loop.engine, caller: c, callerID: c.id, args: copyArgs(args), proto: c.proto(), key: c.queues.key,
		group: nq.shard.topology, shards: len(c.loop.shards), began: time.Now(), wait: gatherWait, alone: !relays, masterDown: lacksMaster(nq)}
}

// lacksMaster does not rely on isDown alone: an idle node queue still has the failure of the previous master.
func lacksMaster(nq *nodeQueue) bool {
	return nq.isDown() && (!nq.shard.serves || !nq.loop.engine.peers.Enlisted())
}

// gatherAs serves a command that no node knows, and that therefore has no ACL rule. It needs the right to the GET
// subcommand of parent, and travels as the arguments of that, so that the master can check the right.
func gatherAs(parent string, c *client, args [][]byte, merge func(*gathering) []byte) bool {
	if pass, done := screenLogin(c, nil, args, false); !pass || c.pending > 0 {
		return done
	}
	switch {
	case c.tx.inMulti:
		return c.tx.reject(nil, appendError("ERR Command not allowed inside a transaction"))
	case c.onlySubscriber():
		return c.reply(onlySubscribersCommands(args))
	case !c.access.permissionKnown:
		master := c.queues.anyMaster()
		c.ask(master, false, func(frame []byte) {
			if c.access.permissionKnown = true; frame == nil {
				c.access.refusal = master.unavailableReply()
			} else if frame[0] == '-' && !bytes.HasPrefix(frame, []byte("-BUSY ")) { // a disabled command must not admit everyone
				c.access.refusal = bytes.Clone(frame)
			}
		}, parent, "GET", "0").client = c
		return false
	}
	if refusal := c.access.takePermission(); refusal != nil {
		return c.reply(refusal)
	}
	return newGathering(c, append(byteArgs([]string{parent, "GET"}), args...)).start(merge)
}

// start replies with the result of merge. The caller, which must have no pending requests, waits until then.
func (g *gathering) start(merge func(*gathering) []byte) bool {
	c := g.caller
	c.suspend()
	g.engine.tasks.Go(func(context.Context) {
		reply := merge(g)
		c.loop.io.Post(func() {
			c.proceed()
			if c.reply(reply); g.hangsUp {
				c.closeWhenAnswered()
			}
		})
	})
	return true
}

// ask returns the answers of all proxies to the caller's request, and names those without one. As soon as the answers
// are enough, the other proxies do not matter.
func (g *gathering) ask(step string, enough func(peers.Result) bool) peers.Result {
	r := g.askEnlisted(step, enough)
	switch {
	case enough(r):
		r.Gaps, r.Unasked = nil, false
	case !g.alone:
		ctx, cancel := context.WithTimeout(g.engine.tasks.Context(), g.wait)
		defer cancel()
		g.engine.peers.AddAbsent(ctx, g.engine.cfg.Group, &r)
	}
	return r
}

// askSettled runs ask, which must be repeatable, once a master serves and the proxies have reached it. It asks again if
// a change of master has disturbed the answer. After masterWait, it returns what it can get.
func (g *gathering) askSettled(ask func() peers.Result) peers.Result {
	eng := g.engine
	for !g.alone && eng.peers.Name() != "" && g.mayWait() {
		eng.sumLoops(func(l *loop) int {
			if sh := l.anyShard(); l == g.caller.loop {
				g.group, g.masterDown = sh.topology, !sh.serves || !eng.peers.Enlisted()
			}
			return 0
		})
		m := eng.masters.newMaster(0)
		if g.masterDown && g.group != nil && g.group.Serves() && time.Since(g.began) > gatherWait && !m.isRecent() { // no change of master is the cause
			break
		}
		if !g.masterDown && !m.lacksClients() {
			if r := ask(); !r.Unasked && eng.peers.Enlisted() && m == eng.masters.newMaster(0) || !g.mayWait() {
				return r
			}
		}
		time.Sleep(firstRetry)
	}
	return ask()
}

func (g *gathering) mayWait() bool {
	return time.Since(g.began) < min(masterWait, g.engine.cfg.HoldTimeout) && g.engine.tasks.Context().Err() == nil
}

// needAll makes ask wait for every proxy.
func needAll(peers.Result) bool { return false }

// askEnlisted is ask without the sentinels, so it overlooks the proxies that the master does not know.
func (g *gathering) askEnlisted(step string, enough func(peers.Result) bool) peers.Result {
	eng, q := g.engine, peers.Question{Step: step, Args: g.args}
	if g.alone {
		return eng.peers.Alone(eng.partOf(q, g.caller))
	}
	own := func() string { return eng.partAfterArrivals(q, g.caller) }
	if g.masterDown {
		return eng.peers.Alone(own(), peers.Gap{Why: peers.NoMaster})
	}
	ctx, cancel := context.WithTimeout(eng.tasks.Context(), g.wait)
	defer cancel()
	return eng.peers.Ask(ctx, g.send, q, own, enough)
}

// send is the peers.Sender. It uses the caller's link, because its password may no longer be valid for a new one.
func (g *gathering) send(ctx context.Context, args ...string) (resp.Value, error) {
	l := g.caller.loop
	return l.request(ctx, func() *nodeQueue { return l.queueSetFor(g.key).anyMaster() }, args...)
}

// request sends args at most once on the node queue that via returns, and waits for the reply. Only via runs on the loop.
func (l *loop) request(ctx context.Context, via func() *nodeQueue, args ...string) (resp.Value, error) {
	ctx, fail := context.WithTimeout(ctx, max(l.engine.cfg.HoldTimeout, gatherWait))
	defer fail()
	replies := make(chan resp.Value, 1)
	l.io.Post(func() {
		via().pushOwn(resp.AppendCommand(nil, args...), 1, func(frame []byte) {
			v, _ := resp.Parse(frame)
			tasks.TrySend(replies, v)
		}, fail)
	})
	select {
	case v := <-replies:
		return v, v.Err()
	case <-ctx.Done():
		return resp.Value{}, errors.New("the master did not answer")
	}
}

// AnswerPeers answers the questions of the other proxies of a group until ctx is done.
func (eng *Engine) AnswerPeers(ctx context.Context, group *topology.Watch) {
	nodeconn.Follower{Nodes: eng.peers.Nodes, Timeout: eng.cfg.ConnectTimeout, Retry: 250 * time.Millisecond, Use: eng.peers.Serve}.Run(ctx, group)
}

func (eng *Engine) partAfterArrivals(q peers.Question, caller *client) string {
	for began := time.Now(); eng.reload.adopting.Load() && q.Step != countStep && time.Since(began) < arrivalWait; {
		time.Sleep(arrivalRetry)
	}
	return eng.partOf(q, caller)
}

func (eng *Engine) partOf(q peers.Question, caller *client) string {
	if cmd := command.Find(byteArgs(q.Args)); cmd != nil && gathered[cmd.Full].part != nil {
		return gathered[cmd.Full].part(eng, q, caller)
	}
	return ""
}

func byteArgs(words []string) (args [][]byte) {
	for _, w := range words {
		args = append(args, []byte(w))
	}
	return args
}
