package sessions

import (
	"fmt"
	"slices"
	"strings"
)

// action is one operation that mixedSession can choose at random and add to a session's script.
type action struct {
	share   int // percentage of the sessions that may choose this action
	allowed func(*model) bool
	draw    func(*generator)
}

var actions = []action{
	{100, func(m *model) bool { return !m.caching }, (*generator).data},
	{30, (*model).free, (*generator).readFromPool},
	{30, (*model).accepts, (*generator).selectDatabase},
	{30, (*model).accepts, (*generator).logIn},
	{15, (*model).accepts, (*generator).switchProtocol},
	{15, (*model).accepts, (*generator).setName},
	{10, (*model).accepts, (*generator).muteReplies},
	{15, (*model).accepts, (*generator).invalidRequest},
	{15, (*model).betweenCommands, (*generator).inspect},
	{8, func(m *model) bool { return !m.caching }, (*generator).reset},

	{25, (*model).accepts, (*generator).multi},
	{15, func(m *model) bool { return m.accepts() && !m.watching }, (*generator).changeStateInTransaction},
	{25, (*model).free, (*generator).watch},
	{100, func(m *model) bool { return m.inMulti }, (*generator).exec},
	{50, func(m *model) bool { return m.watching && !m.blocked() }, (*generator).touchWatched},

	{20, (*model).free, (*generator).block},
	{10, (*model).free, (*generator).blockUntilTimeout},
	{100, (*model).blocked, (*generator).unblock},

	{40, (*model).betweenCommands, (*generator).subscribe},
	{20, (*model).betweenCommands, (*generator).subscribeToKeyspace},
	{20, (*model).betweenCommands, (*generator).unsubscribe},
	{100, func(m *model) bool { return m.responsive() && m.subscribed() }, (*generator).publish},
	{100, func(m *model) bool { return m.responsive() && m.hearsKeyspace() }, (*generator).expire},

	{45, func(m *model) bool { return m.accepts() && m.tracking == "" }, (*generator).track},
	{20, func(m *model) bool { return m.accepts() && m.tracking != "" }, (*generator).stopTracking},
	{100, func(m *model) bool { return m.accepts() && len(m.prefixes) == 1 }, (*generator).addPrefix},
	{100, func(m *model) bool { return m.free() && m.tracksReads() }, (*generator).cache},
	{100, func(m *model) bool { return m.caching }, (*generator).readIntoCache},
	{100, func(m *model) bool { return m.responsive() && len(m.cached) > 0 }, (*generator).changeCached},
	{100, func(m *model) bool { return m.responsive() && len(m.prefixes) > 0 }, (*generator).changeUnderPrefix},
}

// groupActions are the actions that only a group supports. The other back ends may run Redis 7.0, and promise less.
var groupActions = []action{
	{60, (*model).accepts, (*generator).newerData},
	{40, (*model).free, (*generator).readElsewhere},
	{30, (*model).accepts, (*generator).readThenWrite},
	{60, func(m *model) bool { return m.responsive() && len(m.publishable()) > 0 }, (*generator).publishSeries},
}

// ownKeys is a substring of the names of all keys that play no part in testing CLIENT TRACKING.
// Invalidation messages for these keys are not recorded.
const ownKeys = "}own:"

// dataCommands are ordinary reads and writes, chosen so that their replies reveal a write that was
// lost, repeated, reordered or sent to the wrong database.
var dataCommands = []string{
	"INCR #own:n", "INCRBY #own:n 10", "GET #own:n", "APPEND #own:s x", "MGET #own:n #own:s",
	"RPUSH #own:l a b", "LPOP #own:l", "LRANGE #own:l 0 -1", "HINCRBY #own:h f 1", "HGETALL #own:h",
	"ZINCRBY #own:z 1.5 m", "ZRANGE #own:z 0 -1 WITHSCORES", "EVAL return(redis.call('incr',KEYS[1])) 1 #own:n",
	"PING", "ECHO hello", "XADD #own:x 1-* f v",
}

func (g *generator) data() {
	if g.inMulti && g.watching { // a failover may abort this transaction, so use a key that no later step reads
		g.send(subject, "INCR", g.unique("#own:"))
		return
	}
	for range 1 + g.IntN(3) {
		g.send(subject, pick(g, dataCommands...))
	}
	if g.blocked() {
		g.waiting.queue = true
	}
}

func (g *generator) readFromPool() {
	g.follow(reader)
	g.call(subject, "INCR #own:n")
	g.call(reader, "GET #own:n")
	g.cover("read after a reply")
}

func (g *generator) selectDatabase() {
	if g.script.kind != Cluster {
		g.db = g.IntN(3)
	}
	g.send(subject, "SELECT", fmt.Sprint(g.db))
}

func (g *generator) logIn() {
	if g.user == "" && g.subscribed() {
		g.script.twoUsers = true
	}
	g.user = "app"
	if g.chance(30) {
		g.resp3 = true
		g.send(subject, "HELLO 3 AUTH app secret")
		return
	}
	g.send(subject, "AUTH app secret")
}

func (g *generator) switchProtocol() {
	if g.resp3 = !g.resp3 || g.redirected && g.script.kind == Plain; g.resp3 { // see track
		g.send(subject, "HELLO 3")
	} else {
		g.send(subject, "HELLO 2")
	}
}

func (g *generator) setName() {
	g.named = true
	g.send(subject, "CLIENT SETNAME", g.unique("name"))
}

func (g *generator) muteReplies() {
	if g.script.kind != Group && (g.event == KillMaster || g.blocked()) { // the write could end in an -UNKNOWN that nobody sees
		g.data()
		return
	}
	g.send(subject, "CLIENT REPLY", pick(g, "OFF", "SKIP")).frames = 0
	g.send(subject, "INCR #own:n").frames = 0
	g.send(subject, "CLIENT REPLY ON")
	g.cover("CLIENT REPLY")
}

// invalidRequest sends a request that would change the connection's state if the server did not reject it.
func (g *generator) invalidRequest() {
	requests := []string{
		"SELECT 99", "AUTH app wrong", "HELLO 4", "HELLO 3 AUTH app wrong", "DISCARD", "SUBSCRIBE",
		"CLIENT TRACKING ON PREFIX x", "CLIENT TRACKING ON REDIRECT 999999999", "BLPOP #own:q never",
	}
	if g.script.kind == Cluster { // a cluster refuses this for another reason
		requests = slices.DeleteFunc(requests, func(r string) bool { return r == "SELECT 99" })
	}
	if g.script.kind == Plain && !g.resp3 { // so does the proxy here: see track
		requests = slices.DeleteFunc(requests, func(r string) bool { return strings.Contains(r, "REDIRECT") })
	}
	if g.user != "" && g.chance(50) {
		requests = []string{"GET forbidden", "WATCH forbidden", "BLPOP forbidden 0"}
		if g.script.kind == Cluster && g.watching { // a second slot is refused first
			requests = slices.Delete(requests, 1, 2)
		}
	}
	g.send(subject, pick(g, requests...))
	g.cover("invalid request")
}

// inspect adds requests that query the connection state of the subject, the session's main connection.
func (g *generator) inspect() {
	g.send(subject, "PING")
	g.send(subject, "CLIENT INFO")
	g.send(subject, pick(g, "CLIENT TRACKINGINFO", "CLIENT TRACKINGINFO", "CLIENT GETREDIR", "ACL WHOAMI", "CLIENT GETNAME"))
}

func (g *generator) reset() {
	g.send(subject, "RESET")
	g.model = model{waiting: g.waiting}
	g.cover("RESET")
}

func (g *generator) multi() {
	g.send(subject, "MULTI")
	g.inMulti = true
	g.data()
	if g.chance(10) {
		g.send(subject, "GET") // the missing argument makes EXEC abort the transaction
	}
}

func (g *generator) changeStateInTransaction() {
	g.send(subject, "MULTI")
	pick(g, g.selectDatabase, g.selectDatabase, g.setName)()
	g.send(subject, "INCR #own:n")
	g.send(subject, "BLPOP #own:none 0") // does not block inside MULTI
	g.send(subject, "EXEC")
	g.cover("state change in MULTI")
}

func (g *generator) watch() {
	if g.watching && g.chance(30) {
		g.send(subject, "UNWATCH")
		g.watching = false
		return
	}
	if req := g.send(subject, "WATCH #own:w"); !g.watching {
		g.watching, g.watchedAt = true, req.since
	}
}

func (g *generator) touchWatched() {
	g.settle()
	g.follow(writer)
	g.call(writer, "INCR #own:w")
}

func (g *generator) exec() {
	if g.chance(15) {
		g.send(subject, "DISCARD")
	} else if req := g.send(subject, "EXEC"); g.watching {
		req.traits, req.since = watched, g.watchedAt
	}
	g.inMulti, g.watching = false, false
}

// refusedRequest adds a request that must fail because the group has no master. The request is not
// sent to the reference Redis server, so any state that it wrongly leaves in the proxy shows up later
// as a difference.
func (g *generator) refusedRequest() {
	if g.blocked() || !g.betweenCommands() {
		return
	}
	requests := []string{"SUBSCRIBE #refused", "PSUBSCRIBE #refused*", "SSUBSCRIBE #refused"}
	if !g.restricted() {
		requests = append(requests, "INCR #own:n", "BLPOP #own:l 0", "MONITOR")
		if !g.watching {
			requests = append(requests, "WATCH #own:n")
		}
		if g.tracking == "" {
			requests = append(requests, "CLIENT TRACKING ON")
		}
	}
	g.call(subject, pick(g, requests...)).traits = refused
	g.cover("refused request")
}
