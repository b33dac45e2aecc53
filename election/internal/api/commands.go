package api

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/netio/admission"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// commands maps command names to handlers, which receive the arguments after the name. Package command
// defines arity and ACL categories. The map is filled in init because some handlers refer to it.
var commands map[string]func(c *conn, args [][]byte)

func init() {
	commands = map[string]func(c *conn, args [][]byte){
		"ACL":          aclCommand,
		"AUTH":         auth,
		"CLIENT":       clientCommand,
		"COMMAND":      commandCommand,
		"ECHO":         func(c *conn, args [][]byte) { c.out = resp.AppendBulk(c.out, args[0]) },
		"HELLO":        hello,
		"HOLDFAST":     holdfast,
		"INFO":         info,
		"PING":         ping,
		"PSUBSCRIBE":   func(c *conn, args [][]byte) { c.change("psubscribe", &c.patterns, args, true) },
		"PUNSUBSCRIBE": func(c *conn, args [][]byte) { c.change("punsubscribe", &c.patterns, args, false) },
		"QUIT":         quit,
		"RESET":        reset,
		"ROLE":         role,
		"SENTINEL":     sentinel,
		"SHUTDOWN":     shutdown,
		"SUBSCRIBE":    func(c *conn, args [][]byte) { c.change("subscribe", &c.channels, args, true) },
		"UNSUBSCRIBE":  func(c *conn, args [][]byte) { c.change("unsubscribe", &c.channels, args, false) },
	}
}

// dispatch runs one request, and appends its reply to out. The checks come in Redis's order (server.c, processCommand).
func (c *conn) dispatch(args [][]byte) {
	if resp.IsHTTP(args[0]) {
		c.closing = true
		return
	}
	c.server.counters.commands.Add(1)
	if c.applicant != nil {
		c.applicant.handle(stringsOf(args))
		return
	}
	name := strings.ToUpper(string(args[0]))
	if !c.screen(name, args) {
		return
	}
	run := commands[name]
	if run == nil {
		c.fail(fmt.Sprintf("ERR unknown command '%.128s', with args beginning with: %s", args[0], quoted(args[1:])))
		return
	}
	switch cmd := command.FindAtSentinel(args); {
	case lacksSub(cmd, args) || !runs(cmd):
		c.fail(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try %s HELP.", args[1], name))
	case !cmd.ArityOK(len(args)):
		c.failArity(cmd.Full)
	case !c.loggedIn() && !cmd.Has(command.NoAuth):
		c.fail("NOAUTH Authentication required.")
	case !c.permits(cmd, args):
	case c.proto == 2 && !inSubscription(name) && c.subscribed():
		c.fail("ERR Can't execute '" + cmd.Full + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	default:
		if class := componentClass(name, args); class != admission.Client && c.loggedIn() {
			c.slot.Identify(class)
		}
		run(c, args[1:])
	}
}

// lacksSub reports whether a request names a subcommand that its command does not have.
func lacksSub(cmd *command.Command, request [][]byte) bool {
	return cmd.Subs != nil && len(request) > 1
}

func (c *conn) failArity(name string) {
	c.fail("ERR wrong number of arguments for '" + name + "' command")
}

func quoted(args [][]byte) string {
	var b strings.Builder
	for _, a := range args {
		if b.Len() < 128 {
			fmt.Fprintf(&b, "'%.128s' ", a)
		}
	}
	return b.String()
}

func ping(c *conn, args [][]byte) {
	switch {
	case len(args) > 1:
		c.failArity("ping")
	case c.proto == 2 && c.subscribed():
		c.out = resp.AppendArray(c.out, 2)
		c.out = resp.AppendBulkString(c.out, "pong")
		c.out = resp.AppendBulk(c.out, first(args))
	case len(args) == 1:
		c.server.Local.Pinged(string(args[0]))
		c.out = resp.AppendBulk(c.out, args[0])
	default:
		c.out = resp.AppendSimple(c.out, "PONG")
	}
}

func first(args [][]byte) []byte {
	if len(args) == 0 {
		return nil
	}
	return args[0]
}

func auth(c *conn, args [][]byte) {
	name := []byte(acl.DefaultName)
	switch {
	case len(args) > 2:
		c.fail("ERR syntax error")
		return
	case len(args) == 2:
		name = args[0]
	case !c.server.Users.ExpectsPassword(args[0]):
		c.fail("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
		return
	}
	if c.logIn("AUTH", name, args[len(args)-1]) {
		c.ok()
	}
}

// hello handles HELLO [version [AUTH user password] [SETNAME name]].
func hello(c *conn, args [][]byte) {
	h, err := command.ParseHello(args, c.proto, c.name)
	if err != nil {
		c.fail(err.Error())
		return
	}
	if h.Login != nil && !c.logIn("HELLO", h.Login[0], h.Login[1]) {
		return
	}
	if !c.loggedIn() {
		c.fail("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
		return
	}
	c.rename(h.Name)
	c.setProto(h.Proto)
	zone := c.server.Settings.Config().Zone
	c.out = resp.AppendMap(c.out, c.proto, 7+bit(zone != ""))
	for _, kv := range [][2]string{{"server", "redis"}, {"version", conf.NewestRedisVersion}} {
		c.out = resp.AppendBulkString(resp.AppendBulkString(c.out, kv[0]), kv[1])
	}
	c.out = resp.AppendInt(resp.AppendBulkString(c.out, "proto"), int64(c.proto))
	c.out = resp.AppendInt(resp.AppendBulkString(c.out, "id"), c.id)
	c.out = resp.AppendBulkString(resp.AppendBulkString(c.out, "mode"), "sentinel")
	c.out = resp.AppendBulkString(resp.AppendBulkString(c.out, "role"), "sentinel")
	c.out = resp.AppendArray(resp.AppendBulkString(c.out, "modules"), 0)
	if zone != "" {
		c.out = resp.AppendBulkString(resp.AppendBulkString(c.out, "availability_zone"), zone)
	}
}

// setProto sets the RESP version. It locks subs because Pub/Sub messages are encoded under that lock.
func (c *conn) setProto(proto int) {
	c.subs.Lock()
	defer c.subs.Unlock()
	c.proto = proto
}

func role(c *conn, _ [][]byte) {
	names := c.server.Machine.State().Names()
	c.out = resp.AppendArray(c.out, 2)
	c.out = resp.AppendBulkString(c.out, "sentinel")
	c.out = resp.AppendArray(c.out, len(names))
	for _, name := range names {
		c.out = resp.AppendBulkString(c.out, name)
	}
}

func quit(c *conn, _ [][]byte) {
	c.ok()
	c.closing = true
}

// reset handles RESET, which returns the connection to its initial state.
func reset(c *conn, _ [][]byte) {
	c.delivery.Lock()
	defer c.delivery.Unlock()
	c.subs.Lock()
	c.channels, c.patterns = nil, nil
	c.proto = 2
	c.subs.Unlock()
	c.rename("")
	c.tracking = false
	c.logOut()
	c.out = resp.AppendSimple(c.out, "RESET")
}

// shutdown handles SHUTDOWN [NOSAVE|SAVE] [NOW] [FORCE]. Everything that must be kept is on disk already,
// so there is nothing to wait for.
func shutdown(c *conn, args [][]byte) {
	for _, a := range args {
		if !slices.Contains([]string{"NOSAVE", "SAVE", "NOW", "FORCE"}, strings.ToUpper(string(a))) {
			c.fail("ERR syntax error")
			return
		}
	}
	c.server.Log.Warn("User requested shutdown...", "pid", os.Getpid())
	c.closing = true
	c.server.Local.Shutdown()
}

func stringsOf(args [][]byte) []string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = string(a)
	}
	return out
}

func bytesOf(args []string) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = []byte(a)
	}
	return out
}
