package engine

import (
	"context"
	"net"
	"slices"
	"sort"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// askLoops calls part(l) on every event loop l. It then calls answer(all) with the combined results,
// on the client's own loop. The client's further requests wait until then.
func (c *client) askLoops(part func(l *loop) []string, answer func(all []string)) bool {
	loops := c.loop.engine.allLoops()
	parts := make(chan []string, len(loops))
	for _, l := range loops {
		l.io.Post(func() { parts <- part(l) })
	}
	c.suspend()
	c.loop.engine.tasks.Go(func(ctx context.Context) {
		var all []string
		for range loops {
			select {
			case some := <-parts:
				all = append(all, some...)
			case <-ctx.Done():
				return
			}
		}
		c.loop.io.Post(func() {
			c.proceed()
			answer(all)
		})
	})
	return true
}

// clientList handles CLIENT LIST [TYPE type] [ID id …]. The reply covers the clients of all event
// loops.
func (c *client) clientList(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	f, problem := parseList(args[2:])
	if problem != nil {
		return c.reply(problem)
	}
	size := len(resp.AppendRequest(nil, args))
	describe := func(x *client) string {
		if x == c {
			return x.describe(size)
		}
		return x.describe(0)
	}
	return c.askLoops(func(l *loop) []string { return l.matching(f, describe) }, func(lines []string) {
		sort.Slice(lines, func(i, j int) bool { return lineID(lines[i]) < lineID(lines[j]) })
		c.reply(resp.AppendVerbatim(nil, c.proto(), "txt", strings.Join(append(lines, ""), "\n")))
	})
}

func lineID(line string) int64 {
	id, _ := strconv.ParseInt(strings.TrimPrefix(line[:strings.IndexByte(line, ' ')], "id="), 10, 64)
	return id
}

// filter chooses clients, as CLIENT LIST and CLIENT KILL do. An empty field matches all.
type filter struct {
	ids               []int64
	addr, laddr, user string
	kind              string
	age               int64 // minimum age of the connection, in seconds
	not               *client
}

func (f *filter) matches(c *client) bool {
	switch {
	case c == f.not,
		f.ids != nil && !slices.Contains(f.ids, c.id),
		f.addr != "" && !sameAddr(c.conn.RemoteAddr(), f.addr),
		f.laddr != "" && !sameAddr(c.conn.LocalAddr(), f.laddr),
		f.user != "" && f.user != c.queues.key.cred.UserName(),
		int64(c.loop.engine.clock.now()-c.connectedAt)/1000 < f.age,
		f.kind != "" && f.kind != c.kindName():
		return false
	}
	return true
}

func sameAddr(a net.Addr, text string) bool { return a != nil && a.String() == text }

// matching calls the given function for each client of this loop that matches f, and returns the
// results.
func (l *loop) matching(f filter, what func(*client) string) []string {
	var all []string
	for _, c := range l.clients {
		if f.matches(c) {
			all = append(all, what(c))
		}
	}
	return all
}

func parseList(args [][]byte) (f filter, problem []byte) {
	switch {
	case len(args) == 0:
		return f, nil
	case is(args[0], "type") && len(args) == 2:
		f.kind, problem = parseKind(args[1])
		return f, problem
	case is(args[0], "id") && len(args) > 1:
		for _, a := range args[1:] {
			id, okay := integer(a)
			if !okay {
				return f, appendError("ERR Invalid client ID")
			}
			f.ids = append(f.ids, id)
		}
		return f, nil
	}
	return f, errSyntax
}

func parseKind(word []byte) (string, []byte) {
	for _, k := range []string{"normal", "master", "primary", "replica", "slave", "pubsub"} {
		if is(word, k) {
			return k, nil
		}
	}
	return "", appendError("ERR Unknown client type '" + string(word) + "'")
}

// clientKill handles CLIENT KILL addr, or CLIENT KILL with options.
func (c *client) clientKill(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	old := len(args) == 3
	f := filter{not: c}
	var problem []byte
	if old {
		f = filter{addr: string(args[2])}
	} else if problem = f.parseKill(args[2:], c); problem != nil {
		return c.reply(problem)
	}
	itself := false // a client that kills itself is closed after the reply
	kill := func(victim *client) string {
		if victim == c {
			itself = true
		} else {
			victim.conn.Close()
		}
		return ""
	}
	return c.askLoops(func(l *loop) []string { return l.matching(f, kill) }, func(killed []string) {
		switch {
		case !old:
			c.reply(resp.AppendInt(nil, int64(len(killed))))
		case len(killed) == 0:
			c.reply(appendError("ERR No such client"))
		default:
			c.reply(ok)
		}
		if itself {
			c.closeWhenAnswered()
		}
	})
}

func (f *filter) parseKill(args [][]byte, self *client) []byte {
	if len(args)%2 != 0 {
		return errSyntax
	}
	for i := 0; i < len(args); i += 2 {
		value := string(args[i+1])
		switch {
		case is(args[i], "id"):
			id, okay := integer(args[i+1])
			if !okay || id <= 0 {
				return appendError("ERR client-id should be greater than 0")
			}
			f.ids = []int64{id}
		case is(args[i], "addr"):
			f.addr = value
		case is(args[i], "laddr"):
			f.laddr = value
		case is(args[i], "user"):
			f.user = value
		case is(args[i], "type"):
			kind, problem := parseKind(args[i+1])
			if problem != nil {
				return problem
			}
			f.kind = kind
		case is(args[i], "maxage"):
			age, okay := integer(args[i+1])
			if !okay {
				return appendError("ERR maxage is not an integer or out of range")
			}
			if f.age = age; age <= 0 {
				return appendError("ERR maxage should be greater than 0")
			}
		case is(args[i], "skipme") && is(args[i+1], "no"):
			f.not = nil
		case is(args[i], "skipme") && is(args[i+1], "yes"):
			f.not = self
		default:
			return errSyntax
		}
	}
	return nil
}

// clientUnblock handles CLIENT UNBLOCK. The node knows the blocked client by the id of its dedicated
// connection.
func (c *client) clientUnblock(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	if len(args) > 4 {
		return c.reply(appendError("ERR unknown subcommand or wrong number of arguments for '" + string(args[1]) + "'. Try CLIENT HELP."))
	}
	if len(args) == 4 && !is(args[3], "timeout") && !is(args[3], "error") {
		return c.reply(appendError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"))
	}
	rest := copyArgs(args[3:])
	id, okay := integer(args[2])
	if !okay {
		return c.reply(appendError("ERR value is not an integer or out of range"))
	}
	var round *waitRound // set by the victim's loop
	find := func(l *loop) []string {
		victim := l.clients[id]
		if victim == nil || victim.current == nil || !victim.current.dedicated || victim.current.conn == nil {
			return nil
		}
		round = victim.wait.round
		return []string{itoa(int(victim.current.conn.clientID)), itoa(victim.current.shard.index)}
	}
	return c.askLoops(find, func(found []string) {
		if len(found) == 0 {
			c.reply(resp.AppendInt(nil, 0))
			return
		}
		request := append([]string{"CLIENT", "UNBLOCK", found[0]}, rest...)
		shard, _ := integer([]byte(found[1]))
		if int(shard) >= len(c.queues.pools) { // this loop has not seen the shard yet
			c.reply(resp.AppendInt(nil, 0))
			return
		}
		c.enqueue(c.queues.pools[shard].master, entry{client: c, repliesLeft: 1, kind: kindRead, extra: round.noticeUnblock()}, resp.AppendCommand(nil, request...))
	})
}
