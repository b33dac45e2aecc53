package sessions

import (
	"slices"
	"strings"
	"time"
)

// wait describes a blocking command and the write that unblocks it. In the command strings, the word
// KEY is a placeholder for a key that the session has not used yet.
type wait struct {
	feature                   string
	prepare, command, release string
	older                     string // the equivalent of command, if Redis 7.0 does not know it

	db    int
	key   string
	queue bool // more requests have been pipelined behind the blocking command
}

// waits lists blocking commands, each with the write that releases it. The outcome is the same
// whichever of the two reaches the server first.
var waits = []wait{
	{feature: "blocked on a list", command: "BLPOP KEY 0", release: "RPUSH KEY a b"},
	{feature: "blocked on a list", command: "BLMOVE KEY #own:l LEFT RIGHT 3600", release: "RPUSH KEY a b"},
	{feature: "blocked on a list", command: "BLMPOP 0 2 #own:none KEY RIGHT COUNT 2", release: "RPUSH KEY a b c"},
	{feature: "blocked on a sorted set", command: "BZPOPMIN KEY 3600", release: "ZADD KEY 1 a 2 b"},
	{feature: "blocked in XREAD", command: "XREAD BLOCK 0 STREAMS KEY 0", release: "XADD KEY 2-0 f v"},
	{feature: "blocked in XREAD +", command: "XREAD BLOCK 0 STREAMS KEY +", older: "XREAD BLOCK 0 STREAMS KEY 0", release: "XADD KEY 2-0 f v"},
	{feature: "blocked in XREADGROUP >", prepare: "XGROUP CREATE KEY g $ MKSTREAM",
		command: "XREADGROUP GROUP g c BLOCK 0 STREAMS KEY >", release: "XADD KEY 2-0 f v"},
}

func (w *wait) expand(request string) string { return strings.ReplaceAll(request, "KEY", w.key) }

func (g *generator) block() {
	unknown := func(w wait) bool { return g.script.kind != Group && w.older != "" } // the servers may run Redis 7.0
	g.beginWait(pick(g, slices.DeleteFunc(slices.Clone(waits), unknown)...))
}

// blockOnNewEntries blocks the session's main connection in XREAD with the ID $. That XREAD would miss
// an XADD that reached the server before it. The test waits for the server to receive a blocking
// command only when an event, such as a failover, comes next. So call blockOnNewEntries only directly
// before an event.
func (g *generator) blockOnNewEntries() {
	g.beginWait(wait{
		feature: "blocked in XREAD $",
		prepare: pick(g, "", "XADD KEY 1-0 f old"),
		command: pick(g, "XREAD BLOCK 0 STREAMS KEY $", "XREAD COUNT 1 BLOCK 3600000 STREAMS #own:none KEY $ $"),
		release: "XADD KEY 2-0 f new",
	})
}

// blockWithoutMaster sends XREAD with $ and, 250 ms later, an XADD whose entry the XREAD must return,
// while the proxy holds both for lack of a master. An ECHO is sent in the same write as the XREAD, so
// its reply proves that the proxy has read the XREAD. Nothing orders the two requests at different proxies.
func (g *generator) blockWithoutMaster() {
	g.joinSubject(writer)
	w := wait{db: g.db, key: g.unique("#own:"), release: "XADD KEY 2-0 f new"}
	g.add(step{op: opPause, pause: 50 * time.Millisecond})
	g.send(subject, "ECHO first")
	g.send(subject, w.expand("XREAD BLOCK 0 STREAMS KEY $"))
	g.add(step{op: opReceiveOne, role: subject})
	g.add(step{op: opPause, pause: 250 * time.Millisecond})
	g.waiting = &w
	g.unblock()
}

func (g *generator) beginWait(w wait) {
	w.db, w.key = g.db, g.unique("#own:")
	if w.prepare != "" {
		g.send(subject, w.expand(w.prepare))
	}
	g.settle()
	g.send(subject, w.expand(w.command)).older = g.split(w.expand(w.older))
	g.waiting = &w
}

func (g *generator) unblock() {
	w := g.waiting
	g.waiting = nil
	g.use(writer, w.db)
	g.call(writer, w.expand(w.release))
	g.settle()
}

func (g *generator) blockUntilTimeout() {
	g.send(subject, pick(g, "BLPOP #own:none 0.03", "BLMOVE #own:none #own:l LEFT LEFT 0.01", "XREAD BLOCK 20 STREAMS #own:none $"))
	g.cover("blocking timeout")
}
