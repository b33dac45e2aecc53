package api

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// clientSubcommands maps CLIENT subcommands to handlers. TRACKING is accepted because caching clients send
// it on every connection. A sentinel has no keys, so it never sends an invalidation.
var clientSubcommands map[string]func(c *conn, args [][]byte)

func init() {
	ok := func(c *conn, _ [][]byte) { c.ok() }
	clientSubcommands = map[string]func(c *conn, args [][]byte){
		"CAPA":     ok,
		"GETNAME":  clientGetName,
		"GETREDIR": func(c *conn, _ [][]byte) { c.out = resp.AppendInt(c.out, -int64(bit(!c.tracking))) },
		"HELP":     clientHelp,
		"ID":       func(c *conn, _ [][]byte) { c.out = resp.AppendInt(c.out, c.id) },
		"INFO":     func(c *conn, _ [][]byte) { c.out = resp.AppendVerbatim(c.out, c.proto, "txt", c.line()) },
		"KILL":     clientKill,
		"LIST":     clientList,
		"NO-EVICT": ok,
		"SETINFO":  ok,
		"SETNAME":  clientSetName,
		"TRACKING": clientTracking,
	}
}

func clientCommand(c *conn, args [][]byte) {
	clientSubcommands[strings.ToUpper(string(args[0]))](c, args[1:])
}

func clientHelp(c *conn, _ [][]byte) {
	names := slices.Sorted(maps.Keys(clientSubcommands))
	c.lines(slices.Concat([]string{"CLIENT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}, names))
}

func clientGetName(c *conn, _ [][]byte) {
	if c.name == "" {
		c.out = resp.AppendNull(c.out, c.proto)
		return
	}
	c.out = resp.AppendBulkString(c.out, c.name)
}

// clientSetName handles CLIENT SETNAME.
func clientSetName(c *conn, args [][]byte) {
	if err := command.CheckClientName(args[0]); err != nil {
		c.fail(err.Error())
		return
	}
	c.rename(string(args[0]))
	c.ok()
}

func (c *conn) rename(name string) {
	c.server.mu.Lock() // CLIENT LIST reads the name from other goroutines
	defer c.server.mu.Unlock()
	c.name = name
}

func clientTracking(c *conn, args [][]byte) {
	switch strings.ToUpper(string(args[0])) {
	case "ON":
		c.tracking = true
	case "OFF":
		c.tracking = false
	default:
		c.fail("ERR syntax error")
		return
	}
	c.ok()
}

// clientType returns the type of the connection in CLIENT LIST and CLIENT KILL.
func (c *conn) clientType() string {
	if c.subscribed() {
		return "pubsub"
	}
	return "normal"
}

// matches reports whether the options of a caller's CLIENT LIST or CLIENT KILL select c.
func (c *conn) matches(f command.ClientFilter, caller *conn) bool {
	return f.Matches(command.Client{ID: c.id, Age: int64(time.Since(c.since).Seconds()), Addr: c.nc.RemoteAddr().String(),
		LocalAddr: c.nc.LocalAddr().String(), User: c.server.userOf(c).Name(), Type: c.clientType(), IsCaller: c == caller})
}

func clientList(c *conn, args [][]byte) {
	f, err := command.ParseClientList(args)
	if err != nil {
		c.fail(err.Error())
		return
	}
	var b strings.Builder
	for _, other := range c.server.all() {
		if other.matches(f, c) {
			b.WriteString(other.line())
		}
	}
	c.out = resp.AppendVerbatim(c.out, c.proto, "txt", b.String())
}

func clientKill(c *conn, args [][]byte) {
	f, err := command.ParseClientKill(args, func(name string) bool { return c.server.Users.Resolve(name) != nil })
	if err != nil {
		c.fail(err.Error())
		return
	}
	switch killed := c.server.kill(c, func(other *conn) bool { return other.matches(f, c) }); {
	case !f.OldForm:
		c.out = resp.AppendInt(c.out, int64(killed))
	case killed > 0:
		c.ok()
	default:
		c.fail("ERR No such client")
	}
}

// kill closes the matching connections and returns their number. caller, which may be nil, is closed only
// after its reply is written.
func (s *Server) kill(caller *conn, match func(*conn) bool) (killed int) {
	for _, c := range s.all() {
		switch {
		case !match(c):
			continue
		case c == caller:
			c.closing = true
		case errors.Is(c.nc.Close(), net.ErrClosed): // already closed
			continue
		}
		killed++
	}
	return killed
}

// line formats the connection for CLIENT INFO and CLIENT LIST.
func (c *conn) line() string {
	c.server.mu.Lock()
	name, user := c.name, c.user.Name()
	c.server.mu.Unlock()
	flags := "N"
	if c.subscribed() {
		flags = "P"
	}
	c.subs.Lock()
	defer c.subs.Unlock()
	return fmt.Sprintf("id=%d addr=%s laddr=%s name=%s age=%d idle=%d flags=%s db=0 sub=%d psub=%d user=%s resp=%d\n", c.id, c.nc.RemoteAddr(), c.nc.LocalAddr(),
		name, int(time.Since(c.since).Seconds()), c.idle.seconds(), flags, len(c.channels), len(c.patterns), user, c.proto)
}
