package backend

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/clients/redact"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/store/types"
	"holdfast/conf"
)

var serverRows = []row{
	{"info", infoCommand},
	{"time", serverTime},
	{"shutdown", shutdown},
	{"monitor", monitor},
	{"lolwut", lolwut},
}

func emptyArray(_ *session, x *commands.Ctx) { x.Array(0) }

// serverTime implements TIME. Within a transaction or a script the time is frozen, and is that by which
// their commands judge expiries. As in Redis, it advances again once a script is busy, so that a script can wait for it.
func serverTime(s *session, x *commands.Ctx) {
	now := time.Now()
	if n := s.node; !x.CanWait {
		if !n.scripts.isBusy() {
			now = n.Began
		}
		now = now.Add(time.Duration(n.DataNow-n.Now) * time.Millisecond)
	}
	x.Array(2)
	x.BulkInt(now.Unix())
	x.BulkInt(int64(now.Nanosecond() / 1000))
}

func monitor(s *session, x *commands.Ctx) {
	if s.node.InExec {
		x.Err("ERR MONITOR isn't allowed for DENY BLOCKING client")
		return
	}
	s.node.clients.monitors.Add(s)
	reportSettings(s.node)
	x.OK()
}

// endMonitor ends the client's MONITOR, if any, and tells the proxies, which may then read at replicas again.
func (s *session) endMonitor() {
	if s.node.clients.monitors.Has(s) {
		s.node.clients.monitors.Delete(s)
		reportSettings(s.node)
	}
}

// feedMonitors sends a command to MONITOR clients in Redis's format. It omits the handshake commands
// that a proxy sends on a new connection, before HOLDFAST LINK, and the proxy's own requests.
func (t *clientTable) feedMonitors(s *session, inScript bool, c *command.Command, args [][]byte) {
	if c.Has(command.Admin) || c.Has(command.SkipMonitor) && c.Name != "exec" && c.Cats&command.CatScripting == 0 || s.native && s.linkID == "" {
		return
	}
	from, internal := s.sender()
	if internal {
		return
	}
	if inScript {
		from.Addr = "lua"
	}
	var b strings.Builder
	now := time.Now().UnixMicro()
	fmt.Fprintf(&b, "+%d.%06d [%d %s]", now/1e6, now%1e6, s.db, from.Addr)
	for i := range args {
		b.WriteByte(' ')
		b.WriteString(quote(redact.Word(c, args, i)))
	}
	b.WriteString("\r\n")
	for m := range t.monitors.All {
		if !m.native || !s.isHousekeeping(c) {
			m.push([]byte(b.String()))
		}
	}
}

// quote returns b in double quotes with special characters escaped, like Redis's sdscatrepr.
func quote(b []byte) string {
	var out strings.Builder
	out.WriteByte('"')
	for _, c := range b {
		switch {
		case c == '\\' || c == '"':
			out.WriteByte('\\')
			out.WriteByte(c)
		case c == '\n':
			out.WriteString("\\n")
		case c == '\r':
			out.WriteString("\\r")
		case c == '\t':
			out.WriteString("\\t")
		case c == '\a':
			out.WriteString("\\a")
		case c == '\b':
			out.WriteString("\\b")
		case c >= ' ' && c <= '~':
			out.WriteByte(c)
		default:
			fmt.Fprintf(&out, "\\x%02x", c)
		}
	}
	out.WriteByte('"')
	return out.String()
}

func equalFold(s, word string) bool { return strings.EqualFold(s, word) }

// lolwut draws a maze of random diagonals and prints the Redis and Holdfast versions. LOLWUT VERSION n
// [columns [rows]] sets its size.
func lolwut(_ *session, x *commands.Ctx) {
	size := []int64{64, 8}
	most := []int64{1000, 200}
	if len(x.Args) > 2 && equalFold(string(x.Args[1]), "version") {
		for i, word := range x.Args[2:min(len(x.Args), 5)] {
			v, ok := types.ParseInt(word)
			if !ok {
				x.Err(errNotInt)
				return
			}
			if i > 0 { // skip the version, which does not affect the picture
				size[i-1] = min(max(v, 1), most[i-1])
			}
		}
	}
	var b strings.Builder
	for range size[1] {
		for range size[0] {
			b.WriteRune([]rune("╱╲")[rand.IntN(2)])
		}
		b.WriteByte('\n')
	}
	b.WriteString("\nRedis ver. " + conf.NewestRedisVersion + ", Holdfast ver. " + Version + "\n") // clients search for "Redis ver."
	x.Out = appendText(x, b.String())
}

// Cluster mode and modules are not supported. Their commands return the same errors as a Redis server with
// these features disabled.
const (
	noCluster = "ERR This instance has cluster support disabled"
	noModules = "ERR MODULE command not allowed. If the enable-module-command option is set to \"local\", you can run it from a local connection, " +
		"otherwise you need to set this option in the configuration file, and then restart the server."
)

// absentRows registers stubs for the unsupported cluster and module commands. They return errors,
// except that MODULE LIST returns an empty list. HELP is registered elsewhere.
var absentRows = func() []row {
	all := []row{
		{"asking", refuseWith(noCluster)}, {"readonly", refuseWith(noCluster)}, {"readwrite", refuseWith(noCluster)},
		{"module|list", emptyArray}, {"module|load", refuseWith(noModules)}, {"module|loadex", refuseWith(noModules)},
		{"module|unload", refuseWith(noModules)},
	}
	for _, sub := range command.Named("cluster").Subs {
		if sub.Name != "help" {
			all = append(all, row{sub.Full, refuseWith(noCluster)})
		}
	}
	return all
}()

func refuseWith(text string) func(*session, *commands.Ctx) {
	return func(_ *session, x *commands.Ctx) { x.Err(text) }
}
