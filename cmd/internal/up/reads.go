package up

import (
	"path/filepath"
	"slices"

	"holdfast/conf"
)

// withFreshDefault returns the arguments of a component. For one of several proxies it adds a file, and writes it,
// that makes "fresh" the default consistency. A flag would not do: a reload passes the flags to the new process,
// and earlier releases refuse that value.
func (r *running) withFreshDefault(args []string) ([]string, error) {
	o := r.super.opts
	if r.Kind != conf.Proxy || o.Proxies == 1 || o.Extra.Value(conf.Proxy, "consistency") != "" {
		return args, nil
	}
	file := filepath.Join(r.Dir, "proxy.toml")
	return slices.Concat(args[:1], []string{file}, args[1:]), conf.RewriteWithFreshDefault(file)
}
