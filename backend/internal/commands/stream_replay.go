package commands

import (
	"fmt"
	"math"

	"holdfast/backend/internal/store/types"
)

// ReplayOnly returns the handler of a stream command that clients cannot use, but that may come from a
// Redis 8 master or its append-only file. It returns nil for any other request. The handlers leave the same
// data as loading that master's snapshot would.
func ReplayOnly(args [][]byte) Handler {
	switch {
	case is(args[0], "xnack") && len(args) >= 7:
		return xnack
	case is(args[0], "xcfgset") && len(args) >= 4, is(args[0], "xidmprecord") && len(args) == 5:
		return skipProducers
	}
	return nil
}

// skipProducers ignores a command that changes only how XADD IDMP recognizes duplicates.
func skipProducers(c *Ctx) {
	c.warnOfProducers()
	c.OK()
}

// warnOfProducers logs that the state of idempotent producers is not kept. It does so only once, because
// every message of such a producer would repeat the warning.
func (c *Ctx) warnOfProducers() {
	if !c.warnedOfProducers {
		c.warnedOfProducers = true
		c.warn(fmt.Sprintf("Skipping the producer IDs of streams such as %.64q, and keeping their entries: Holdfast does not support XADD IDMP", c.Args[1]))
	}
}

// nacking holds the arguments of XNACK key group SILENT|FAIL|FATAL IDS numids id ... [RETRYCOUNT n] [FORCE].
type nacking struct {
	ids    []types.StreamID
	count  int64 // delivery count to set; -1 keeps it
	silent bool  // the last delivery does not count
	force  bool  // entries that are not pending become pending
}

func (c *Ctx) nacking() (n nacking, ok bool) {
	n = nacking{count: -1, silent: is(c.Args[3], "silent")}
	if is(c.Args[3], "fatal") {
		n.count = math.MaxInt64
	}
	ok = true
	for i := 4; ok && i < len(c.Args); i++ {
		switch more := len(c.Args) - 1 - i; {
		case is(c.Args[i], "force"):
			n.force = true
		case more > 0 && is(c.Args[i], "retrycount"):
			i++
			n.count, ok = c.integerFrom0(i, "RETRYCOUNT")
		case more > 0 && is(c.Args[i], "ids"):
			var ids int64
			if ids, ok = c.integerIn(i+1, 1, int64(more-1), errSyntax); ok {
				n.ids, ok = c.strictIDs(c.Args[i+2:][:ids])
				i += 1 + int(ids)
			}
		default:
			c.Err(errSyntax)
			ok = false
		}
	}
	return n, ok
}

// deliveries returns the delivery count of an entry after XNACK.
func (n *nacking) deliveries(before uint64) uint64 {
	switch {
	case n.count >= 0:
		return uint64(n.count)
	case n.silent && before > 0:
		return before - 1
	}
	return before
}

// xnack takes pending entries from their consumers. In Holdfast every pending entry has a consumer, so they
// get the one with the empty name. Their delivery time becomes 0, so that anybody can claim them at once.
func xnack(c *Ctx) {
	n, ok := c.nacking()
	if !ok || !c.claimable() {
		return
	}
	s, _, _ := c.DB.EditStream(c.Args[1])
	defer s.Done(false)
	g, _ := s.Group(c.Args[2])
	nobody, _ := c.consumer(g, c.Args[1], []byte{})
	released := 0
	for _, id := range n.ids {
		p, pending := g.FindPending(id)
		if !pending {
			if !n.force || !s.Has(id) {
				continue
			}
			p.Count = 0
		}
		g.Deliver(types.Pending{ID: id, Consumer: nobody, Count: n.deliveries(p.Count)})
		released++
	}
	c.Changed(released)
	c.Int(int64(released))
}
