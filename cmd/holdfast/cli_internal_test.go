package main

import (
	"testing"

	"github.com/spf13/pflag"
)

func TestSocketIsAlwaysAPath(t *testing.T) {
	for socket, want := range map[string]string{"redis.sock": "./redis.sock", "../r.sock": "../r.sock", "/run/r.sock": "/run/r.sock"} {
		f := connectionFlags{socket: socket}
		if o, err := f.options(new(pflag.FlagSet)); err != nil || o.Addr != want {
			t.Errorf("-s %s: address %q, %v; want %q", socket, o.Addr, err, want)
		}
	}
}
