package serve

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"golang.org/x/sys/unix"

	"holdfast/backend/check"
	"holdfast/backend/netio"
	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/supervise"
	"holdfast/election"
)

// Check returns what Run would object to in its arguments and the files that they name. It writes nothing, and asks no
// other machine. A removed machine passes, because systemd heeds ExitForGood only from the start itself. starting says
// that the start follows at once.
func Check(ctx context.Context, args []string, starting bool) (warnings []string, err error) {
	defer func() { err = advised(err) }()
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
	warnings = p.warnings
	if fatal, err := p.checkDir(); fatal {
		return warnings, err
	} else if err != nil {
		warnings = append(warnings, advised(err).Error())
	}
	c, err := p.check(membership)
	if err != nil {
		return warnings, err
	}
	comments, _ := c.sentinel.Comments()
	ofPaths, errPaths := p.checkPaths()
	ofPorts, errPorts := p.checkPorts(ctx, c, starting)
	if c.node.TLS.Outgoing {
		_, err = netio.ClientTLS(&c.node.TLS)
	}
	return without(slices.Concat(warnings, c.warnings, []string{comments}, ofPaths, ofPorts), ""),
		cmp.Or(err, errPaths, errPorts, check.NodeRules(c.node), election.Check(c.sentinel))
}

// checkPorts tries the addresses on which the machine listens. Unless it is starting, what has a port now may end in time.
func (p plan) checkPorts(ctx context.Context, c *configs, starting bool) (warnings []string, _ error) {
	if p.floating() != nil && !child.CanManageNetwork() {
		warnings = append(warnings, floatingKey+": "+addressagent.ErrNoCapabilities.Error())
	}
	for _, l := range c.listeners() {
		if host := hostOf(l.Addr); isForeign(ctx, host) { // at boot, it may be about to come up
			warnings = slices.Compact(append(warnings, host+" "+supervise.NotOwn))
			continue
		}
		one := supervise.Listeners{l}
		switch err := one.CheckFree(); {
		case errors.Is(err, unix.EACCES):
			return warnings, err
		case !errors.Is(err, unix.EADDRINUSE) || supervise.Runs(p.dir):
		case !starting:
			return append(warnings, err.Error()), nil
		case one.AwaitFree(ctx, portWait, io.Discard) != nil:
			return warnings, err
		}
	}
	return warnings, nil
}

// Dir returns the data directory that the arguments name, or "" if they are invalid.
func Dir(args []string) string {
	if o, err := parse(args); err == nil {
		return o.dir
	}
	return ""
}
