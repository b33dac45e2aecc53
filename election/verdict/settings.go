package verdict

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

func (n *node) outline() conf.Outline { return conf.ParseOutline(n.Info["holdfast_settings"]) }

// differences returns a notice for each shared setting in which the nodes differ.
func (g *group) differences() (cs protocol.Conditions) {
	reported := map[string]map[string]string{}
	for _, n := range g.nodes() {
		reported[n.Addr] = n.outline().Values
	}
	for _, d := range conf.Directives(conf.Node) {
		var values, places []string
		for _, n := range g.Nodes {
			if shared := reported[n.Addr]; shared != nil && d.OfGroup {
				value, set := shared[d.Name]
				if !set {
					value = d.DefaultText()
				}
				if value == "" || strings.ContainsFunc(value, func(r rune) bool { return !strconv.IsPrint(r) }) {
					value = strconv.Quote(value)
				}
				values, places = append(values, value), append(places, value+" at "+n.Addr)
			}
		}
		if len(slices.Compact(values)) > 1 {
			cs.Noticef("settings-differ", "%s is %s, so a failover can change it: "+
				"make the files agree and reload them; holdfast config shows where each value came from", d.Name, strings.Join(places, ", "))
			cs.About(d.Name).Began(configuredAt(g.nodes()...))
		}
	}
	return cs
}

// configuredAt returns when one of the nodes last started or changed a setting. Whatever follows from their settings
// has held at least since then.
func configuredAt(nodes ...node) time.Time {
	times := []time.Time{{}}
	for _, n := range nodes {
		o := n.outline()
		times = append(times, o.Started)
		for _, e := range o.Edits {
			times = append(times, e.At)
		}
	}
	return slices.MaxFunc(times, time.Time.Compare)
}
