package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"holdfast/conf"
)

// remindEvery is how often a member that waits for its repair says so.
const remindEvery = time.Minute

// Repair sets a damaged store aside, after which the member starts like one that has lost its directory. It waits until
// ctx ends or these rules allow that, and returns the damage if there is no other member:
//
//  1. Nothing in the store is trusted. The list of members comes from a member that calls this one, as every leader and
//     candidate does. The configuration may have no list, or an outdated one.
//  2. A majority of that list must answer, have the caller's log, and list this member. Otherwise the damaged files
//     may be the only copy of committed entries, or this member was removed.
//  3. Until then the member changes no file, and takes no part in raft.
func Repair(ctx context.Context, cfg Config, damage *DamageError) error {
	if len(cfg.Members) == 1 && !cfg.Join {
		return damage
	}
	ln, err := net.Listen("tcp", cmp.Or(cfg.Listen, cfg.ownAddr()))
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	n := newNode(cfg)
	own, callers := Identity{Self: Member{cfg.ID, cfg.ownAddr()}, Members: cfg.Members, Joins: cfg.Join}, make(chan Identity)
	defer n.newPort(ln, func(conn *authenticated) (net.Conn, error) {
		if peer, err := identifyCaller(conn, Greeting{ID: cfg.ID, Addr: own.Self.Addr}); err == nil && own.matches(peer) {
			select {
			case callers <- peer:
			default: // it calls again
			}
		}
		return nil, errStarting
	}).Close()
	errMinority := errors.New("no majority of the sentinels answers without this one")
	obstacle, remind := errMinority, time.NewTimer(0)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-remind.C:
			n.log.Warn(fmt.Sprintf("%v. The automatic repair waits, because %v", damage, obstacle))
			remind.Reset(remindEvery)
		case caller := <-callers:
			if !caller.canRepair(own.Self, n.askOthers(ctx, caller.Members, own)) {
				continue
			}
			folder, err := conf.SetAside(cfg.Dir, damage.File(), cfg.moveStore)
			if err == nil {
				n.log.Warn("This sentinel has set its damaged raft log aside, and copies the log of the others", "file", damage.path, "cause", damage.cause.Error(), "folder", folder)
				return nil
			}
			if obstacle == errMinority {
				remind.Reset(0)
			}
			obstacle = err
		}
	}
}

func (n *Node) askOthers(ctx context.Context, members []Member, own Identity) (answers []Identity) {
	for _, m := range members {
		if m != own.Self {
			ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
			answers = append(answers, n.askMember(ctx, m, own))
			cancel()
		}
	}
	return answers
}

// canRepair reports whether the answers of the members that a lists satisfy rule 2 of Repair.
func (a Identity) canRepair(damaged Member, answers []Identity) bool {
	count := 0
	for _, b := range answers {
		if b.lists(damaged) && b.hasLogOf(a) {
			count++
		}
	}
	return a.lists(damaged) && count > len(a.Members)/2
}

// hasLogOf reports whether a has at least the beginning of b's log. Without a founding, an entry after the list of
// members must do: an emptied member would elect one that has only that list at once (see hearing).
func (a Identity) hasLogOf(b Identity) bool {
	if len(a.Foundings) == 0 && len(b.Foundings) == 0 {
		return !a.isNew
	}
	return overlap(a.Foundings, b.Foundings)
}

// moveStore moves raft.db last, so that the next start finds what is left after a crash either complete or damaged.
func (c *Config) moveStore(folder string) error {
	for _, name := range []string{"snapshots", "raft.db"} {
		if err := os.Rename(filepath.Join(c.Dir, name), filepath.Join(folder, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := errors.Join(c.syncDir(folder), c.syncDir(c.Dir)); err != nil {
			return err
		}
	}
	return nil
}
