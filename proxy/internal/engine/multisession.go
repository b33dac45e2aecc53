package engine

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/backend/netio/bufpool"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/subscriber"
)

// A transaction may contain commands that read or change the state of the client's connection. The
// rules:
//
//  1. Commands that change state kept by the node (SELECT, SUBSCRIBE, CLIENT TRACKING …) run on the
//     node, in order with the other commands, on a connection that the client has to itself. From the
//     reply to EXEC the proxy learns what has changed.
//  2. Commands that concern state kept by the proxy (CLIENT SETNAME, HELLO …) are not sent to the node.
//     The proxy executes them after EXEC has succeeded, and inserts their replies into the EXEC reply.
//  3. The client's next requests wait until the EXEC reply is complete.

// execPart is a command in a transaction that needs work by the proxy when the reply to EXEC arrives:
// the proxy either executes the command itself or inspects the node's reply to it.
type execPart struct {
	place   int // number of node replies that precede this command's reply
	cmd     *command.Command
	args    [][]byte
	onReply func(frame []byte) (instead []byte, replace bool) // inspects or replaces the node's reply; nil if the proxy executes the command itself
}

// add puts a command into the transaction.
func (t *transaction) add(cmd *command.Command, k route.Class, args [][]byte, frame []byte) {
	c := t.client
	t.notePrerequisite(cmd, args)
	t.commands++
	t.bytes += len(frame)
	if guard := t.slotGuardFor(cmd, args); guard != nil {
		t.addSlotGuard(guard)
	}
	p := execPart{place: t.frameCount, cmd: cmd, onReply: t.standaloneReply(cmd, args, frame)}
	switch {
	case p.onReply != nil:
	case k == route.Subscribe && c.shared == nil && c.router == nil:
		t.addSubscribe(cmd, args)
		return
	case k == route.Subscribe, k == route.Monitor, k == route.Session && !executedByNode(cmd), t.runsAfterExec(cmd):
		for _, a := range args {
			p.args = append(p.args, bytes.Clone(a))
		}
		t.parts = append(t.parts, p)
		return
	case cmd == selectCommand && c.router != nil: // in a cluster, it names the current database
	case cmd == selectCommand:
		p.onReply, t.keys = t.databaseSelected(args), freshness.AnyKey
	case k == route.Tracking:
		p.onReply = c.settingChanged(cmd, args)
	case k == route.Caching && cmd != cachingCommand && c.redirection() == nil && c.queues.key.tracker != nil:
		p.onReply = new(redirection).describe // hides the redirection to the tracker's feed
	case k == route.Caching && cmd != cachingCommand && c.redirection() != nil:
		p.onReply = trackingState(c).observe(cmd).onReply
	case k == route.Block:
		p.onReply = c.wait.guard(cmd)
	default:
		if x := c.loop.engine.noticeFor(cmd, k, frame); x != nil {
			p.onReply = x.onReply
		}
	}
	t.changesConnection = t.changesConnection || cmd == selectCommand && c.router == nil || k == route.Tracking
	t.addRequest(p, frame)
}

// addRequest appends frame to the requests that are sent to the node at EXEC. If p.onReply is set, it
// also stores p, so that the callback receives this request's element of the EXEC reply.
func (t *transaction) addRequest(p execPart, frame []byte) {
	if p.onReply != nil {
		t.parts = append(t.parts, p)
	}
	t.frames = append(bufpool.Grow(t.frames, len(frame)), frame...)
	t.frameCount++
}

var selectCommand = command.Lookup([]byte("select"))

// executedByNode reports whether cmd, which the proxy normally answers itself, is sent to the node
// when it is part of a transaction.
func executedByNode(cmd *command.Command) bool {
	return cmd == pingCommand || cmd == unwatchCommand || cmd == selectCommand || cmd.Name == "echo"
}

func (t *transaction) databaseSelected(args [][]byte) func([]byte) ([]byte, bool) {
	c := t.client
	db, _ := integer(args[1])
	return observe(func(reply []byte) {
		if reply[0] == '+' {
			key := c.queues.key
			key.DB = int(db)
			c.dedicated.join(c.loop.queueSetFor(key))
			c.moveTo(c.loop.queueSetFor(key))
		}
	})
}

// addSubscribe adds a command of the SUBSCRIBE family to the transaction. Redis sends one reply per
// channel, so with several channels the EXEC reply would have more elements than its header announces.
// The command is therefore split into one request per channel, which keeps the EXEC reply well-formed
// for execAnswered to parse.
func (t *transaction) addSubscribe(cmd *command.Command, args [][]byte) {
	t.changesConnection = true
	what, names := subscriber.Changes[cmd.Name], args[1:]
	if len(names) == 0 {
		names = t.namesAfterMulti(what.Kind)
	}
	for _, name := range names {
		name := string(name)
		t.addRequest(execPart{place: t.frameCount, cmd: cmd, args: [][]byte{[]byte(name)}, onReply: observe(func(reply []byte) {
			if nq := t.client.dedicated; reply[0] != '-' {
				nq.mirror.topics.Apply(what, name)
				nq.restorer.Mark(protocol.Cursor{}) // the cursor belongs to other subscriptions; the next one follows
			}
		})}, resp.AppendCommand(nil, cmd.Name, name))
	}
	if len(names) == 0 {
		t.addRequest(execPart{}, resp.AppendCommand(nil, cmd.Name))
	}
}

// namesAfterMulti returns the channels or patterns that the client will be subscribed to after the
// commands queued so far have been executed.
func (t *transaction) namesAfterMulti(kind subscriber.Kind) [][]byte {
	var after subscriber.Topics
	if m := t.client.mirror(); m != nil {
		after[kind] = m.topics[kind].Clone()
	}
	for _, p := range t.parts {
		if what, is := subscriber.Changes[p.cmd.Name]; is && what.Kind == kind {
			after.Apply(what, string(p.args[0]))
		}
	}
	return after.Names()[kind]
}

// awaitExec suspends the client until the function that it returns has been given the reply to EXEC.
func (t *transaction) awaitExec(muted bool) func(reply []byte) []byte {
	c, parts, commands, prerequisite := t.client, t.parts, t.commands, t.hasPrerequisite
	c.suspend()
	return func(reply []byte) []byte {
		c.leaving = c.leaving || prerequisite && isOwnError(reply) // a cluster's router does not look at extra.prerequisite
		return t.execAnswered(parts, commands, reply, muted)
	}
}

// execAnswered handles the node's reply to EXEC. If a command has a callback in the parts slice, the
// callback receives that command's result. If the proxy must execute some of the commands itself,
// execAnswered withholds the reply, and complete finishes it later.
func (t *transaction) execAnswered(parts []execPart, commands int, frame []byte, muted bool) []byte {
	c := t.client
	c.proceed()
	if c.closed {
		return frame
	}
	defer c.giveBackDedicated()
	if frame[0] != '*' || frame[1] == '-' { // nothing was executed, or the outcome is unknown
		for _, p := range parts {
			if p.onReply != nil {
				p.onReply(errAborted)
			}
		}
		return frame
	}
	x := &execCompletion{muted: muted}
	reply := resp.AppendArray(nil, commands)
	_, rest := cutLine(frame)
	var replies resp.Replies
	for place := 0; ; place++ {
		for ; len(parts) > 0 && parts[0].place == place && parts[0].onReply == nil; parts = parts[1:] {
			x.parts, x.before = append(x.parts, parts[0]), append(x.before, reply)
			reply = nil
		}
		n, err := replies.Next(rest)
		if n == 0 || err != nil {
			break
		}
		one := rest[:n]
		if rest = rest[n:]; len(parts) > 0 && parts[0].place == place {
			if other, replace := parts[0].onReply(one); replace {
				one = other
			}
			parts = parts[1:]
		}
		reply = append(reply, one...)
	}
	if len(x.parts) == 0 {
		return reply
	}
	x.last = reply
	c.completion = x
	return nil
}

// execCompletion holds the partly assembled reply to EXEC while the proxy executes the commands of the
// transaction that it handles itself, such as CLIENT SETNAME.
type execCompletion struct {
	parts    []execPart
	before   [][]byte // before[i] holds the node's replies that go directly before the reply to parts[i]
	last     []byte   // the node's replies that follow the last command that the proxy executes
	reply    []byte   // the reply assembled so far
	messages []byte   // Pub/Sub messages to deliver after the reply to EXEC
	muted    bool
}

// complete runs the commands of a transaction that the proxy executes itself, such as CLIENT
// SETNAME, in order. It returns early if a command has to wait. After the last command it sends the
// reply to EXEC.
func (t *transaction) complete() {
	c, x := t.client, t.client.completion
	for c.pending == 0 && !c.awaitsAnswer && !c.closed {
		if len(x.parts) == 0 {
			c.completion = nil
			if !x.muted {
				c.write(append(x.reply, x.last...))
			}
			c.write(x.messages)
			return
		}
		p := x.parts[0]
		x.reply = append(x.reply, x.before[0]...)
		x.before[0] = nil // these replies must not be appended again if the command is retried
		if done := t.executeOwn(p); !done {
			return
		}
		x.parts, x.before = x.parts[1:], x.before[1:]
	}
}

func (t *transaction) executeOwn(p execPart) bool {
	c := t.client
	switch route.ClassOf(p.cmd) {
	case route.Subscribe:
		return c.shared.orNew(c).change(p.cmd, p.args)
	case route.Monitor:
		return c.reply(appendError("ERR MONITOR isn't allowed for DENY BLOCKING client"))
	}
	if p.cmd.Has(command.PubSub) {
		return routePubSub(c, p.cmd, p.args, resp.AppendRequest(nil, p.args))
	}
	return c.serve(p.cmd, p.args)
}
