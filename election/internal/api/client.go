package api

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/acl"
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
	if !c.rename(args[0]) {
		c.fail("ERR Client names cannot contain spaces, newlines or special characters.")
		return
	}
	c.ok()
}

// rename sets the name of the connection, and returns false if that name is not allowed.
func (c *conn) rename(name []byte) bool {
	if slices.ContainsFunc(name, func(b byte) bool { return b < '!' || b > '~' }) {
		return false
	}
	c.server.mu.Lock() // CLIENT LIST reads the name from other goroutines
	defer c.server.mu.Unlock()
	c.name = string(name)
	return true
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

// parseClientType returns the type that a word names, or replies with an error and returns "".
func (c *conn) parseClientType(word string) string {
	if kind := strings.ToLower(word); slices.Contains([]string{"normal", "pubsub", "master", "primary", "replica", "slave"}, kind) {
		return kind
	}
	c.fail("ERR Unknown client type '" + word + "'")
	return ""
}

// parseMaxAge returns the seconds of the option MAXAGE, or replies with an error and returns 0.
func (c *conn) parseMaxAge(word string) int64 {
	switch age, err := strconv.ParseInt(word, 10, 64); {
	case err != nil:
		c.fail("ERR maxage is not an integer or out of range")
	case age <= 0:
		c.fail("ERR maxage should be greater than 0")
	default:
		return age
	}
	return 0
}

// clientList handles CLIENT LIST [TYPE type].
func clientList(c *conn, args [][]byte) {
	kind := ""
	if len(args) == 2 && strings.EqualFold(string(args[0]), "TYPE") {
		if kind = c.parseClientType(string(args[1])); kind == "" {
			return
		}
	} else if len(args) > 0 {
		c.fail("ERR syntax error")
		return
	}
	var b strings.Builder
	for _, other := range c.server.all() {
		if kind == "" || kind == other.clientType() {
			b.WriteString(other.line())
		}
	}
	c.out = resp.AppendVerbatim(c.out, c.proto, "txt", b.String())
}

// clientKill handles CLIENT KILL addr, which answers OK, or CLIENT KILL with the options ADDR, LADDR, ID,
// TYPE, USER, MAXAGE and SKIPME, which answers how many connections it closed.
func clientKill(c *conn, args [][]byte) {
	addr, local, id, kind, self := "", "", "", "", false
	var user *acl.User
	var age int64
	if len(args) == 1 {
		addr, self = string(args[0]), true
	} else if len(args)%2 != 0 {
		c.fail("ERR syntax error")
		return
	}
	for i := 0; i+1 < len(args); i += 2 {
		value := string(args[i+1])
		switch option := strings.ToUpper(string(args[i])); {
		case option == "ADDR":
			addr = value
		case option == "LADDR":
			local = value
		case option == "ID":
			id = value
		case option == "TYPE":
			if kind = c.parseClientType(value); kind == "" {
				return
			}
		case option == "USER":
			if user = c.server.Users.Find(value); user == nil {
				c.fail("ERR No such user '" + value + "'")
				return
			}
		case option == "MAXAGE":
			if age = c.parseMaxAge(value); age == 0 {
				return
			}
		case option == "SKIPME" && (strings.EqualFold(value, "yes") || strings.EqualFold(value, "no")):
			self = strings.EqualFold(value, "no")
		default:
			c.fail("ERR syntax error")
			return
		}
	}
	killed := c.server.kill(c, func(other *conn) bool {
		return (other != c || self) && (addr == "" || addr == other.nc.RemoteAddr().String()) &&
			(local == "" || local == other.nc.LocalAddr().String()) && (id == "" || id == strconv.FormatInt(other.id, 10)) &&
			(kind == "" || kind == other.clientType()) && (user == nil || user == c.server.userOf(other)) &&
			int64(time.Since(other.since).Seconds()) >= age
	})
	switch {
	case len(args) > 1:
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
