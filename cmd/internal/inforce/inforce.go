// Package inforce implements "holdfast config". It collects the settings that are in force at the components of a
// group, prints them, and undoes CONFIG SET. The components hide the secrets, so none passes through here.
package inforce

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Report holds the settings of a group's components.
type Report struct {
	Group      string      `json:"group"`
	Components []Component `json:"components"`
}

// Component is one node, sentinel or proxy. A setting that it does not list has its default.
type Component struct {
	Kind     string       `json:"kind"`
	Addr     string       `json:"address"`
	Error    string       `json:"error,omitempty"` // why its settings are unknown
	Settings []conf.Value `json:"settings,omitempty"`
}

var parts = map[string]conf.Part{"node": conf.Node, "sentinel": conf.Sentinel, "proxy": conf.Proxy}

// Collect asks the components of g, except those that have already failed to answer.
func Collect(ctx context.Context, g *view.Group) Report {
	r := Report{Group: g.Name, Components: Proxies(ctx, g)}
	ask := func(kind conf.Part, addr string, err error, args ...string) {
		var v resp.Value
		if err == nil {
			v, err = view.Do(ctx, kind, addr, args...)
		}
		r.Components = append(r.Components, parse(kind, addr, v.Text, err))
	}
	for _, n := range g.Nodes {
		ask(conf.Node, n.Addr, n.Err, "HOLDFAST", "CONFIG")
	}
	for _, s := range g.Sentinels {
		ask(conf.Sentinel, s.Addr, s.Err, "HOLDFAST", "CONFIG", g.Name)
	}
	slices.SortFunc(r.Components, func(a, b Component) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Addr, b.Addr)) })
	return r
}

// Proxies asks g.Proxies, which pass the request on to the others. It never dials an address that a proxy has
// announced, because a token's holder would then get the group's password.
func Proxies(ctx context.Context, g *view.Group) (all []Component) {
	add := func(addr, reply string, err error) {
		if !slices.ContainsFunc(all, func(c Component) bool { return c.Addr == addr }) {
			all = append(all, parse(conf.Proxy, addr, reply, err))
		}
	}
	relayed := false
	for _, p := range g.Proxies {
		var v resp.Value
		if p.Err == nil {
			v, p.Err = view.Do(ctx, conf.Proxy, p.Addr, "HOLDFAST.CONFIG")
		}
		if p.Err != nil {
			add(p.Addr, "", p.Err)
		}
		for name, reply := range v.Pairs() {
			add(cmp.Or(name, p.Addr), reply.Text, nil)
			relayed = relayed || name != ""
		}
	}
	if !relayed && len(g.Sentinels) > 0 {
		for _, listed := range g.Judge().Upgrade.Proxies {
			add(listed.Names(), "no proxy has passed the request on: give the address of an endpoint that serves, or name its plain port with --proxy", nil)
		}
	}
	return all
}

const tooOld = "it does not run Holdfast 0.3.0 or later"

func parse(kind conf.Part, addr, reply string, err error) Component {
	c := Component{Kind: kind.String(), Addr: addr}
	if err == nil && json.Unmarshal([]byte(reply), &c.Settings) != nil {
		err = errors.New(cmp.Or(reply, "it gave an empty answer"))
	}
	if err != nil {
		if c.Error = err.Error(); strings.HasPrefix(c.Error, "ERR unknown") {
			c.Error = tooOld
		}
	}
	return c
}

// Missing returns a sentence for each component whose settings are unknown.
func (r Report) Missing() (lines []string) {
	for _, c := range r.Components {
		if c.Error != "" {
			lines = append(lines, fmt.Sprintf("the settings of %s %s are unknown: %s", c.Kind, c.Addr, c.Error))
		}
	}
	return lines
}

// value returns a setting of c, even if it has its default.
func (c Component) value(name string) conf.Value {
	if i := slices.IndexFunc(c.Settings, func(v conf.Value) bool { return v.Name == name }); i >= 0 {
		return c.Settings[i]
	}
	if isUser(name) {
		return conf.Value{Name: name, Source: "-", Value: notListed}
	}
	v := conf.Value{Name: name, Source: conf.FromDefault}
	if d := cmp.Or(conf.Lookup(parts[c.Kind], name), conf.Lookup(parts[c.Kind], "monitor."+name)); d != nil {
		v.Value = d.DefaultText()
	}
	return v
}

// notListed is the value of a user that a node lacks. A node of 0.3.0 lists none.
const notListed = "not listed"

// isUser reports whether the name of a setting stands for a user of the nodes.
func isUser(name string) bool { return strings.HasPrefix(name, protocol.UserPrefix) }
