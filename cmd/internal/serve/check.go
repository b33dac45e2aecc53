package serve

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"holdfast/backend/check"
	"holdfast/backend/netio"
	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
	"holdfast/election"
)

// Check returns what Run would object to in its arguments and the files that they name. It writes nothing, and asks no
// other machine. A removed machine passes, because systemd heeds ExitForGood only from the start itself. starting says
// that the start follows at once.
func Check(ctx context.Context, args []string, starting bool) (warnings []string, err error) {
	defer func() { err = advised(err) }()
	damaged, err := findDamage(Dir(args))
	if err != nil && starting { // as for a removed machine
		return []string{err.Error()}, nil
	} else if err != nil {
		return nil, err
	}
	p, err := readPlan(ctx, args)
	if err != nil {
		return nil, err
	}
	for _, file := range damaged {
		p.warnings = append(p.warnings, file+" is damaged: the start restores it from its copy")
	}
	members := storedMembers(p.dir)
	membership := p.membership(p.presumed())
	if slices.Contains(members, p.self) {
		if exists(removedFile(p.dir)) {
			return []string{removedError(p.dir).Error()}, nil
		}
		membership, p.warnings = p.lostMembership(members), append(p.warnings, p.tooLate()...)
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
	for _, l := range c.listeners(p.heldPorts(c.metrics)...) {
		if host := hostOf(l.Addr); isForeign(ctx, host) { // at boot, it may be about to come up
			warnings = slices.Compact(append(warnings, host+" "+supervise.NotOwn))
			continue
		}
		one := supervise.Listeners{l}
		switch err := one.CheckFree(); {
		case errors.Is(err, unix.EACCES):
			return warnings, err
		case !errors.Is(err, unix.EADDRINUSE):
		case !starting:
			return append(warnings, err.Error()), nil
		case one.AwaitFree(ctx, portWait, io.Discard) != nil:
			return warnings, err
		}
	}
	return warnings, nil
}

// heldPorts returns the ports that the machine has if it is running.
func (p plan) heldPorts(metrics string) []string {
	node, errNode := conf.Preview[conf.NodeConfig](File(p.dir, conf.Node))
	sentinel, errSentinel := conf.Preview[conf.SentinelConfig](File(p.dir, conf.Sentinel))
	proxy, errProxy := conf.Preview[conf.ProxyConfig](File(p.dir, conf.Proxy))
	if !supervise.Runs(p.dir) || cmp.Or(errNode, errSentinel, errProxy) != nil {
		return nil
	}
	return (&configs{node: node, sentinel: sentinel, proxy: proxy, metrics: metrics}).ports()
}

// tooLate returns a warning for each setting of the group that a member's file has changed since the last start or reload.
func (p plan) tooLate() (warnings []string) {
	before, _ := readRecord(p.dir)
	for _, s := range p.settings {
		name, ofGroup := strings.CutPrefix(s.Key, supervise.MonitorPrefix)
		if d := conf.Lookup(s.Kind, s.Key); ofGroup && d.Type != conf.String && d.Inert == "" && before.Origins != nil && before.Origins["sentinel"][s.Key].Text != s.Text { // the strings are each sentinel's own
			warnings = append(warnings, p.relocate(s.Kind, conf.Warning{Key: s.Key, Why: "it counts only at the bootstrap; if holdfast config shows another value, use SENTINEL SET " + p.group + " " + name}))
		}
	}
	return warnings
}

// IsMalformed reports whether a line or a flag is invalid in itself, whatever else the start is given.
func IsMalformed(args []string) bool {
	_, err := parse(args)
	return errors.As(err, new(*conf.Error))
}

// Dir returns the data directory that the arguments name, or "" if they are invalid.
func Dir(args []string) string {
	if o, err := parse(args); err == nil {
		return o.dir
	}
	return ""
}
