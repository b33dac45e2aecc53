package sessions

import (
	"fmt"
	"strings"
	"time"
)

// busySession generates a session that does one thing again and again from the beginning of each event, so that
// the event finds its requests and messages in flight.
func (g *generator) busySession(events []Event) {
	g.call(subject, "PING")
	if g.chance(50) {
		g.switchProtocol()
	}
	work, times := g.publishSeries, 3
	switch g.IntN(4) {
	case 0:
		work, times = g.readElsewhere, 8
	case 1:
		work, times = g.readThenWrite, 12
	default:
		for range 1 + g.IntN(3) {
			g.subscribe()
		}
		if g.chance(15) {
			g.subscribeToKeyspace()
		}
	}
	work()
	for _, e := range events {
		g.during(e, func() {
			for i := 0; i < times && e != Outage; i++ {
				work()
				g.settle()
				g.breathe()
			}
		})
	}
	g.verify()
}

// breathe adds a pause that is short compared with an event.
func (g *generator) breathe() {
	g.add(step{op: opPause, pause: time.Duration(g.IntN(1<<g.IntN(6))) * time.Millisecond})
}

// costlyReads lists writes, each with a read that shows it and that a proxy prefers to send to a replica. VALUE is a
// placeholder for a text that the session has not used yet.
var costlyReads = []struct{ write, read string }{
	{"RPUSH #own:l VALUE", "LRANGE #own:l 0 -1"},
	{"HSET #own:h g VALUE", "HGETALL #own:h"},
	{"ZADD #own:z 0 VALUE", "ZRANGE #own:z 0 -1 WITHSCORES"},
	{"SETRANGE #own:large 20000 VALUE", "GET #own:large"},
}

// readElsewhere writes on one connection and, as soon as the reply has arrived, reads on the others.
func (g *generator) readElsewhere() {
	g.prepareCause()
	pair, order := pick(g, costlyReads...), g.Perm(3)
	conns := []role{subject, writer, reader}
	for range 1 + g.IntN(2) { // the proxy knows the size of a value only from an earlier reply
		g.call(conns[order[0]], strings.ReplaceAll(pair.write, "VALUE", g.unique("v")))
		g.send(conns[order[1]], pair.read)
		g.call(conns[order[2]], pair.read)
		g.receive(conns[order[1]])
	}
	g.cover("read at another proxy")
}

// overtakings lists requests that change nothing, each followed by a write that changes what they would reply. KEY is a
// placeholder for a key that the session has not used yet.
var overtakings = [][]string{
	{"GET #own:n", "INCR #own:n"},
	{"LRANGE #own:l 0 -1", "RPUSH #own:l c"},
	{"MGET #own:n #own:s", "MULTI", "APPEND #own:s y", "EXEC"},
	{"GET #own:s", "MULTI", "INCR #own:n", "EXEC"},
	{"MULTI", "GET #own:n", "HGETALL #own:h", "EXEC", "HINCRBY #own:h f 1"},
	{"EVAL return(redis.call('get',KEYS[1])) 1 #own:n", "INCR #own:n"},
	{"EVAL return(redis.call('get',KEYS[1])) 2 #own:s #own:n", "EVAL return(redis.call('incr',KEYS[2])) 2 #own:s #own:n"},
	{"EVAL_RO return(redis.call('get',KEYS[1])) 1 #own:n", "INCR #own:n"},
	{"LPOP KEY", "RPUSH KEY a"},
	{"SET KEY a XX", "DEL KEY", "SET KEY b"},
}

// readThenWrite pipelines a request that changes nothing with a write. If the master dies, the next one may have the
// write, but has no record of the request before it.
func (g *generator) readThenWrite() {
	key := g.unique("#own:")
	for _, request := range pick(g, overtakings...) {
		if g.watching && (request == "MULTI" || request == "EXEC") { // EXEC would end the WATCH
			continue
		}
		g.send(subject, strings.ReplaceAll(request, " KEY", " "+key))
	}
	if g.blocked() {
		g.waiting.queue = true
	}
	g.cover("read before a write")
}

// destination is a channel and the command that publishes to it.
type destination struct{ command, channel string }

// publishable returns a destination for each subscription that is not to keyspace events.
func (m *model) publishable() (all []destination) {
	for kind, names := range m.subscriptions {
		for _, name := range names {
			if name != keyspacePattern {
				all = append(all, destination{subscriptionKinds[kind].publish, strings.TrimSuffix(name, "*")})
			}
		}
	}
	return all
}

// publishSeries sends a series of messages from two connections, and only then reads them. A connection waits for
// its replies before the other continues, because nothing else orders their messages.
func (g *generator) publishSeries() {
	destinations, common := g.publishable(), false
	for _, d := range destinations {
		common = common || d.channel == commonChannel
	}
	if common {
		g.connectListener()
	}
	since, from := g.prepareCause(), writer
	for range 2 + g.IntN(5) {
		g.publishFrom(from, destinations)
		if g.chance(60) {
			g.receive(from)
			from = pick(g, writer, writer, reader)
		}
		if g.chance(50) {
			g.breathe()
		}
	}
	g.receive(from)
	g.add(step{op: opCollect, role: subject, since: since})
	if common {
		g.add(step{op: opCollect, role: listener, since: since})
	}
	g.cover("series of messages")
}

// publishFrom sends one request or transaction that publishes, with or without a write.
func (g *generator) publishFrom(r role, destinations []destination) {
	message := func() string {
		d := pick(g, destinations...)
		return fmt.Sprint(d.command, " ", d.channel, " ", g.unique("m"))
	}
	switch g.IntN(6) {
	case 0:
		g.send(r, "EVAL return(redis.call(unpack(ARGV))) 1 #own:published", message()).traits = publishes
	case 1:
		g.send(r, "EVAL redis.call('incr',KEYS[1]);return(redis.call(unpack(ARGV))) 1 #own:published", message()).traits = publishes
	case 2:
		g.send(r, "MULTI")
		g.send(r, message())
		if g.chance(50) {
			g.send(r, "SET #own:set x")
		}
		g.send(r, message())
		g.send(r, "EXEC").traits = publishes
	default:
		g.send(r, message()).traits = publishes
	}
}
