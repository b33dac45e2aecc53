package protocol

import (
	"maps"
	"slices"
	"strings"

	"holdfast/backend/resp"
)

// CapSettings is the capability of a node that stores the proxy settings changed with CONFIG SET
// (EndpointSettings), and reports them in reply to HOLDFAST SETTINGS.
const CapSettings = "settings"

// EndpointSettings maps directive names to the values that clients have set with CONFIG SET through a
// proxy. The values apply to all proxies of the group, and override their configuration files.
type EndpointSettings map[string]string

// SiteField is the field of a reply to SETTINGS that has the group's SiteState. A primary leaves it out.
const SiteField = "site"

const outputLimits = "client-output-buffer-limit"

// IsEndpointSetting reports whether proxies enforce a directive themselves and take it from CONFIG SET.
func IsEndpointSetting(name string) bool {
	switch strings.ToLower(name) {
	case "timeout", "tcp-keepalive", "maxclients", "maxmemory-clients", "proto-max-bulk-len", "client-query-buffer-limit", outputLimits:
		return true
	}
	return false
}

// Set records the value that a successful CONFIG SET gave to a directive. It ignores directives that
// proxies do not enforce themselves (see IsEndpointSetting).
func (s EndpointSettings) Set(name, value string) {
	name = strings.ToLower(name)
	if name == outputLimits {
		value = lastOfEachClass(s[name] + " " + value)
	}
	if IsEndpointSetting(name) && value != "" {
		s[name] = value
	}
}

// lastOfEachClass reduces a client-output-buffer-limit value to the last limit given for each of the
// client classes normal and pubsub. A class that was never set stays absent, so that each proxy keeps
// the limit from its own configuration file.
func lastOfEachClass(limits string) string {
	classes := map[string]string{}
	for words := range slices.Chunk(strings.Fields(strings.ToLower(limits)), 4) {
		if words[0] == "normal" || words[0] == "pubsub" {
			classes[words[0]] = strings.Join(words, " ")
		}
	}
	return strings.Join(slices.Sorted(maps.Values(classes)), " ")
}

// SettingsArgs returns the request that a master answers with its EndpointSettings, immediately and after each change.
func SettingsArgs() []string { return []string{"HOLDFAST", "SETTINGS"} }

// AppendTo appends the reply to SETTINGS to b.
func (s EndpointSettings) AppendTo(b []byte) []byte {
	w := writeFields(b)
	for _, name := range slices.Sorted(maps.Keys(s)) {
		w.text(name, s[name])
	}
	return w.finish()
}

// ParseEndpointSettings decodes a reply to SETTINGS. It skips directives that later releases have added.
func ParseEndpointSettings(v resp.Value) EndpointSettings {
	s := EndpointSettings{}
	for name, value := range v.Pairs() {
		s.Set(name, value.Text)
	}
	return s
}
