package serve

import (
	"slices"

	"holdfast/conf"
)

// rewrite makes changes to a component's file. The proxy's file keeps reads fresh even if a proxy of 0.5.0 loads it.
func rewrite(file string, kind conf.Part, changes []conf.Change) error {
	if kind == conf.Proxy {
		return conf.RewriteWithFreshDefault(file, changes...)
	}
	return conf.Rewrite(file, kind, changes...)
}

// dropFormerReadPolicy returns the change that removes read-policy "master" from the proxy's file, if it is the
// default of the supervisor that wrote the record. Those supervisors record Entrance, but not FreshDefault.
func dropFormerReadPolicy(file string, before record) []conf.Change {
	const key = "read-policy"
	if before.Entrance == "" || before.FreshDefault {
		return nil
	}
	entries, _ := conf.ReadEntries(file) // plan.check reports a damaged file
	if !slices.ContainsFunc(entries, func(e conf.Entry) bool { return e.Key == key && e.Value == "master" }) {
		return nil
	}
	return []conf.Change{{Key: key, Remove: true}}
}
