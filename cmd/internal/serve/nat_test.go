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
