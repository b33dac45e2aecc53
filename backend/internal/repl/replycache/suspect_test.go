package replycache

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// A replica of 0.3.0 misses some marks, and is then upgraded and restarted repeatedly. From then on, each outcome that
// it reports is the master's. It knows the outcomes of a link again once that link has marked a write.
func TestSnapshotOf030(t *testing.T) {
	for seed := range uint64(300) {
		var master, replica Cache
		random, sent := rand.New(rand.NewPCG(seed, 0)), map[string]uint64{}
		const upgrade, last = 20, 30
		var r Request
		for end := uint64(1); end <= last; end++ {
			if random.IntN(3) == 0 {
				r.Link = []string{"", "a", "b"}[random.IntN(3)]
			}
			sent[r.Link]++
			r.Seq, r.Reply = sent[r.Link], fmt.Appendf(nil, ":%d\r\n", end)
			mark := master.Mark(&r, true)
			master.Add(&r, at(end))
			if missed := end <= upgrade && r.Link == "" && mark != nil; !missed {
				replica.Replay(mark, r.Reply, at(end))
			}
			if end < upgrade {
				continue
			}
			replica.Load(replica.String(), end > upgrade && replica.Exact())
			for _, link := range []string{"a", "b"} {
				for seq := uint64(1); seq <= last+1; seq++ {
					provable := seq > last || end > upgrade && mark != nil && link == r.Link && seq >= r.Seq
					if _, got := replica.outcome(link, seq, at(0)); got != notKnown || provable {
						reply, want := master.outcome(link, seq, at(0))
						replica.is(t, link, seq, 0, reply, want)
					}
				}
			}
			if t.Failed() {
				t.Fatalf("seed %d, unit %d", seed, end)
			}
		}
	}
}

func TestUnreadableMarkMayBeAnyRequest(t *testing.T) {
	var c Cache
	c.Replay([]byte("hf:mark:a:1"), []byte(":1\r\n"), at(10))
	c.Replay([]byte("hf:mark:?"), []byte(":2\r\n"), at(20))
	c.is(t, "a", 2, 10, "", notKnown)
	c.is(t, "a", 3, 21, "", notExecuted)
}
