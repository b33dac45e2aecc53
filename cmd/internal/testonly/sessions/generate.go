package sessions

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Generate returns the script of a random session during which the given events occur. Its hash tag is the
// seed, in decimal, so scripts with different seeds never write to the same key or channel.
func Generate(kind Kind, seed uint64, events []Event) *Script {
	return newGenerator(kind, seed).session(events)
}

func (g *generator) session(events []Event) *Script {
	switch n := g.IntN(100); {
	case n < 2:
		g.changedPassword(events)
	case n < 6:
		g.exceededLimit(events)
	case n < 8 && g.script.kind == Group:
		g.deletedUser(events)
	case n < 28 && g.script.kind == Group:
		g.busySession(events)
	default:
		g.mixedSession(events)
	}
	return g.script
}

// generator appends steps to a script.
type generator struct {
	*rand.Rand
	model
	script  *Script
	tag     string // prefix of all key and channel names in this session
	serial  int
	actions []action    // the actions that this session chooses from
	event   Event       // the event in progress at the current step, or ""
	unread  [roles]bool // for each connection, whether it has replies left to read
	wrote   [roles]bool // for each connection, whether it has sent a write since its last MULTI
	dbs     [roles]int  // database selected on each of the helper connections (roles writer and reader)

	sequences map[int]sequence // by database: the unfinished series of steps that uses commands of Redis 7.4 or later
	keyspace  bool             // the main connection has subscribed to keyspace events, and no reply has confirmed the end of that
	moved     bool             // the master has changed, and no probe has shown since then that tracking is restored
	listens   bool             // the session's extra subscriber connection (the listener role) is open
}

func newGenerator(kind Kind, seed uint64) *generator {
	g := &generator{
		Rand:      rand.New(rand.NewPCG(seed, 0)),
		script:    &Script{kind: kind, seed: seed, covered: map[cell]bool{}},
		sequences: map[int]sequence{},
		tag:       fmt.Sprintf("{%d}", seed),
	}
	if kind == Group {
		g.spread()
	}
	return g
}

// spread puts the subject, the writer and the reader at three different proxies. In some sessions the writer
// joins the subject, since a proxy orders the requests and messages of its own clients by other means.
func (g *generator) spread() {
	at := g.Perm(Proxies)
	g.script.proxies = [roles]int{subject: at[0], writer: at[1], reader: at[2], listener: g.IntN(Proxies), offender: g.IntN(Proxies)}
	if g.chance(20) {
		g.joinSubject(pick(g, writer, reader))
	}
}

// joinSubject puts connection r at the proxy of the main connection, for the whole session.
func (g *generator) joinSubject(r role) { g.script.proxies[r] = g.script.proxies[subject] }

// mixedSession generates a session that combines Redis features at random. Each session uses only a
// random subset of the actions, because long sequences that exercise the same few features are then
// more likely.
func (g *generator) mixedSession(events []Event) {
	available := actions
	if g.script.kind == Group {
		available = slices.Concat(actions, groupActions)
	}
	for _, a := range available {
		if g.chance(a.share) {
			g.actions = append(g.actions, a)
		}
	}
	g.call(subject, "PING")
	if g.chance(50) {
		g.switchProtocol()
	}
	g.act(3)
	for _, e := range events {
		g.act(2)
		g.suspend(e)
		g.during(e, func() {
			if e == Outage {
				g.refusedRequest()
				return
			}
			if e == NoMaster && g.free() && g.chance(20) {
				g.blockWithoutMaster()
			}
			for range 3 {
				g.jitter()
				g.act(1)
			}
		})
	}
	g.verify()
}

// act adds n random actions to the script, choosing among those that the state of the main connection
// allows.
func (g *generator) act(n int) {
	for n > 0 {
		a := pick(g, g.actions...)
		if !a.allowed(&g.model) {
			continue
		}
		n--
		a.draw(g)
		if g.chance(60) { // otherwise the next request joins the pipeline
			g.settle()
		}
	}
}

// suspend randomly adds a blocking command, or a read under CLIENT TRACKING, on the main connection.
// The command is then still blocked, or the key still tracked, when event e (such as a failover)
// begins.
func (g *generator) suspend(e Event) {
	if !g.free() {
		return
	}
	switch n := g.IntN(100); {
	case n < 10:
		g.blockOnNewEntries()
	case n < 20:
		g.block()
	case n < 60 && g.tracksReads():
		g.cache()
	}
	if g.blocked() && g.chance(50) {
		g.data()
	}
}

// verify adds the final steps of a session. They exercise all state that the main connection still
// has, such as a transaction, subscriptions and tracked keys, and read back its data.
func (g *generator) verify() {
	if g.caching {
		g.readIntoCache()
	}
	if g.blocked() {
		g.unblock()
	}
	if g.watching && g.free() {
		g.multi()
	}
	if g.inMulti {
		g.exec()
	}
	for kind := range subscriptionKinds {
		for _, name := range g.subscriptions[kind] {
			g.publishTo(kind, name)
		}
	}
	for len(g.cached) > 0 {
		g.changeCached()
	}
	for _, prefix := range g.prefixes {
		g.changeUnder(prefix)
	}
	g.inspect()
	g.settle()
	g.follow(reader)
	g.send(reader, "MGET #own:n #own:s #own:published")
	g.call(reader, "LRANGE #own:l 0 -1")
}

// during adds event e, such as a failover, to the script. It calls the steps function to add the steps
// that run while the event is in progress.
func (g *generator) during(e Event, steps func()) {
	g.settle()
	g.add(step{op: opBeginEvent, event: e, blocked: g.blocked()})
	g.event = e
	g.cover(g.features()...)
	steps()
	g.settle()
	g.event = ""
	g.add(step{op: opEndEvent, event: e})
	g.moved = g.moved || eventList{e}.masterChanged()
	if g.redirected { // the event may have caused an "invalidate all keys" message; read it now, or it would mask invalidations lost later
		g.call(listener, "PING")
	}
}

func (g *generator) cover(features ...string) {
	if g.event == "" {
		return
	}
	for _, f := range features {
		g.script.covered[cell{f, g.event}] = true
	}
}

// jitter adds a random pause to the script, so that the requests of different sessions are spread over
// the duration of an event such as a failover.
func (g *generator) jitter() {
	g.add(step{op: opPause, pause: time.Duration(g.IntN(1<<g.IntN(8))) * time.Millisecond})
}

func (g *generator) add(s step) {
	g.keyspace = g.hearsKeyspace() || g.keyspace && g.unread[subject]
	s.keyspace = g.keyspace
	g.script.steps = append(g.script.steps, s)
}

// next returns the index of the next step.
func (g *generator) next() int { return len(g.script.steps) }

// send adds a request on connection r to the script. Each "#" is replaced by the session's hash tag.
// Consecutive requests of a connection are sent in one write.
func (g *generator) send(r role, words ...string) *request {
	if n := g.next(); n == 0 || g.script.steps[n-1].op != opSend || g.script.steps[n-1].role != r {
		g.add(step{op: opSend, role: r})
	}
	req := &request{frames: 1, since: g.next() - 1}
	req.args = g.split(strings.Join(words, " "))
	g.markReadOnly(r, req)
	last := &g.script.steps[req.since]
	last.requests = append(last.requests, req)
	g.unread[r] = true
	return req
}

func (g *generator) split(request string) []string {
	return strings.Fields(strings.ReplaceAll(request, "#", g.tag))
}

// markReadOnly sets the readOnly trait on a request that only reads.
func (g *generator) markReadOnly(r role, req *request) {
	switch req.args[0] {
	case "GET", "MGET", "LRANGE", "HGETALL", "ZRANGE", "HPEXPIRETIME", "HEXPIRETIME", "HTTL", "HSCAN", "DIGEST":
		req.traits |= readOnly
	case "PING", "ECHO":
	case "MULTI":
		g.wrote[r] = false
	case "EXEC":
		if !g.wrote[r] {
			req.traits |= readOnly
		}
	default:
		g.wrote[r] = true
	}
}

// call adds a request on connection r to the script, followed by a step that waits for the reply.
func (g *generator) call(r role, words ...string) *request {
	defer g.receive(r)
	return g.send(r, words...)
}

func (g *generator) receive(r role) {
	if g.unread[r] {
		g.add(step{op: opReceive, role: r})
		g.unread[r] = false
	}
}

// settle adds a step that reads the outstanding replies of the main connection, unless that connection
// is in a blocking command.
func (g *generator) settle() {
	if !g.blocked() {
		g.receive(subject)
	}
}

// follow makes connection r select the database that the main connection uses.
func (g *generator) follow(r role) { g.use(r, g.db) }

func (g *generator) use(r role, db int) {
	if g.dbs[r] != db {
		g.dbs[r] = db
		g.call(r, "SELECT", fmt.Sprint(db))
	}
}

// unique returns a name that the session has not used, so that every message identifies its cause.
func (g *generator) unique(prefix string) string {
	g.serial++
	return fmt.Sprint(prefix, g.serial)
}

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }
