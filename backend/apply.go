package backend

import (
	"bytes"
	"errors"
	"fmt"

	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

var (
	errUnknownCommand = errors.New("this version does not know the command")
	errReplayMemory   = errors.New("there is no memory for it")
)

// applyUnits executes the commands and setup records of a batch. The first command that fails ends it,
// and makes the node unfit.
func (f *follower) applyUnits(b *repl.Batch) error {
	n := (*Node)(f)
	from := 0
	for _, r := range b.Setups {
		if err := f.applyCommands(b, from, r.Before); err != nil {
			return err
		}
		n.takeSetup(r.Content)
		from, n.setup.last = r.Before, r.End
	}
	return f.applyCommands(b, from, len(b.Commands))
}

// applyCommands executes the commands of a batch between two indexes.
func (f *follower) applyCommands(b *repl.Batch, from, to int) error {
	n := (*Node)(f)
	for i := from; i < to; i++ {
		if (i-from)%prefetchMost == 0 {
			n.prefetchCommands(b.Commands[i:to])
		}
		c := &b.Commands[i]
		if err := n.replay(c.DB, c.Args); err != nil {
			n.log.Error("== CRITICAL == This replica cannot apply a command of its master", "command", clip(c.Args[0]), "err", err)
			if !ignoresReplayErrors(n.cfg()) {
				err = fmt.Errorf("it could not apply the master's %q (%w). If this recurs, avoid the command or upgrade the node; "+
					"propagation-error-behavior ignore skips such writes", clip(c.Args[0]), err)
				return f.diverge(err, i > 0 && !b.EndsUnit(i-1))
			}
		}
		n.unit.Keys.EndUnit(c.End)
		if b.EndsUnit(i) {
			n.links.replies.Replay(c.Mark, n.ctx.replay.Out, protocol.Position{Epoch: n.stream.EpochAt(b, c.End), Offset: c.End})
		}
	}
	return nil
}

func ignoresReplayErrors(cfg *conf.NodeConfig) bool { return cfg.PropagationErrors == "ignore" }

// diverge makes the node unfit because it could not apply a batch, and returns why. The stream stays
// before that batch.
func (f *follower) diverge(why error, torn bool) error {
	f.fitness.fault.Store(&dataFault{reason: why.Error(), torn: torn})
	f.feeds.DropAll("this node could not apply its master's stream")
	return why
}

// fromMaster are the commands on sessions that a master's stream may contain. Other ones would need
// a client.
var fromMaster = map[string]bool{
	"publish": true, "spublish": true, "eval": true, "evalsha": true,
	"script|load": true, "script|flush": true, "fcall": true,
	"flushall":      true,
	"function|load": true, "function|delete": true, "function|flush": true, "function|restore": true,
}

// replay runs a command from the master or from a file. It returns an error if the command is unknown or
// fails. Nobody gets its reply, so what it reads counts as no client's hit or miss.
func (n *Node) replay(db int, args [][]byte) error {
	x := &n.ctx.replay
	x.Out = x.Out[:0]
	h := n.commands.lookupReal(args)
	if h == nil {
		h = n.commands.lookup(args) // a Redis with renamed commands sends the new names
	}
	if h == nil || !h.cmd.ArityOK(len(args)) || h.session != nil && !fromMaster[h.cmd.Full] {
		return errUnknownCommand
	}
	n.origin.db = db
	hits, misses := n.store.Stats.Hits, n.store.Stats.Misses
	n.run(&n.origin, x, h, args)
	n.store.Stats.Hits, n.store.Stats.Misses = hits, misses
	switch {
	case len(x.Out) == 0 || x.Out[0] != '-':
		return nil
	case bytes.HasPrefix(x.Out, []byte("-OOM ")):
		return errReplayMemory
	}
	line, _, _ := bytes.Cut(x.Out[1:], crlf)
	return errors.New(clip(line))
}
