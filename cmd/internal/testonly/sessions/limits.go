package sessions

import (
	"fmt"
	"time"
)

// IdleTimeout is the value to which the server's timeout directive must be set for the test sessions
// that [GenerateIdle] creates.
const IdleTimeout = 2 * time.Second

// Setup lists the commands that must be run on a server before a [Round] of sessions is played against
// it.
var Setup = [][]string{
	{"FLUSHALL"},
	{"ACL", "SETUSER", "app", "on", ">secret", "~{*", "&*", "+@all"},
	{"CONFIG", "SET", "notify-keyspace-events", "K$x", "proto-max-bulk-len", "1mb",
		"client-output-buffer-limit", "normal 256kb 0 0 pubsub 256kb 0 0"},
}

// exceededLimit generates a session in which one connection exceeds a size limit configured by
// [Setup], during or after the last event. The server must close that connection and no other.
func (g *generator) exceededLimit(events []Event) {
	feature, exceed := "limit of replies", g.requestLargeReply
	switch g.IntN(3) {
	case 0:
		feature, exceed = "limit of requests", g.sendLargeRequest
	case 1:
		feature, exceed = "limit of messages", g.publishBurst
		g.call(offender, "SUBSCRIBE #burst")
	}
	g.call(offender, "PING")
	exceeded := false
	for i, e := range events {
		g.during(e, func() {
			g.cover(feature)
			if exceeded = i == len(events)-1 && e != Outage && !g.script.mayLose(message, eventList{e}) && g.chance(50); exceeded {
				g.jitter()
				exceed()
			}
		})
	}
	if !exceeded {
		exceed()
	}
	g.call(subject, "INCR #own:n")
}

func (g *generator) requestLargeReply() {
	g.call(writer, "SETRANGE #own:large 400000 x")
	g.send(offender, "GET #own:large").frames = 0
	g.add(step{op: opAwaitClose, role: offender, messages: 1})
	g.call(writer, "DEL #own:large")
}

func (g *generator) sendLargeRequest() {
	g.call(offender, "ECHO (2,000,000 bytes)").raw = "*2\r\n$4\r\nECHO\r\n$2000000\r\n"
	g.add(step{op: opAwaitClose, role: offender})
}

func (g *generator) publishBurst() {
	const messages = 8
	script := fmt.Sprintf("for i = 1, %d do redis.call('publish', ARGV[1], string.rep('x', 50000)) end", messages)
	g.call(writer, "EVAL script 0 #burst").args[1] = script
	g.add(step{op: opAwaitClose, role: offender, messages: messages})
}

// changedPassword generates a session in which the ACL user's password changes after the client has
// logged in. The user also has no permission for any channel.
func (g *generator) changedPassword(events []Event) {
	g.call(writer, "ACL SETUSER #user reset on >old ~* +@all")
	g.call(subject, "AUTH #user old")
	g.call(subject, subscriptionKinds[g.IntN(len(subscriptionKinds))].subscribe, "#forbidden")
	g.call(subject, "INCR #own:n")
	changed := g.call(writer, "ACL SETUSER #user <old >new")
	for _, e := range events {
		g.during(e, func() { g.cover("changed password") })
		req := g.call(subject, "INCR #own:n")
		req.traits, req.since = oldPassword, changed.since
	}
	g.call(writer, "ACL DELUSER #user")
}

// deletedUser generates a session in which a client's user is deleted and made again at once, during or after the last
// event. The server must close that client.
func (g *generator) deletedUser(events []Event) {
	const create = "ACL SETUSER #user reset on >secret ~* +@all"
	g.call(writer, create)
	g.call(offender, "AUTH #user secret")
	g.call(offender, pick(g, "PING", "INCR #own:n", "GET #own:n", "WATCH #own:w", "MULTI"))
	replace := func() {
		g.send(writer, "ACL DELUSER #user")
		g.call(writer, create)
		g.add(step{op: opAwaitClose, role: offender})
	}
	replaced := false
	for i, e := range events {
		g.during(e, func() {
			g.cover("deleted user")
			// The outcome of a change of users that is in flight at a crash is unknown.
			if replaced = i == len(events)-1 && !(eventList{e}).masterDied() && g.chance(50); replaced {
				g.jitter()
				replace()
			}
		})
	}
	if !replaced {
		replace()
	}
	g.call(writer, "ACL DELUSER #user")
}

// GenerateIdle returns the script of a session for a server configured with [IdleTimeout]. The server
// must close an idle connection, whatever its state, but must keep a blocked or subscribed connection
// that has been silent even longer.
func GenerateIdle(kind Kind, seed uint64, events []Event) *Script {
	g := newGenerator(kind, seed)
	if g.chance(50) {
		g.block()
	} else {
		g.subscribe()
	}
	g.settle()
	selection := "SELECT 1"
	if kind == Cluster {
		selection = "SELECT 0"
	}
	g.call(offender, pick(g, "PING", selection, "MULTI", "WATCH #own:w", "CLIENT TRACKING ON"))
	for _, e := range events {
		g.during(e, func() { g.cover("idle timeout") })
	}
	g.add(step{op: opAwaitClose, role: offender})
	if g.blocked() {
		// Redis closes the client as idle if its idle check runs after the client is unblocked but
		// before the reply is sent. Any input from the client prevents that.
		input := g.send(subject, "(an empty line, to the reference only)")
		input.raw, input.frames, input.traits = "\r\n", 0, referenceOnly
		g.unblock()
		g.add(step{op: opPause, pause: IdleTimeout / 5}) // the time spent blocked does not count as idle
	}
	g.verify()
	return g.script
}
