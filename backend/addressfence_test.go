package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

// granted opens a link with a grant of the floating address, and returns nil if the node refuses it.
func (p *process) granted(id, grant string, login ...string) *counting {
	p.t.Helper()
	c := &counting{wire: p.wire()}
	if login != nil {
		c.ask(login...)
	}
	c.ask("HOLDFAST", "HELLO", "1", "PROXY")
	switch _, reply := c.ask("HOLDFAST", "LINK", id, "GRANT", grant); {
	case strings.HasPrefix(reply, "-FENCED "), strings.HasPrefix(reply, "-TRYAGAIN "):
		return nil
	case reply != ":4096\r\n":
		p.t.Fatalf("LINK with the grant %s is answered %q", grant, reply)
	}
	return c
}

func TestFormerHolderIsFenced(t *testing.T) {
	t.Parallel()
	for name, tell := range map[string]func(m *process){
		"by the leader":      func(m *process) { m.fact("g 1 1 1 GRANT 1:2:b", "grant") },
		"by the next holder": func(m *process) { m.granted("next", "1:2:b") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := found(t, 2, 1)[0]
			former, own := m.granted("former", "1:1:a"), m.counted("own", 2)
			former.post("BLPOP", "q", "0")
			former.post("SET", "k", "old")
			m.blocked(1)
			own.post("BLPOP", "q", "0")
			m.blocked(2)

			tell(m)
			m.blocked(1)
			m.must("RPUSH q x")
			if got := own.next(); got != gotX || m.must("EXISTS k").Int != 0 {
				t.Errorf("the former holder has written, or the client of its own address got %q", got)
			}
			if got := m.fact("g 1 1 1 GRANT 1:1:a", "grant"); got != "1:2:b" {
				t.Errorf("a late probe has changed the grant to %s", got)
			}
			for grant, want := range map[string]bool{"1:1:a": false, "1:1:b": false, "1:2:a": false, "0:9:a": false, "9:3:a": false, "0:0:-": false, "0:2:b": true, "1:2:b": true} {
				if admitted := m.granted("again", grant) != nil; admitted != want {
					t.Errorf("the grant %s is admitted: %v", grant, admitted)
				}
			}
		})
	}
}

func TestLimitedProxyFencesNobody(t *testing.T) {
	t.Parallel()
	m := found(t, 2, 1)[0]
	m.group("", "FEATURES g 2 none")
	m.must("ACL SETUSER edge on >secret +@holdfast-proxy")
	for _, c := range []struct {
		probe, latest string
		admitted      bool
	}{{"g 1 1 1 GRANT 1:1:a", "1:1:a", false}, {"g 1 1 1", "1:1:a", true}, {"g 1 1 1 GRANT 1:2:b", "1:2:b", true}} {
		m.fact(c.probe, "grant")
		admitted := m.granted(protocol.LinkOwner("edge", ""), "1:2:b", "AUTH", "edge", "secret") != nil
		if latest := m.fact(c.probe, "grant"); admitted != c.admitted || latest != c.latest {
			t.Errorf("after PROBE %s, the link is admitted: %v, and the grant is %s", c.probe, admitted, latest)
		}
	}
}
