package commands

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// rangeKind selects a range by rank, by score or by lexicographical order.
type rangeKind uint8

const (
	byRank rangeKind = iota
	byScore
	byLex
)

// rangeQuery holds the arguments of the commands of the ZRANGE family.
type rangeQuery struct {
	by      rangeKind
	reverse bool
	free    bool // the command accepts the BYSCORE, BYLEX and REV options (ZRANGE and ZRANGESTORE)
	scores  bool

	first, last int64 // inclusive bounds of a range by rank
	score       types.ScoreRange
	lex         types.LexRange

	offset, limit int64 // offset and count of the LIMIT option; a limit of -1 means no limit
}

// rangeQuery parses min max [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES] starting at
// argument i into q, which already holds the options implied by the command name.
func (c *Ctx) rangeQuery(q *rangeQuery, i int, storing bool) (ok bool) {
	if !c.rangeOptions(q, i+2, storing) {
		return false
	}
	switch {
	case q.limit != -1 && q.by == byRank:
		c.Err("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
		return false
	case q.scores && q.by == byLex:
		c.Err("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
		return false
	}
	if q.reverse && q.by != byRank {
		return c.rangeEnds(q, i+1, i)
	}
	return c.rangeEnds(q, i, i+1)
}

func (c *Ctx) rangeOptions(q *rangeQuery, i int, storing bool) (ok bool) {
	q.limit = -1
	kindGiven, directionGiven := !q.free, !q.free
	for ; i < len(c.Args); i++ {
		switch word := c.Args[i]; {
		case !storing && is(word, "withscores"):
			q.scores = true
		case is(word, "limit") && i+2 < len(c.Args):
			if q.offset, ok = c.integer(i + 1); !ok {
				return false
			}
			if q.limit, ok = c.integer(i + 2); !ok {
				return false
			}
			i += 2
		case !directionGiven && is(word, "rev"):
			q.reverse, directionGiven = true, true
		case !kindGiven && is(word, "byscore"):
			q.by, kindGiven = byScore, true
		case !kindGiven && is(word, "bylex"):
			q.by, kindGiven = byLex, true
		default:
			c.Err(errSyntax)
			return false
		}
	}
	return true
}

// rangeEnds parses the lower and upper bound of the range from the arguments with the indexes low and
// high.
func (c *Ctx) rangeEnds(q *rangeQuery, low, high int) (ok bool) {
	switch q.by {
	case byRank:
		if q.first, ok = c.integer(low); ok {
			q.last, ok = c.integer(high)
		}
		return ok
	case byScore:
		if q.score, ok = parseScoreRange(c.Args[low], c.Args[high]); !ok {
			c.Err(errMinMaxFloat)
		}
	case byLex:
		if q.lex, ok = parseLexRange(c.Args[low], c.Args[high]); !ok {
			c.Err(errMinMaxLex)
		}
	}
	return ok
}

func parseScoreRange(low, high []byte) (r types.ScoreRange, ok bool) {
	if r.Min, r.MinOpen, ok = parseScoreBound(low); ok {
		r.Max, r.MaxOpen, ok = parseScoreBound(high)
	}
	return r, ok
}

func parseScoreBound(b []byte) (score float64, open, ok bool) {
	if len(b) > 0 && b[0] == '(' {
		b, open = b[1:], true
	}
	score, ok = types.ParseFloatRange(b)
	return score, open, ok
}

func parseLexRange(low, high []byte) (r types.LexRange, ok bool) {
	if r.Min, ok = parseLexBound(low); ok {
		r.Max, ok = parseLexBound(high)
	}
	return r, ok
}

func parseLexBound(b []byte) (l types.LexBound, ok bool) {
	switch {
	case string(b) == "-":
		return types.LexBound{Infinite: -1}, true
	case string(b) == "+":
		return types.LexBound{Infinite: 1}, true
	case len(b) > 0 && (b[0] == '(' || b[0] == '['):
		return types.LexBound{Value: b[1:], Open: b[0] == '('}, true
	}
	return l, false
}

// span returns the range of ranks [start, end) that the query covers.
func (q *rangeQuery) span(z *types.ZSet) (start, end int) {
	n := z.Len()
	switch q.by {
	case byScore:
		start, end = z.ScoreSpan(q.score)
	case byLex:
		start, end = z.LexSpan(q.lex)
	default:
		start, end = span(q.first, q.last, n)
		if q.reverse { // the ranks of a reversed query count from the highest score
			start, end = n-end, n-start
		}
		return start, end
	}
	return q.limited(start, end)
}

// dependsOnEncoding reports whether the query is a range by lex over unequal scores. The members are then not
// in lexicographical order, so a linear search and a search in a tree find different ranks.
func (q *rangeQuery) dependsOnEncoding(z *types.ZSet) bool {
	if q.by != byLex {
		return false
	}
	_, lowest := z.At(0)
	_, highest := z.At(z.Len() - 1)
	return lowest != highest
}

// propagateRanks replicates a command that ends in the range of ranks [start, end).
func (c *Ctx) propagateRanks(start, end int, command ...[]byte) {
	if start == end {
		start, end = 1, 1 // a last rank of -1 would mean the last member
	}
	c.Propagate(append(command, types.AppendInt(nil, int64(start)), types.AppendInt(nil, int64(end-1)))...)
}

// limited applies LIMIT. A negative offset selects nothing, and a negative count means no limit.
func (q *rangeQuery) limited(start, end int) (int, int) {
	found := int64(end - start)
	if q.offset < 0 || q.offset >= found {
		return start, start
	}
	left := found - q.offset
	if q.limit >= 0 {
		left = min(left, q.limit)
	}
	if q.reverse {
		end -= int(q.offset)
		return end - int(left), end
	}
	start += int(q.offset)
	return start, start + int(left)
}

// rangeReply implements the ZRANGE family except ZRANGESTORE.
func (c *Ctx) rangeReply(q rangeQuery) {
	if !c.rangeQuery(&q, 2, false) {
		return
	}
	z, ok, err := c.DB.ZSet(c.Args[1])
	switch {
	case c.failed(err):
	case !ok:
		c.Array(0)
	default:
		start, end := q.span(&z)
		c.members(&z, start, end, q.reverse, q.scores)
	}
}

// members replies with the members with ranks in [start, end).
func (c *Ctx) members(z *types.ZSet, start, end int, reverse, scores bool) {
	c.drawHead(end-start, scores)
	z.Each(start, end, reverse, func(member []byte, score float64) bool {
		if !scores {
			c.Bulk(member)
			return !c.Interrupted()
		}
		if c.Proto >= 3 {
			c.Array(2)
		}
		c.Bulk(member)
		c.Double(score)
		return !c.Interrupted()
	})
}

func zrangestore(c *Ctx) {
	q := rangeQuery{free: true}
	if !c.rangeQuery(&q, 3, true) {
		return
	}
	z, ok, err := c.DB.ZSet(c.Args[2])
	if c.failed(err) {
		return
	}
	start, end := 0, 0
	if ok {
		start, end = q.span(&z)
	}
	if !c.affordsPart(1, end-start, c.Args[2]) {
		return
	}
	byEncoding := ok && q.dependsOnEncoding(&z)
	result := c.Store.Space().NewZSet(end-start, 0)
	z.Each(start, end, false, func(member []byte, score float64) bool {
		result.Put(member, score)
		return true
	})
	if c.storeZSet(&result, "zrangestore"); byEncoding && c.Dirty() > 0 {
		c.propagateRanks(start, end, []byte("ZRANGESTORE"), c.Args[1], c.Args[2])
	}
}

// storeZSet stores result in the destination key, argument 1, and replies with the number of members.
func (c *Ctx) storeZSet(result *types.ZSet, event string) {
	n := result.Len()
	if n == 0 {
		result.Free()
		c.nothingStored(c.Args[1])
		return
	}
	if c.failed(c.DB.Put(c.Args[1], store.ZSet, result.Root(), store.NoExpire)) {
		return
	}
	c.Changed(1)
	c.Notify(ZSet, event, c.Args[1])
	c.Int(int64(n))
}

// countRange implements ZCOUNT and ZLEXCOUNT.
func (c *Ctx) countRange(by rangeKind) {
	q := rangeQuery{by: by, limit: -1}
	if !c.rangeEnds(&q, 2, 3) {
		return
	}
	z, ok, err := c.DB.ZSet(c.Args[1])
	if c.failed(err) {
		return
	}
	start, end := 0, 0
	if ok {
		start, end = q.span(&z)
	}
	c.Int(int64(end - start))
}

// removeRange implements the ZREMRANGEBY family.
func (c *Ctx) removeRange(by rangeKind, event string) {
	q := rangeQuery{by: by, limit: -1}
	if !c.rangeEnds(&q, 2, 3) {
		return
	}
	z, ok, err := c.DB.EditZSet(c.Args[1])
	if c.failed(err) {
		return
	}
	removed := 0
	if ok {
		start, end := q.span(&z.ZSet)
		if start < end && q.dependsOnEncoding(&z.ZSet) {
			c.propagateRanks(start, end, []byte("ZREMRANGEBYRANK"), c.Args[1])
		}
		z.RemoveSpan(start, end)
		removed = end - start
		c.zsetChanged(&z, c.Args[1], event, removed)
	}
	c.Int(int64(removed))
}
