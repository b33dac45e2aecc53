package serve

import (
	"strings"
	"testing"
)

func TestOuterAddressIsAnnouncedButNotBound(t *testing.T) {
	const outer = "198.51.100.1"
	for flags, listen := range map[string]string{
		"--announce-ip " + outer:                     "0.0.0.0",
		"--address 192.0.2.1 --announce-ip " + outer: "192.0.2.1",
		"--bind 192.0.2.1 --announce-ip " + outer:    "192.0.2.1",
		"--bind 0.0.0.0 --address " + outer:          "0.0.0.0",
	} {
		p, err := readPlan(t.Context(), strings.Fields(flags+" --password x --metrics yes --peers "+outer+" --dir "+t.TempDir()))
		must(t, err)
		c, err := p.check(p.membership(p.presumed()))
		must(t, err)
		if raft := c.sentinel.Raft; c.node.ReplicaAnnounceIP != outer || hostOf(raft.Advertise) != outer || hostOf(raft.Listen) != listen {
			t.Errorf("%s: the node announces %s; raft has %+v", flags, c.node.ReplicaAnnounceIP, raft)
		}
		for _, l := range c.listeners() {
			if hostOf(l.Addr) == outer {
				t.Errorf("%s: %s binds %s", flags, l.Owner, l.Addr)
			}
		}
	}
}

func TestAdminPortsListenOnLoopback(t *testing.T) {
	for flags, want := range map[string]string{
		"--peers 192.0.2.1 --address 192.0.2.1":                               "127.0.0.1",
		"--peers 2001:db8::1 --address 2001:db8::1":                           "127.0.0.1",
		"--peers 198.51.100.1 --address 192.0.2.1 --announce-ip 198.51.100.1": "127.0.0.1",
		"--peers 127.0.0.2 --address 127.0.0.2":                               "127.0.0.2",
	} {
		p, err := readPlan(t.Context(), strings.Fields(flags+" --password x --dir "+t.TempDir()))
		must(t, err)
		c, err := p.check(p.membership(p.presumed()))
		must(t, err)
		for _, kind := range kinds {
			if got := hostOf(c.admin(kind)); got != want {
				t.Errorf("%s: the admin port of the %s is at %s, want %s", flags, kind, got, want)
			}
		}
	}
}
