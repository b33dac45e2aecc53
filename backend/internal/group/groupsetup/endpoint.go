package groupsetup

import (
	"strings"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

// endpointPrefix starts the names of proxy settings among the settings that a group replicates. No
// node setting has such a name, so nodes of every release store and replicate them without applying
// them.
const endpointPrefix = "proxy."

// EndpointSettings returns the settings that the group stores for its proxies.
func (g *Setup) EndpointSettings() protocol.EndpointSettings {
	settings := protocol.EndpointSettings{}
	for k, v := range g.values {
		if name, ok := strings.CutPrefix(k.Name, endpointPrefix); ok {
			settings[name] = v.text
		}
	}
	return settings
}

// SetEndpointSettings stores and replicates those name-value pairs of a successful CONFIG SET that
// configure the group's proxies. It reports whether any of them changed.
func (g *Setup) SetEndpointSettings(pairs []conf.Pair) bool {
	settings := g.EndpointSettings()
	for _, p := range pairs {
		settings.Set(p.Name, p.Value)
		if protocol.IsEndpointSetting(strings.ToLower(p.Name)) {
			g.AwaitLast()
		}
	}
	var changes []Change
	for name, text := range settings {
		c := Change{Key: Key{Kind: Setting, Name: endpointPrefix + name}, Text: text}
		if g.values.Put(c) {
			changes = append(changes, c)
		}
	}
	if len(changes) == 0 {
		return false
	}
	if g.Leads() {
		g.Announce(changes...)
	}
	return true
}
