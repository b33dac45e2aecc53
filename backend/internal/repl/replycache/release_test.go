package replycache

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
)

// However replies are dropped, a write is never denied. 0.4.0 reads the snapshot's text as restore does.
func TestDroppedWriteIsNeverDenied(t *testing.T) {
	for seed := range uint64(4) {
		var c, loaded Cache
		r, last, large := rand.New(rand.NewPCG(seed, 0)), map[string]uint64{}, strings.Repeat("x", maxReply)
		links := []int{40, 8000}[seed%2]
		for step := range uint64(12_000) {
			for i := 0; seed == 1 && step == 6000 && i < maxLinks-2000; i++ { // evicts about half of the links
				keep(&c, fmt.Sprint("other", i), 1, step, "")
			}
			switch id := fmt.Sprint(r.IntN(links)); {
			case step%3000 == 0:
				for _, receipt := range c.Abandoned(time.Duration(1+step) * time.Second) {
					c.Release(receipt)
				}
			case r.IntN(50) == 0:
				c.Release(protocol.Receipt{Link: id, Through: r.Uint64N(last[id] + 1)})
			default:
				last[id]++
				keep(&c, id, last[id], step, large[:r.IntN(maxReply)>>r.IntN(16)])
			}
		}
		if loaded.restore(c.String()); loaded.bytes != c.bytes || c.bytes > c.room() {
			t.Errorf("seed %d: the cache counts %d bytes, and has %d", seed, c.bytes, loaded.bytes)
		}
		for id, n := range last {
			for seq := range n {
				for _, cache := range []*Cache{&c, &loaded} {
					if _, got := cache.outcome(id, seq+1, at(0)); got == notExecuted {
						t.Fatalf("seed %d: request %d of link %s is denied", seed, seq+1, id)
					}
				}
			}
		}
	}
}

func TestBusyLinksDoNotHarmQuietOnes(t *testing.T) {
	var c Cache
	keep(&c, "quiet", 1, 1, "one")
	job := strings.Repeat("x", 4000)
	for i := range uint64(10_000) {
		keep(&c, fmt.Sprint("worker", i%50), i+1, i+2, job)
		keep(&c, fmt.Sprint("brief", i), 1, i+2, job)
		c.Release(protocol.Receipt{Link: fmt.Sprint("brief", i), Through: protocol.WholeLink})
	}
	c.is(t, "quiet", 1, 0, "one", executed)
	c.is(t, "quiet", 2, 0, "", notExecuted)
	c.is(t, "unused", 1, 0, "", notExecuted)
	c.is(t, "worker0", 9951, 0, job, executed)
}

func TestNewLinkIsKnownAfterEvictions(t *testing.T) {
	var c Cache
	c.Omit(at(10))
	keep(&c, "a", 2, 20, "two")
	c.is(t, "a", 1, 10, "", notExecuted)
	c.is(t, "a", 1, 9, "", notKnown)
	if !c.Release(protocol.Receipt{Link: "evicted", Through: protocol.WholeLink}) {
		t.Error("replicas that still have an evicted link do not get its receipt")
	}
}

func TestRepliesWithoutReceiptAge(t *testing.T) {
	var c Cache
	keep(&c, "gone", 1, 1, "secret")
	keep(&c, "back", 1, 2, "one")
	if got := append(c.Abandoned(1), c.Abandoned(abandonAfter)...); got != nil {
		t.Errorf("too early: %v", got)
	}
	keep(&c, "back", 2, 3, "two")
	for _, r := range c.Abandoned(1 + abandonAfter) {
		c.Release(r)
	}
	c.is(t, "gone", 1, 0, "", notKnown)
	c.is(t, "gone", 2, 0, "", notExecuted)
	c.is(t, "back", 2, 0, "two", executed)
	if strings.Contains(c.String(), "secret") {
		t.Error("a snapshot has the reply")
	}
}
