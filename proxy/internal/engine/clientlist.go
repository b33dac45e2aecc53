package engine

import (
	"context"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"holdfast/backend/command"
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
	f, err := command.ParseClientList(args[2:])
	if err != nil {
		return c.reply(appendError(err.Error()))
	}
	size := len(resp.AppendRequest(nil, args))
	describe := func(x *client) string {
		if x == c {
			return x.describe(size)
		}
		return x.describe(0)
	}
	return c.askLoops(func(l *loop) []string { return l.matching(f, c, describe) }, func(lines []string) {
		sort.Slice(lines, func(i, j int) bool { return lineID(lines[i]) < lineID(lines[j]) })
		c.reply(resp.AppendVerbatim(nil, c.proto(), "txt", strings.Join(append(lines, ""), "\n")))
	})
}

func lineID(line string) int64 {
	id, _ := strconv.ParseInt(strings.TrimPrefix(line[:strings.IndexByte(line, ' ')], "id="), 10, 64)
	return id
}

// matches reports whether the options of a caller's CLIENT LIST or CLIENT KILL select c.
func matches(f command.ClientFilter, c, caller *client) bool {
	return f.Matches(command.Client{ID: c.id, Age: int64(c.loop.engine.clock.now()-c.connectedAt) / 1000, Addr: fmt.Sprint(c.conn.RemoteAddr()),
		LocalAddr: fmt.Sprint(c.conn.LocalAddr()), User: c.queues.key.cred.UserName(), Type: c.kindName(), IsCaller: c == caller})
}

// matching calls the given function for each client of this loop that matches f, and returns the
// results.
func (l *loop) matching(f command.ClientFilter, caller *client, what func(*client) string) []string {
	var all []string
	for _, c := range l.clients {
		if matches(f, c, caller) {
			all = append(all, what(c))
		}
	}
	return all
}

// clientKill handles CLIENT KILL addr, or CLIENT KILL with options.
func (c *client) clientKill(args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	f, err := command.ParseClientKill(args[2:], func(string) bool { return true }) // the master has checked the user
	if err != nil {
		return c.reply(appendError(err.Error()))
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
	return c.askLoops(func(l *loop) []string { return l.matching(f, c, kill) }, func(killed []string) {
		switch {
		case !f.OldForm:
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
