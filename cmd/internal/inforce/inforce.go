// Package inforce implements "holdfast config". It collects the settings that are in force at the components of a
// group, prints them, and undoes CONFIG SET. The components hide the secrets, so none passes through here.
package inforce

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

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
	r := Report{Group: g.Name}
	ask := func(kind conf.Part, addr string, err error, args ...string) {
		var text string
		if err == nil {
			text, err = view.Text(ctx, kind, addr, args...)
		}
		r.Components = append(r.Components, parse(kind, addr, text, err))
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

const tooOld = "it does not run Holdfast 0.3.0 or later"

func parse(kind conf.Part, addr, reply string, err error) Component {
	c := Component{Kind: kind.String(), Addr: addr}
	if err == nil {
		err = json.Unmarshal([]byte(reply), &c.Settings)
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
	v := conf.Value{Name: name, Source: conf.FromDefault}
	if d := cmp.Or(conf.Lookup(parts[c.Kind], name), conf.Lookup(parts[c.Kind], "monitor."+name)); d != nil {
		v.Value = d.DefaultText()
	}
	return v
}
