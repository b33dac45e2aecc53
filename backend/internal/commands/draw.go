package commands

import (
	"math"
	"math/rand/v2"
)

// deck is the collection from which HRANDFIELD, SRANDMEMBER and ZRANDMEMBER pick random elements.
type deck struct {
	size  int
	pick  func() (name []byte)          // selects a random element and returns its name
	each  func(visit func(name []byte)) // selects every element in turn and calls visit
	reply func()                        // appends the most recently selected element to the reply
}

// drawing holds the arguments that follow the key in HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.
type drawing struct {
	count  int64
	single bool // no count was given
	paired bool // WITHVALUES or WITHSCORES was given
}

// maxDraws is the largest number of random elements that a client without an output buffer limit may
// request with a negative count. Larger counts are rejected, because the reply is built in memory and
// could exhaust it.
const maxDraws = 1 << 27

// drawing parses [count [WITHVALUES|WITHSCORES]]. The parameter names which of the two options the
// command accepts, or is "" for neither.
func (c *Ctx) drawing(with string) (d drawing, ok bool) {
	if len(c.Args) == 2 {
		return drawing{single: true}, true
	}
	if d.count, ok = c.integer(2); !ok {
		return d, false
	}
	d.paired = len(c.Args) == 4 && with != "" && is(c.Args[3], with)
	switch {
	case len(c.Args) > 3 && !d.paired:
		c.Err(errSyntax)
		return d, false
	case d.count < -math.MaxInt64/2 || d.count < -maxDraws && c.replyLimit() == 0 || d.paired && d.count > math.MaxInt64/2:
		c.Err(errOutOfRange)
		return d, false
	}
	return d, true
}

// draw replies with the requested elements. With a negative count an element may come several times,
// with a positive one at most once.
func (c *Ctx) draw(d drawing, from deck) {
	size := int64(from.size)
	switch {
	case d.single && size == 0:
		c.Null()
	case d.single:
		from.pick()
		from.reply()
	case d.count == 0 || size == 0:
		c.Array(0)
	case d.count < 0:
		c.drawHead(int(-d.count), d.paired)
		c.drawAgain(d, from)
	case d.count >= size:
		c.drawHead(from.size, d.paired)
		from.each(func([]byte) { c.drawn(d, from) })
	default:
		c.drawHead(int(d.count), d.paired)
		c.drawDistinct(d, from)
	}
}

// drawAgain replies with the requested number of elements, which may repeat. If the reply exceeds the
// client's output buffer limit, it stops and the client is closed.
func (c *Ctx) drawAgain(d drawing, from deck) {
	limit, start := c.replyLimit(), len(c.Out)
	for range -d.count {
		if c.CutShort() || c.Interrupted() {
			return
		}
		if limit > 0 && int64(len(c.Out)-start) > limit {
			c.cut()
			return
		}
		from.pick()
		c.drawn(d, from)
	}
}

// drawDistinct replies with d.count distinct random elements. It normally selects them in one pass
// over the collection. If the collection is much larger than the count, it first picks at random, and
// needs the pass only if too many picks repeat an element.
func (c *Ctx) drawDistinct(d drawing, from deck) {
	const fewElements = 1024
	wanted := int(d.count)
	var seen map[string]struct{}
	if from.size > fewElements && wanted < from.size/3 {
		seen = make(map[string]struct{}, wanted)
		for picks := 2*wanted + 32; picks > 0 && len(seen) < wanted; picks-- { // at most one in three repeats
			if c.Interrupted() {
				return
			}
			name := from.pick()
			if _, again := seen[string(name)]; !again {
				seen[string(name)] = struct{}{}
				c.drawn(d, from)
			}
		}
		if len(seen) == wanted {
			return
		}
	}
	choice := choice{left: from.size - len(seen), wanted: wanted - len(seen)}
	from.each(func(name []byte) {
		if _, again := seen[string(name)]; !again && choice.take() {
			c.drawn(d, from)
		}
	})
}

// drawHead begins the reply of n elements. Pairs are flat in RESP2 and arrays in RESP3.
func (c *Ctx) drawHead(n int, paired bool) {
	if paired && c.Proto < 3 {
		n *= 2
	}
	c.Array(n)
}

func (c *Ctx) drawn(d drawing, from deck) {
	if d.paired && c.Proto >= 3 {
		c.Array(2)
	}
	from.reply()
}

// choice decides for each element in turn whether to take it, so that each subset of the wanted
// size is equally likely (Knuth's algorithm S).
type choice struct{ left, wanted int }

func (s *choice) take() bool {
	chosen := rand.IntN(s.left) < s.wanted
	s.left--
	if chosen {
		s.wanted--
	}
	return chosen
}
