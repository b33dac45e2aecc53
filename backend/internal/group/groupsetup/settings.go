package groupsetup

import "holdfast/conf"

// Holds reports whether the group has a value for a setting, which then overrides this node's file.
func (g *Setup) Holds(name string) bool { return g.values[Key{Setting, name}] != nil }

// Unset makes a master drop the values that the group has for these settings of nodes and proxies. It then sends
// the whole setup, from which replicas learn what is gone (rule 4): also those of 0.2.0, and those that are down now.
func (g *Setup) Unset(names []string) {
	if g.Role.Managed && !g.Leads() {
		return
	}
	before := len(g.values)
	for _, name := range names {
		if conf.Lookup(conf.Node, name) != nil {
			delete(g.values, Key{Setting, name})
			delete(g.values, Key{Setting, endpointPrefix + name})
		}
	}
	if len(g.values) < before && g.Leads() {
		g.due = true
		g.Announce()
	}
}
