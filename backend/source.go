package backend

import (
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/standby/sourcelink"
)

// sourceDeps returns what the master of a standby needs to follow its source.
func sourceDeps(n *Node) sourcelink.Deps {
	w := sourceWriter{n}
	return sourcelink.Deps{
		State: &n.State, Setup: n.setup, Memory: &n.memory, Disk: &n.disk, AOF: &n.aof, Limits: limits(n.Config()),
		InUnit: w.inUnit, Check: w.check, Execute: w.execute, Confirmed: n.gate.confirmed,
		Keep: n.replaced.Keep, SkipMessages: w.skipMessages,
	}
}

// sourceWriter executes a source's commands as a replica would, and replicates them as this master's own writes. Its
// methods implement the functions of sourcelink.Deps with the same names.
type sourceWriter struct{ n *Node }

func (w sourceWriter) inUnit(f func()) {
	n := w.n
	n.tick()
	n.rest.disturb()
	n.gate.updateConfirmed()
	n.Mu.Begin(enginelock.Stream)
	n.applying = true
	n.refreshFlags()
	n.Unit.Begin()
	f()
	n.Unit.End()
	n.applying = false
	n.refreshFlags()
	n.serveReady()
	n.tracker.broadcast()
}

// skipMessages makes the proxies close their subscribers, which would otherwise miss messages without notice. The
// record keeps them from resuming at the next master.
func (w sourceWriter) skipMessages() {
	n := w.n
	n.Unit.Record(n.Stream.AnnounceSkipped)
	n.hub.cursors.interrupt()
}

func (w sourceWriter) check(c *repl.Command) error {
	if w.n.commands.replayable(c.Args) == nil {
		return errUnknownCommand
	}
	return w.n.checkDB(c.DB)
}

func (w sourceWriter) execute(c *repl.Command) error {
	n := w.n
	if needsEffects(c.Args) {
		return n.replay(c.DB, c.Args)
	}
	n.muted = true // a handler's effects do not cover the forms that only a master may send
	err := n.replay(c.DB, c.Args)
	n.muted = false
	if err == nil {
		n.Unit.AddRequest(c.DB, c.Args, true)
	}
	return err
}

// needsEffects reports whether a source's command could have another result on this group's replicas. Before 7.0,
// Redis replicates relative expiry times and whole scripts. All its versions replicate requests whose results depend on
// a node's encodings or processor.
func needsEffects(args [][]byte) bool {
	switch c := command.Lookup(args[0]); {
	case c == nil:
		return false
	case c.Name == "set":
		return len(args) > 4
	case c.Name == "restore":
		return !equalFold(string(args[len(args)-1]), "absttl")
	default:
		return slices.Contains([]string{
			"setex", "psetex", "expire", "pexpire", "eval", "evalsha", "fcall",
			"sort", "zrangestore", "zremrangebylex", "geoadd", "georadius", "georadiusbymember", "geosearchstore",
		}, c.Name)
	}
}
