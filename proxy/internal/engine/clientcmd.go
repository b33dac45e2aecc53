package engine

import (
	"cmp"
	"fmt"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/aggregate"
	"holdfast/proxy/internal/multi"
	"holdfast/proxy/internal/subscriber"
)

// clientUnknown handles CLIENT with a subcommand that the proxy does not know.
func (s *session) clientUnknown(args [][]byte) []byte {
	return appendError(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try CLIENT HELP.", args[1]))
}

func (s *session) clientID([][]byte) []byte { return resp.AppendInt(nil, s.id) }

func (s *session) clientGetName([][]byte) []byte {
	if s.Name == "" {
		return resp.AppendNull(nil, s.proto())
	}
	return resp.AppendBulkString(nil, s.Name)
}

func (s *session) clientSetName(args [][]byte) []byte {
	if err := command.CheckClientName(args[2]); err != nil {
		return appendError(err.Error())
	}
	s.Name, s.numbers = string(args[2]), s.numbers[:0]
	return ok
}

func (s *session) clientSetInfo(args [][]byte) []byte {
	isName := is(args[2], "lib-name")
	switch {
	case !isName && !is(args[2], "lib-ver"):
		return appendError(fmt.Sprintf("ERR Unrecognized option '%s'", args[2]))
	case command.CheckClientName(args[3]) != nil:
		return appendError(fmt.Sprintf("ERR %s cannot contain spaces, newlines or special characters.", args[2]))
	case isName:
		s.LibName = string(args[3])
	default:
		s.LibVersion = string(args[3])
	}
	s.numbers = s.numbers[:0]
	return ok
}

func (c *client) clientInfo(args [][]byte) bool {
	line := c.describe(len(resp.AppendRequest(nil, args)))
	return c.reply(resp.AppendVerbatim(nil, c.proto(), "txt", line+"\n"))
}

func (s *session) clientNoEvict(args [][]byte) []byte {
	if !is(args[2], "on") && !is(args[2], "off") {
		return errSyntax
	}
	s.NoEvict = is(args[2], "on")
	return ok
}

// clientReply handles CLIENT REPLY ON|OFF|SKIP. Only ON is answered.
func (s *session) clientReply(args [][]byte) []byte {
	switch {
	case is(args[2], "on"):
		s.RepliesOff, s.SkipReplies = false, 0
		return ok
	case is(args[2], "off"):
		s.RepliesOff = true
	case is(args[2], "skip"):
		if !s.RepliesOff {
			s.SkipReplies = 1
		}
	default:
		return errSyntax
	}
	return nil
}

// muted reports whether CLIENT REPLY suppresses the current request's reply. A call uses up a pending
// CLIENT REPLY SKIP.
func (s *session) muted() bool {
	if s.SkipReplies > 0 {
		s.SkipReplies--
		return true
	}
	return s.RepliesOff
}

// clientCapa accepts and ignores CLIENT CAPA. The capability "redirect" must not reach a shared connection,
// and the clients of a proxy never need a redirection to the master.
func (s *session) clientCapa([][]byte) []byte { return ok }

func (s *session) clientHelp([][]byte) []byte {
	lines := []string{
		"CLIENT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"CAPA <capability> ...", "    Accepted for Valkey clients; has no effect.",
		"GETNAME", "    Return the name of the current connection.",
		"ID", "    Return the ID of the current connection.",
		"INFO", "    Return information about the current client connection.",
		"KILL [LOCAL] <option> ...", "    Kill connections; with LOCAL, only at this proxy. Options are ADDR, LADDR, ID, USER, TYPE, MAXAGE, SKIPME.",
		"LIST [LOCAL] [options ...]", "    Describe the clients; with LOCAL, only those of this proxy. Options are TYPE and ID.",
		"REPLY (ON|OFF|SKIP)", "    Control the replies sent to the current connection.",
		"SETNAME <name>", "    Assign the name <name> to the current connection.",
		"HELP", "    Print this help.",
	}
	b := resp.AppendArray(nil, len(lines))
	for _, line := range lines {
		b = resp.AppendSimple(b, line)
	}
	return b
}

func (s *session) echo(args [][]byte) []byte { return resp.AppendBulk(nil, args[1]) }

// helloReply is the answer to HELLO.
func (s *session) helloReply() []byte {
	zone := s.queues.loop.engine.cfg.Zone
	b := resp.AppendMap(nil, s.proto(), 7+min(1, len(zone)))
	text := func(name, value string) {
		b = resp.AppendBulkString(b, name)
		b = resp.AppendBulkString(b, value)
	}
	server := s.queues.loop.identity()
	text("server", server.name)
	text("version", server.version)
	b = resp.AppendInt(resp.AppendBulkString(b, "proto"), int64(s.proto()))
	b = resp.AppendInt(resp.AppendBulkString(b, "id"), s.id)
	text("mode", "standalone")
	text("role", "master")
	b = aggregate.AppendValue(resp.AppendBulkString(b, "modules"), s.proto(), resp.Value{Kind: '*', Elems: server.modules})
	if zone != "" {
		text("availability_zone", zone)
	}
	return b
}

// listLine returns the client's line for CLIENT LIST, which libraries return as text or parse leniently.
func (c *client) listLine(asking int) string {
	line := fmt.Sprintf("%s tot-net-in=%d tot-net-out=%d tot-cmds=%d", c.describe(asking), c.totals.NetIn, c.totals.NetOut, c.totals.Commands)
	if proxy := c.loop.engine.peers.Name(); proxy != "" {
		line += " proxy=" + proxy
	}
	return line + "\n"
}

// describe returns the client's line for CLIENT INFO. It has exactly the fields of Redis 7.4: programs look for them,
// and go-redis fails at a field that it does not know. Fields that do not apply to a proxy are 0. If c is the client
// that sent the CLIENT command, the parameter asking is the size of that request in bytes, which Redis reports as
// qbuf. Otherwise it is 0.
func (c *client) describe(asking int) string {
	now := c.loop.engine.clock.now()
	multi := -1
	if c.tx.inMulti {
		multi = c.tx.commands
	}
	var sub [3]int
	redirection := -1
	for kind, set := range c.shared.topics() {
		sub[kind] = set.Len()
	}
	if s := c.mirror(); s != nil {
		for kind, set := range s.topics {
			sub[kind] += set.Len()
		}
	}
	if s := trackingState(c); s.isOn() {
		redirection = 0 // tracking without REDIRECT
		if s.redirect != nil {
			redirection = int(s.redirect.id)
		}
	}
	unread, unsent, list, events := c.conn.Unread(), c.conn.Unsent(), 0, "r"
	if asking > 0 {
		unread = asking
	}
	if unsent > 0 {
		list, events = 1, "rw"
	}
	cmd := "NULL"
	if c.lastCommand != nil {
		cmd = c.lastCommand.Full
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d watch=%d"+
		" qbuf=%d qbuf-free=0 argv-mem=0 multi-mem=%d rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d events=%s cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.conn.RemoteAddr(), c.conn.LocalAddr(), c.conn.Fd(), c.Name, (now-c.connectedAt)/1000, (now-c.lastActive)/1000, c.flagLetters(),
		c.queues.key.DB, sub[subscriber.Channels], sub[subscriber.Patterns], sub[subscriber.ShardChannels], multi, c.tx.watchedKeys,
		unread, c.tx.bytes, list, unsent, unread+c.tx.bytes+unsent, events, cmd, c.queues.key.cred.UserName(), redirection, c.proto(), c.LibName, c.LibVersion)
}

// flagLetters returns the flags field of CLIENT LIST.
func (c *client) flagLetters() string {
	m, t := c.mirror(), trackingState(c)
	var b strings.Builder
	for _, f := range []struct {
		letter byte
		on     bool
	}{{'O', m != nil && m.Monitoring}, {'P', c.subscriptionCount() > 0}, {'x', c.tx.inMulti}, {'b', c.blocked()}, {'t', t.isOn()},
		{'B', t.isOn() && t.mode().has("BCAST")}, {'R', c.redirection() != nil && c.redirection().broken}, {'d', c.tx.watched == multi.Lost}, {'e', c.NoEvict}, {'T', m != nil && m.NoTouch}} {
		if f.on {
			b.WriteByte(f.letter)
		}
	}
	return cmp.Or(b.String(), "N")
}
