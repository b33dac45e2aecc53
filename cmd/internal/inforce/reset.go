package inforce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// resetWait is how long Reset waits for the replicas and the proxies to follow the master.
const resetWait = 10 * time.Second

// Reset undoes CONFIG SET of the named settings in the whole group, and prints the values that are then in force.
func Reset(ctx context.Context, g *view.Group, names []string, w io.Writer) error {
	if err := canonicalize(names); err != nil {
		return err
	}
	if g.Topology == nil || !g.Topology.Serves() {
		return errors.New("nothing was changed: this needs a group of Holdfast nodes that has a master; see holdfast status. " +
			"In front of other back ends, restart the proxy")
	}
	request := append([]string{"HOLDFAST", "CONFIG", "RESET"}, names...)
	if _, err := view.Do(ctx, conf.Node, g.Topology.Master.Addr, request...); err != nil {
		return fmt.Errorf("the master %s: %s", g.Topology.Master.Addr, parse(conf.Node, "", "", err).Error)
	}
	for deadline := time.Now().Add(resetWait); ; {
		r := Collect(ctx, g)
		var left error
		for i, c := range r.Components {
			r.Components[i].Settings = nil
			for _, name := range names {
				v := c.value(name)
				if conf.Lookup(parts[c.Kind], name) != nil || isUser(name) && parts[c.Kind] == conf.Node {
					r.Components[i].Settings = append(r.Components[i].Settings, v)
				}
				if c.Addr == g.Topology.Master.Addr && c.Error == "" && v.Value == notListed {
					return fmt.Errorf("the master has no %s, or does not run Holdfast 0.4.0 or later: holdfast config lists the users", name)
				}
				if v.Source == conf.FromCommand || v.Source == conf.FromRewrite || isUser(name) && strings.HasPrefix(string(v.Source), "command") {
					left = errors.Join(left, fmt.Errorf("%s %s still has %s from a command", c.Kind, c.Addr, name), resetLocal(ctx, c, request))
				}
			}
		}
		if left == nil || time.Now().After(deadline) || !poll.Sleep(ctx, 100*time.Millisecond) {
			r.Print(w)
			return left
		}
	}
}

// resetLocal undoes what was set directly at c. A proxy has only the master's values.
func resetLocal(ctx context.Context, c Component, request []string) (err error) {
	if kind := parts[c.Kind]; kind != conf.Proxy {
		_, err = view.Do(ctx, kind, c.Addr, request...)
	}
	return err
}

// canonicalize replaces aliases, and refuses the names that Reset cannot take.
func canonicalize(names []string) error {
	for i, name := range names {
		switch d := cmp.Or(conf.Lookup(conf.Node, name), conf.Lookup(conf.Sentinel, name), conf.Lookup(conf.Proxy, name)); {
		case isUser(name):
		case conf.Lookup(conf.Sentinel, "monitor."+name) != nil:
			return fmt.Errorf("%s is a setting of the group: change it with SENTINEL SET", name)
		case d == nil:
			return fmt.Errorf("no component has a setting %q: holdfast config lists those that are set", name)
		case d.Name == "requirepass" || d.Name == "user":
			return fmt.Errorf("%s defines users: name one as user:NAME, such as user:default", name)
		default:
			names[i] = d.Name
		}
	}
	return nil
}
