package backend

import (
	"bytes"
	"errors"
	"fmt"

	"holdfast/backend/internal/fitness"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

var (
	errUnknownCommand = errors.New("this version does not know the command")
	errReplayMemory   = errors.New("there is no memory for it on this node")
)

// applyUnits applies a batch from the master in stream order: its commands, its orders, and its changes to
// scripts, users and settings (b.Setups). The first command that fails stops the batch and marks this
// replica as needing a full resync.
func (f *follower) applyUnits(b *repl.Batch) error {
	n := (*Node)(f)
	n.hub.cursors.beginLog()
	defer func() { n.hub.cursors.applying = protocol.Position{} }()
	n.Scheduler.Count(len(b.Commands))
	from, orders := 0, b.Orders
	applyUpTo := func(to int) error {
		for ; len(orders) > 0 && orders[0].Before <= to; from, orders = orders[0].Before, orders[1:] {
			if err := f.applyCommands(b, from, orders[0].Before); err != nil {
				return err
			}
			n.copy.Obey(orders[0].Content)
		}
		return f.applyCommands(b, from, to)
	}
	for _, r := range b.Setups {
		if err := applyUpTo(r.Before); err != nil {
			return err
		}
		n.setup.ApplyRecord(r.Content, r.End)
		if r.Mark != nil {
			n.links.replies.Replay(r.Mark, nil, protocol.Position{Epoch: n.Stream.EpochAt(b, r.End), Offset: r.End})
		}
		from = r.Before
	}
	return applyUpTo(len(b.Commands))
}

// applyCommands executes b.Commands[from:to].
func (f *follower) applyCommands(b *repl.Batch, from, to int) error {
	n := (*Node)(f)
	for i := from; i < to; i++ {
		if (i-from)%prefetchLimit == 0 {
			n.prefetchCommands(b.Commands[i:to])
		}
		c := &b.Commands[i]
		n.hub.cursors.applying = protocol.Position{Epoch: n.Stream.EpochAt(b, c.End), Offset: c.End - 1}
		if err := n.replay(c.DB, c.Args); err != nil {
			n.Log.Error("== CRITICAL == This replica cannot apply a command of its master", "command", clip(c.Args[0]), "err", err)
			n.copy.Doubt()
			if !ignoresReplayErrors(n.Config()) {
				err = fmt.Errorf("it could not apply the master's %q (%w). If this recurs, avoid the command or upgrade the node; "+
					"propagation-error-behavior ignore skips such writes", clip(c.Args[0]), err)
				return f.diverge(err, i > 0 && !b.EndsUnit(i-1))
			}
		}
		n.Unit.Keys.EndUnit(c.End)
		if b.EndsUnit(i) {
			n.links.replies.Replay(c.Mark, n.ctx.replay.Out, protocol.Position{Epoch: n.hub.cursors.applying.Epoch, Offset: c.End})
			if c.Replies != nil {
				n.links.replies.AddOvertaken(c.Replies)
			}
		}
	}
	return nil
}

func ignoresReplayErrors(cfg *conf.NodeConfig) bool { return cfg.PropagationErrors == "ignore" }

// diverge marks the node's data as inconsistent after a batch from the master failed to apply, and
// returns the error that it was given. torn means that a transaction was applied only in part. The
// replication offset does not advance.
func (f *follower) diverge(why error, torn bool) error {
	f.Fitness.SetFault(&fitness.Fault{Reason: why.Error(), Torn: torn, Memory: errors.Is(why, errReplayMemory)})
	f.Feeds.DropAll("this node could not apply its master's stream")
	// Keep the data now, because a restart would forget the fault. The full resync tries again, and reports an error.
	f.Tasks.Go(func() { _, _ = f.lastCopy.unapplied.Keep(f.Tasks.Context()) })
	return why
}

// isReplayable reports whether a command may be replayed from a replication stream although its handler
// takes a client session (handler.session). All other commands that take a session need a real client
// connection.
func isReplayable(name string) bool {
	switch name {
	case "publish", "spublish", "eval", "evalsha", "fcall", "script|load", "script|flush", "flushall",
		"function|load", "function|delete", "function|flush", "function|restore":
		return true
	}
	return false
}

// replayable returns the handler of a command from a replication stream, or nil if the node cannot replay it.
func (t *commandTable) replayable(args [][]byte) *handler {
	h := t.lookupReplayed(args)
	if h == nil || !h.cmd.ArityOK(len(args)) || h.session != nil && !isReplayable(h.cmd.Full) {
		return nil
	}
	return h
}

// replay executes a command from the master or the AOF. It returns an error if the command is unknown or
// fails. Its reads do not count as keyspace hits or misses.
func (n *Node) replay(db int, args [][]byte) error {
	x := &n.ctx.replay
	x.Out = x.Out[:0]
	h := n.commands.replayable(args)
	if h == nil {
		return errUnknownCommand
	}
	if !n.Role.Managed && h.newer != nil && h.newer(args) { // only a node outside a group can follow Redis or Valkey
		n.features.NoteUse()
	}
	n.hub.cursors.noteReplayed(h, args)
	n.origin.db = db
	hits, misses := n.Store.Stats.Hits, n.Store.Stats.Misses
	n.run(&n.origin, x, h, args)
	n.Store.Stats.Hits, n.Store.Stats.Misses = hits, misses
	switch {
	case len(x.Out) == 0 || x.Out[0] != '-':
		return nil
	case bytes.HasPrefix(x.Out, []byte("-OOM ")):
		return errReplayMemory
	}
	line, _, _ := bytes.Cut(x.Out[1:], crlf)
	return errors.New(clip(line))
}
