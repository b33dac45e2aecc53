package backend_test

import (
	"testing"

	"holdfast/backend/protocol"
)

// granted opens a link with a grant of the floating address, and returns nil if the node refuses it.
func (p *process) granted(id, grant string) *counting {
	p.t.Helper()
	c := &counting{wire: p.wire()}
	c.ask("HOLDFAST", "HELLO", "1", "PROXY")
	switch _, reply := c.ask("HOLDFAST", "LINK", id, "GRANT", grant); reply {
	case "-" + protocol.FencedText + "\r\n":
		return nil
	case ":4096\r\n":
	default:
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
			for grant, want := range map[string]bool{"1:1:a": false, "1:1:b": false, "1:2:a": false, "0:9:a": false, "9:1:a": false, "0:0:-": false, "0:2:b": true, "1:2:b": true} {
				if admitted := m.granted("again", grant) != nil; admitted != want {
					t.Errorf("the grant %s is admitted: %v", grant, admitted)
				}
			}
		})
	}
}
