package proxy

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// session is what a client has said about its connection: all that a single server would
// remember of it.
type session struct {
	id            int64
	upstreams     *upstreamSet // those of its protocol, user and database
	name          string
	libName       string
	libVersion    string
	authenticated bool // it has logged in, or connected when that was not necessary
	leaving       bool // after QUIT or an error: nothing more is read
	repliesOff    bool // CLIENT REPLY OFF
	skipReplies   int  // so many replies are left out after CLIENT REPLY SKIP
	noEvict       bool // CLIENT NO-EVICT: the proxy evicts nobody, and only lists it
	transaction
}

// proto is the protocol version of the session.
func (s *session) proto() int { return s.upstreams.key.proto }

// handlers answer the commands that belong to the session, by command id. They return false,
// and have done nothing, when the request has to wait for the replies to earlier ones.
var handlers = byID(map[string]func(c *client, args [][]byte) bool{
	"ping": (*client).ping, "echo": (*client).echo, "quit": (*client).quit, "reset": (*client).reset,
	"hello": (*client).hello, "auth": (*client).auth, "select": (*client).selectDB,
	"multi": (*client).multiBegin, "exec": (*client).exec, "discard": (*client).discard,
	"watch": (*client).watch, "unwatch": (*client).unwatch, "info": answerConditions,

	"client":    (*client).clientUnknown,
	"client|id": (*client).clientID, "client|getname": (*client).clientGetName,
	"client|setname": (*client).clientSetName, "client|setinfo": (*client).clientSetInfo,
	"client|info": (*client).clientInfo, "client|list": (*client).clientList, "client|kill": (*client).clientKill,
	"client|reply": (*client).clientReply, "client|no-evict": (*client).clientNoEvict, "client|help": (*client).clientHelp,
	"client|unblock": (*client).clientUnblock,
})

// byID returns the functions for commands, which named has by full name, by command id.
func byID[F any](named map[string]F) []F {
	all := make([]F, command.Count)
	for _, c := range command.All {
		all[c.ID] = named[c.Full]
		for _, s := range c.Subs {
			all[s.ID] = named[s.Full]
		}
	}
	return all
}

// serve answers a request that belongs to the session.
func (c *client) serve(cmd *command.Command, args [][]byte) bool {
	if !c.answer(cmd, args) {
		return false
	}
	c.askedInVain = false
	return true
}

func (c *client) answer(cmd *command.Command, args [][]byte) bool {
	if !cmd.ArityOK(len(args)) {
		c.abortTransaction()
		return c.reply(wrongArity(cmd))
	}
	if refusal, known := c.checkPermission(cmd, args); refusal != nil {
		c.abortTransaction()
		return c.reply(refusal)
	} else if !known {
		return false
	}
	if c.completion == nil && c.onlySubscriber() {
		if answer := c.whileSubscribed(cmd, args); answer {
			return true
		}
	}
	c.loop.stats.local++
	return handlers[cmd.ID](c, args)
}

// whileSubscribed answers a subscriber that speaks RESP2, except for the two commands that end
// the subscription.
func (c *client) whileSubscribed(cmd *command.Command, args [][]byte) bool {
	switch cmd.Name {
	case "quit", "reset":
		return false
	case "ping": // in the form that subscribers get
		if c.dedicated == nil {
			pong := resp.AppendBulkString(resp.AppendArray(nil, 2), "pong")
			return c.reply(resp.AppendBulk(pong, bytes.Join(args[1:], nil)))
		}
		return c.enqueueDedicated(c.dedicated, entry{repliesLeft: 1, cmd: cmd, kind: kindRead}, resp.AppendRequest(nil, args))
	}
	return c.reply(onlySubscribersCommands(args))
}

func onlySubscribersCommands(args [][]byte) []byte {
	name := string(args[0])
	if cmd := command.Find(args); cmd != nil {
		name = cmd.Full
	}
	return appendError("ERR Can't execute '" + name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
}

// ping is answered here, unless the master has to see it (masterSees) or has been executing one request
// for long. Then the master answers, with -BUSY when a single server would do so.
func (c *client) ping(args [][]byte) bool {
	if n := c.loop.busyMaster(); n == nil && c.current == nil && c.loop.proxy.masterSees.everything(c.loop.proxy) {
		return c.send(c.upstreams.master, pingCommand, classMaster, noKeys, resp.AppendRequest(nil, args))
	} else if n != nil && c.current == nil {
		x := &extra{onReply: func(frame []byte) ([]byte, bool) {
			n.answersBusy = bytes.HasPrefix(frame, []byte("-BUSY "))
			return nil, false
		}}
		c.enqueue(c.upstreams.master, entry{client: c, repliesLeft: 1, cmd: pingCommand, kind: kindRead, extra: x, noReply: c.muted()}, resp.AppendRequest(nil, args))
		return true
	}
	switch {
	case len(args) > 2:
		return c.reply(appendError("ERR wrong number of arguments for 'ping' command"))
	case len(args) == 2:
		return c.reply(resp.AppendBulk(nil, args[1]))
	}
	return c.reply(pong)
}

var pingCommand = command.Lookup([]byte("ping"))

func (c *client) echo(args [][]byte) bool { return c.reply(resp.AppendBulk(nil, args[1])) }

func (c *client) quit([][]byte) bool {
	if c.pending > 0 {
		return false
	}
	c.leaving = true
	c.write(ok)
	c.conn.CloseAfterWrite()
	return true
}

// reset is RESET. It brings the session back to its beginning: as in Redis, a session that
// needs a password has to log in again.
func (c *client) reset([][]byte) bool {
	if c.pending > 0 {
		return false
	}
	c.leaveBroadcasts()
	c.discardDedicated()
	c.upstreams.sessions--
	c.session = session{id: c.id, libName: c.libName, libVersion: c.libVersion}
	c.beginSession()
	return c.reply([]byte("+RESET\r\n"))
}

// beginSession makes the session of a connection that has said nothing yet.
func (c *client) beginSession() {
	c.requests.Unauthenticated = c.loop.proxy.cfg.RequirePass != ""
	c.moveTo(sessionKey{proto: 2, stripe: c.loop.stripeOf(c.id)})
}

// stripeOf spreads clients over the connections that they share.
func (l *loop) stripeOf(client int64) int { return int(client) % max(1, l.proxy.cfg.SharedConnections) }

// moveTo moves the session to the upstreams of another key.
func (c *client) moveTo(key sessionKey) {
	if c.upstreams != nil {
		c.upstreams.sessions--
	}
	c.upstreams = c.loop.upstreamsFor(key)
	c.upstreams.sessions++
}

func (c *client) selectDB(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	db, okay := integer(args[1])
	switch {
	case !okay:
		return c.reply(appendError("ERR value is not an integer or out of range"))
	case db < 0:
		return c.reply(appendError("ERR DB index is out of range"))
	}
	key := c.upstreams.key
	key.db = int(db)
	return c.changeSession(key, []string{"SELECT", itoa(int(db))}, func() { c.write(ok) })
}

func (c *client) auth(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	if len(args) > 3 {
		return c.reply(appendError("ERR syntax error"))
	}
	user, pass := "", string(args[len(args)-1])
	if len(args) == 3 {
		user = string(args[1])
	}
	return c.login(user, pass, c.proto(), func() { c.write(ok) })
}

// login checks a user and its password: the proxy's own password here, all others at the
// master.
func (c *client) login(user, pass string, proto int, then func()) bool {
	key := c.upstreams.key
	key.proto = proto
	if want := c.loop.proxy.cfg.RequirePass; want != "" && (user == "" || user == "default") {
		if !sameSecret(pass, want) {
			return c.reply(appendError("WRONGPASS invalid username-password pair or user is disabled."))
		}
		key.cred = c.loop.proxy.own
		if c.dedicated != nil && key.cred != c.upstreams.key.cred {
			return c.reply(appendError("ERR the user cannot be changed back while the connection has a WATCH or subscriptions"))
		}
		return c.changeProtocol(key, func() {
			c.admit()
			then()
		})
	}
	key.cred = credentials{user, pass, true}
	ask := key.cred.authArgs()
	if c.dedicated != nil && proto != c.proto() {
		ask = []string{"HELLO", itoa(proto), "AUTH", key.cred.userName(), pass}
	}
	return c.changeSession(key, ask, func() {
		c.admit()
		then()
	})
}

func (c *client) admit() {
	c.authenticated = true
	c.requests.Unauthenticated = false
}

// changeProtocol moves the session to a key of which only the protocol may be new to its
// dedicated connection. A session without such a connection finds or makes one with its next
// request.
func (c *client) changeProtocol(key sessionKey, then func()) bool {
	if c.dedicated != nil && key != c.upstreams.key {
		return c.changeSession(key, []string{"HELLO", itoa(key.proto)}, then)
	}
	c.moveTo(key)
	then()
	return true
}

// changeSession moves the session to another key after the master has agreed. The request asks
// on a connection of the new key, and the master's answer decides. A dedicated connection is
// changed itself, since it keeps the session's WATCH and subscriptions.
func (c *client) changeSession(key sessionKey, ask []string, then func()) bool {
	u := c.dedicated
	if u == nil {
		u = c.loop.upstreamsFor(key).master
	}
	c.awaitsAnswer = true
	finish := func() {
		c.awaitsAnswer = false
		c.loop.wake(c)
	}
	x := &extra{
		showsNoData: true,
		onFail:      finish,
		onReply: func(frame []byte) ([]byte, bool) {
			finish()
			if frame[0] == '-' || c.closed {
				return nil, false
			}
			if c.dedicated != nil {
				c.dedicated.join(c.loop.upstreamsFor(key))
			}
			c.moveTo(key)
			then()
			return nil, true
		},
	}
	c.enqueue(u, entry{client: c, repliesLeft: 1, kind: kindRead, extra: x}, resp.AppendCommand(nil, ask...))
	return true
}

// hello is HELLO [protover [AUTH user pass] [SETNAME name]].
func (c *client) hello(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	proto := c.proto()
	if len(args) > 1 {
		v, okay := integer(args[1])
		switch {
		case !okay:
			return c.reply(appendError("ERR Protocol version is not an integer or out of range"))
		case v != 2 && v != 3:
			return c.reply(appendError("NOPROTO unsupported protocol version"))
		}
		proto = int(v)
	}
	var user, pass, name []byte
	for i := 2; i < len(args); i++ {
		switch left := len(args) - i - 1; {
		case is(args[i], "auth") && left >= 2:
			user, pass = args[i+1], args[i+2]
			i += 2
		case is(args[i], "setname") && left >= 1:
			name = args[i+1]
			if !validName(name) {
				return c.reply(errBadName)
			}
			i++
		default:
			return c.reply(appendError("ERR Syntax error in HELLO option '" + string(args[i]) + "'"))
		}
	}
	newName, hasName := string(name), name != nil
	then := func() {
		if hasName {
			c.name = newName
		}
		c.write(c.helloReply())
	}
	if user != nil {
		return c.login(string(user), string(pass), proto, then)
	}
	if in, known := c.mayEnter(true); !known {
		return false
	} else if !in {
		return c.reply(appendError("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"))
	}
	key := c.upstreams.key
	key.proto = proto
	return c.changeProtocol(key, then)
}

// helloReply is the answer to HELLO.
func (c *client) helloReply() []byte {
	b := resp.AppendMap(nil, c.proto(), 7)
	text := func(name, value string) {
		b = resp.AppendBulkString(b, name)
		b = resp.AppendBulkString(b, value)
	}
	text("server", "redis")
	text("version", conf.RedisVersion)
	b = resp.AppendInt(resp.AppendBulkString(b, "proto"), int64(c.proto()))
	b = resp.AppendInt(resp.AppendBulkString(b, "id"), c.id)
	text("mode", "standalone")
	text("role", "master")
	return resp.AppendArray(resp.AppendBulkString(b, "modules"), 0)
}
