package repl

import (
	"context"
	"testing"

	"holdfast/backend/protocol"
)

// A replica is refused below the required level. After the level has fallen, one that does not know the highest
// level gets a full resync if it has missed a part of the stream from that time.
func TestAdmitOlder(t *testing.T) {
	ended, end := context.WithCancel(t.Context()) // an ended feed writes nothing
	end()
	replicas := []Hello{{Native: true}, {Native: true, KnownLevel: 1}, {Native: true, KnownLevel: 2}, {}}
	for _, c := range []struct {
		required, highest protocol.FeatureLevel
		want              string // for each replica: refused, full or partial
	}{{0, 0, "pppp"}, {0, 1, "fppp"}, {0, 2, "ffpp"}, {1, 1, "rppp"}, {1, 2, "rfpp"}, {2, 2, "rrpp"}} {
		m := &Feeds{cfg: FeedsConfig{Stream: NewStream(1 << 16)}}
		m.RequireLevel(c.highest)
		m.RequireLevel(c.required)
		m.older.safeFrom = 100
		for i, hello := range replicas {
			for _, pos := range []uint64{99, 100} {
				q := Request{ID: "id", Pos: pos}
				err := (&feed{m: m, ctx: ended, hello: hello}).admitOlder(&q)
				if (err != nil) != (c.want[i] == 'r') || (q.ID == "?") != (c.want[i] == 'f' && pos < 100) {
					t.Errorf("%+v: replica %d at %d got %q, %v", c, i, pos, q.ID, err)
				}
			}
		}
	}
}
