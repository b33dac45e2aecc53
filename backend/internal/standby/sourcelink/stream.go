package sourcelink

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/protocol"
)

// maxUnrecorded is how many bytes of heartbeats may pass before the position is replicated. The next master asks for
// them again, so they must fit into the source's backlog, which has at least 16 KiB.
const maxUnrecorded = 8 << 10

// Apply executes a batch of the source's stream. It becomes one unit, unless a setup record or a flush divides it.
func (f follower) Apply(b *repl.Batch) error {
	return f.write(func() error {
		if err := f.Memory.Exhausted(); err != nil {
			return err
		}
		if b.LacksMessages {
			f.SkipMessages()
		}
		from := 0
		for _, r := range b.Setups {
			if err := f.applyCommands(b, b.Commands[from:r.Before]); err != nil {
				return err
			}
			if err := f.applySetup(r.Content, f.pointIn(b, r.End, f.at.DB)); err != nil {
				return err
			}
			from = r.Before
		}
		if err := f.applyCommands(b, b.Commands[from:]); err != nil {
			return err
		}
		f.skipTo(f.pointIn(b, b.End(), b.DB()))
		f.noteApplied()
		return nil
	})
}

// pointIn returns the position at an offset of b, where db is selected.
func (f follower) pointIn(b *repl.Batch, offset uint64, db int) protocol.StreamPoint {
	p := protocol.StreamPoint{ID: f.at.ID, Offset: offset, DB: db, Epoch: f.at.Epoch}
	for _, m := range b.Epochs {
		if m.Start <= offset {
			p.Epoch = m.Epoch
		}
	}
	return p
}

// skipTo passes heartbeats. Usually only this node notes that, or an idle standby would fill its disk and backup.
func (f follower) skipTo(p protocol.StreamPoint) {
	f.at, f.State.Followed = p, p
	if p.Offset-f.recorded.Offset > maxUnrecorded || p.Epoch != f.recorded.Epoch {
		f.record(p)
	}
}

// isContent is false for the heartbeats of Redis Sentinel, which are messages.
func isContent(c repl.Command) bool {
	return len(c.Args) != 3 || !repl.IsMessage(c.Args[0]) || string(c.Args[1]) != "__sentinel__:hello"
}

func isFlush(c repl.Command) bool {
	return bytes.EqualFold(c.Args[0], []byte("flushall")) || bytes.EqualFold(c.Args[0], []byte("flushdb"))
}

// applyCommands makes one unit of the commands and the position after them. If one fails, the unit ends before it.
func (f follower) applyCommands(b *repl.Batch, commands []repl.Command) (err error) {
	if !slices.ContainsFunc(commands, isContent) {
		for _, c := range commands {
			f.skipTo(f.pointIn(b, c.End, c.DB))
		}
		return nil
	}
	f.InUnit(func() {
		p, torn := f.at, false
		for len(commands) > 0 && err == nil {
			size := 1
			for size < len(commands) && commands[size].End == commands[0].End {
				size++
			}
			if slices.ContainsFunc(commands[:size], isFlush) { // a restore to last-flush omits the flush's whole unit
				f.record(p)
				f.Unit.Cut()
			}
			if torn, err = f.executeAll(commands[:size]); err == nil {
				p = f.pointIn(b, commands[0].End, commands[size-1].DB)
			}
			if slices.ContainsFunc(commands[:size], isContent) {
				f.lastWrite = p
			}
			commands = commands[size:]
		}
		if torn {
			p.ID, err = "", fmt.Errorf("%w; a part of its transaction was applied, so only a new copy can continue", err)
		}
		f.record(p)
		if err != nil {
			err = f.stick(err.Error())
		}
	})
	return err
}

// executeAll executes one command or transaction of the source. torn means that only a part of it has succeeded.
func (f follower) executeAll(commands []repl.Command) (torn bool, err error) {
	for i := range commands {
		if err := f.Check(&commands[i]); err != nil {
			return false, commandError(&commands[i], err)
		}
	}
	for i := range commands {
		if c := &commands[i]; isContent(*c) {
			if err := f.Execute(c); err != nil {
				return i > 0 || bytes.HasPrefix(bytes.ToLower(c.Args[0]), []byte("eval")), commandError(c, err)
			}
		}
	}
	return false, nil
}

func commandError(c *repl.Command, err error) error {
	return fmt.Errorf("cannot apply the source's %.64q: %w", c.Args[0], err)
}

// applySetup applies a setup record that ends at p. If that is the fence for which the group has asked, the group
// becomes the primary, and applies nothing more.
func (f follower) applySetup(content []byte, p protocol.StreamPoint) error {
	changes, err := f.importSetup(content)
	if err != nil {
		return f.stick(err.Error())
	}
	next, now := f.Site, time.Now()
	for _, c := range changes {
		if source, ok := groupsetup.SiteIn(c); ok {
			next = site.Apply(next, f.Role.GroupID(), source, protocol.SitePromotion{Old: p, New: f.StreamEnd(), Time: now, LastContact: now})
		}
	}
	f.InUnit(func() {
		f.record(p)
		f.lastWrite = p
		if next.State == protocol.SitePrimary {
			f.Setup.SetSite(next)
			err = errOutdated
		}
	})
	return err
}

// importSetup adopts the users and scripts of a source that is a group, and returns all changes. They precede the
// position in the own stream, which is safe because the next master may repeat them.
func (f follower) importSetup(content []byte) ([]groupsetup.Change, error) {
	if f.site.Peer.IsServer() {
		return nil, nil
	}
	_, changes, err := groupsetup.Parse(content)
	f.Setup.Import(changes)
	return changes, err
}
