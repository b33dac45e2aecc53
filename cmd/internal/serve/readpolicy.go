package serve

import (
	"slices"

	"holdfast/conf"
)

// defaultReadPolicy returns the change that makes the master answer all reads, unless the proxy's file has a
// read-policy after the given changes. Clients use the proxies of several machines, and a replica behind one
// proxy may lack a write that another proxy has acknowledged.
//
// Unlike the defaults in plan.directives, this one never replaces a value, so a policy that the user chose
// with CONFIG SET and CONFIG REWRITE lasts.
func defaultReadPolicy(file string, changes []conf.Change) []conf.Change {
	const key = "read-policy"
	entries, _ := conf.ReadEntries(file) // plan.check reports a damaged file
	has := slices.ContainsFunc(entries, func(e conf.Entry) bool { return e.Key == key })
	for _, c := range changes {
		if c.Key == key {
			has = !c.Remove
		}
	}
	if has {
		return nil
	}
	return []conf.Change{{Key: key, Text: "master"}}
}
