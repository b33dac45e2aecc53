package engine

import (
	"slices"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/catalog"
)

// learner finds out how to route the commands that are not built into the proxy. Each loop has one.
//
//  1. The first request for such a command waits while the proxy sends COMMAND INFO to a master. A
//     Holdfast node is not asked, because it has the same commands as the proxy.
//  2. A description is kept until the proxy reconnects to a master, or one reports another version or modules.
//  3. That the master lacks a command is remembered only briefly, since a module can be loaded at any time.
//  4. A command without a description is treated as a write to any key.
//  5. HIMPORT is refused. It keeps state in its connection, which its description does not show.
type learner struct {
	loop     *loop
	commands catalog.Catalog
}

// undescribed records that the query for a client's command has returned no description.
type undescribed struct {
	name    string
	at      uint64
	refusal []byte // the reply to the request that waited for the query; nil if it is to be forwarded
}

// undescribedFor is how long a client may repeat an unknown command without causing another query, in ms.
const undescribedFor = 100

// describe returns the description of a command that is not built in, or nil if there is none. If pass is
// false, the request must not be routed: it has been answered (done) or has to wait.
func (n *learner) describe(c *client, args [][]byte) (cmd *command.Command, pass, done bool) {
	eng := n.loop.engine
	if cmd = n.commands.Find(args); cmd != nil || len(args[0]) > catalog.MaxName || n.loop.anyShard().masterIsNative() {
		return cmd, true, false
	}
	if u := c.undescribed; u != nil && u.name == string(args[0]) && eng.clock.coarse()-u.at <= undescribedFor {
		if u.refusal == nil {
			return nil, true, false
		}
		c.undescribed = nil
		n.loop.stats.Unavailable++
		return nil, false, refuse(c, nil, u.refusal)
	}
	if in, known := c.access.mayEnter(false); !in {
		return nil, false, known && demandLogin(c)
	}
	switch by := n.askerFor(c.queues); {
	case is(args[0], "himport"):
		return nil, false, refuse(c, nil, errHimport)
	case by == nil && eng.sharded:
		return nil, false, refuse(c, nil, errNotDescribed)
	case by == nil:
		return nil, true, false
	case c.pending == 0:
		n.ask(c, by, string(args[0]))
	}
	return nil, false, false
}

var errHimport = appendError("ERR HIMPORT is not supported through the proxy, because it keeps state in a connection that clients share: use HSET, or connect to the master directly")

var errNotDescribed = appendError("ERR unknown command, and the proxy may not ask the cluster where its keys are: allow the proxy's auth-user +command|info")

// askerFor returns the connections on which to run COMMAND INFO for a session: its own or those of the
// proxy's user. It returns nil if both users were recently denied the command.
func (n *learner) askerFor(session *queueSet) *queueSet {
	eng := n.loop.engine
	askers := []*queueSet{session, n.loop.queueSetFor(sessionKey{Selection: defaults, cred: eng.own})}
	if eng.own.Login && !session.rights.all { // spare a restricted user an entry in ACL LOG
		slices.Reverse(askers)
	}
	for _, s := range askers {
		if !s.describing.isFresh(eng) {
			return s
		}
	}
	return nil
}

// ask suspends the client's request until a master has answered COMMAND INFO name.
func (n *learner) ask(c *client, by *queueSet, name string) {
	eng, master, began := n.loop.engine, by.anyMaster(), time.Now()
	c.ask(master, false, func(frame []byte) {
		reply, _ := resp.Parse(frame)
		switch {
		case n.commands.Learn(name, reply):
		case isAuthError(reply) || strings.HasPrefix(reply.Text, "ERR unknown"):
			by.describing = eng.denial()
		case frame == nil && time.Since(began) > eng.cfg.HoldTimeout/2: // the request must not wait for a master a second time
			c.undescribed = &undescribed{name, eng.clock.coarse(), master.unavailableReply()}
		default:
			c.undescribed = &undescribed{name, eng.clock.coarse(), nil}
		}
	}, "COMMAND", "INFO", name)
}

// mayMoveElements reports whether a blocking command may write to another key when it is woken.
func mayMoveElements(cmd *command.Command) bool {
	return cmd.Name == "blmove" || cmd.Name == "brpoplpush" || specs[cmd.ID].cmd != cmd && !cmd.Has(command.ReadOnly)
}
