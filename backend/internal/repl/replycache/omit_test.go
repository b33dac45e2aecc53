package replycache

import "testing"

// The other nodes may attribute a write without a mark to a link, and this node cannot. A snapshot keeps that state.
func TestSnapshotAfterOmission(t *testing.T) {
	for _, blind := range []bool{false, true} {
		var c, loaded Cache
		c.Add(&Request{Link: "a", Seq: 1, Reply: []byte("+OK\r\n")}, at(10))
		if blind {
			c.Forget()
		}
		c.Omit(at(20))
		loaded.restore(c.String())
		wantKnown := func(since uint64, want bool) {
			t.Helper()
			if _, _, known := loaded.After("a", 1, at(since)); known != want {
				t.Errorf("blind %v: the requests since offset %d are known: %v", blind, since, known)
			}
		}
		if loaded.Mark(&Request{}, true) == nil {
			t.Errorf("blind %v: as a master, it leaves a direct client's write without a mark", blind)
		}
		wantKnown(19, false)
		wantKnown(20, true)
		loaded.Replay(nil, []byte("+OK\r\n"), at(30))
		wantKnown(20, false)
	}
}
