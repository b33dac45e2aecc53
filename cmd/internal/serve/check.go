package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"holdfast/backend/check"
	"holdfast/backend/netio"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
	"holdfast/election"
)

// Check returns what Run would object to in its arguments and the files that they name. It writes and binds nothing, and
// asks no other machine. A removed machine passes, because systemd heeds ExitForGood only from the start itself.
func Check(ctx context.Context, args []string) (warnings []string, _ error) {
	p, err := readPlan(ctx, args)
	if err != nil {
		return nil, err
	}
	members := storedMembers(p.dir)
	membership := p.membership(p.presumed())
	if slices.Contains(members, p.self) {
		if exists(removedFile(p.dir)) {
			return []string{removedError(p.dir).Error()}, nil
		}
		membership = p.lostMembership(members)
	} else if len(p.join)+len(p.memory().machines) == 0 && !slices.Contains(p.peers, p.self) {
		_, err := p.admit(nil)
		return p.warnings, err
	}
	c, err := p.check(membership)
	if err != nil {
		return p.warnings, err
	}
	comments, _ := c.sentinel.Comments()
	warnings = without(append(p.warnings, comments), "")
	for _, l := range c.listeners() {
		if host := hostOf(l.Addr); isForeign(ctx, host) { // at boot, it may be about to come up
			warnings = slices.Compact(append(warnings, host+" "+supervise.NotOwn))
		}
	}
	if c.node.TLS.Outgoing {
		_, err = netio.ClientTLS(&c.node.TLS)
	}
	return warnings, cmp.Or(err, mayCreateIn(p.dir, p.dir), check.NodeRules(c.node), election.Check(c.sentinel))
}

// mayCreateIn returns an error unless files can be created in dir, once a start has created the directory made.
func mayCreateIn(dir, made string) error {
	dir, _ = filepath.Abs(dir)
	err := unix.Access(dir+"/.", unix.W_OK)
	if rel, _ := filepath.Rel(dir, made); errors.Is(err, fs.ErrNotExist) && filepath.IsLocal(rel) {
		return mayCreateIn(filepath.Dir(dir), made)
	}
	if err != nil && !conf.Unwritable(err) {
		return fmt.Errorf("cannot write to dir %s: %w", dir, err)
	}
	return nil
}
