package serve

import (
	"slices"

	"holdfast/conf"
)

// defaultReadPolicy makes the master answer all reads, unless the proxy's file has a read-policy. Clients
// use the proxies of several machines, and a replica behind one proxy may lack a write that another proxy
// has acknowledged.
//
// Unlike the defaults in plan.directives, this one never replaces a value, so a policy that the user chose
// with CONFIG SET and CONFIG REWRITE lasts.
func defaultReadPolicy(file string) error {
	const key = "read-policy"
	entries, _ := conf.ReadEntries(file) // plan.check reports a damaged file
	if slices.ContainsFunc(entries, func(e conf.Entry) bool { return e.Key == key }) {
		return nil
	}
	return conf.Rewrite(file, conf.Proxy, conf.Change{Key: key, Text: "master"})
}
