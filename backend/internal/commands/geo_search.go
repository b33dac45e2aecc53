package commands

import (
	"cmp"
	"unsafe"

	"holdfast/backend/internal/commands/geo"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// geoSyntax describes how the search commands differ: how the centre is specified, and whether the
// result may be stored.
type geoSyntax struct {
	from  geoFrom
	store bool
}

type geoFrom uint8

const (
	fromPlace  geoFrom = iota // the centre is given as longitude and latitude, as in GEORADIUS
	fromMember                // the centre is a member of the sorted set, as in GEORADIUSBYMEMBER
	fromOption                // the centre is given by FROMMEMBER or FROMLONLAT, as in GEOSEARCH
)

// geoQuery holds the parsed arguments of a geospatial search.
type geoQuery struct {
	*geoSyntax
	source                          types.ZSet
	found                           bool // the source key exists
	shape                           geo.Shape
	fromMember, fromPlace, byRadius bool // which of these options were given

	order                          int8 // sort order: 1 is nearest first, -1 farthest first, 0 unsorted
	count                          int64
	any                            bool // ANY: stop at the first count matches instead of finding the nearest
	withDist, withHash, withCoords bool

	dest      []byte // destination key; nil: reply with the result
	storeDist bool   // store distances instead of geohashes
}

// geoHit is a matching member. Its name is names[from:to] in the buffer that search returns.
type geoHit struct {
	from, to int
	place    geo.Point
	metres   float64
	score    float64
}

func geosearch(c *Ctx, syntax *geoSyntax) {
	q := geoQuery{geoSyntax: syntax}
	if !c.geoQuery(&q) {
		return
	}
	if !q.found {
		if q.dest != nil {
			c.nothingStored(q.dest)
		} else {
			c.Array(0)
		}
		return
	}
	c.onlyReads = q.dest == nil
	hits, names, ok := q.search(c)
	if !ok {
		return
	}
	q.sort(c, hits)
	if q.count > 0 && int64(len(hits)) > q.count {
		hits = hits[:q.count]
	}
	if q.dest != nil {
		c.storeHits(&q, hits, names)
		return
	}
	c.Array(len(hits))
	for i := range hits {
		if c.Interrupted() {
			return
		}
		c.hit(&q, &hits[i], names)
	}
}

// search returns the members inside the shape, unsorted, and a buffer with their names. It replies with
// an error if they do not fit in memory.
func (q *geoQuery) search(c *Ctx) (hits []geoHit, names []byte, ok bool) {
	const hitSize = int(unsafe.Sizeof(geoHit{}))
	var taken growth
	enough := func() bool { return taken.refused || c.Interrupted() || q.any && int64(len(hits)) >= q.count }
	for _, r := range q.shape.Cells() {
		start, end := q.source.ScoreSpan(types.ScoreRange{Min: r.Min, Max: r.Max, MaxOpen: true})
		q.source.Each(start, end, false, func(member []byte, score float64) bool {
			p := geo.Decode(score)
			if metres, ok := q.shape.Contains(p); ok {
				at := len(names)
				names = append(names, member...)
				hits = append(hits, geoHit{at, len(names), p, metres, score})
				taken.add(c, len(member)+hitSize)
			}
			return !enough()
		})
		if enough() {
			break
		}
	}
	return hits, names, !taken.refused && !c.Interrupted()
}

// sort orders the hits by distance. The sort is stable.
func (q *geoQuery) sort(c *Ctx, hits []geoHit) {
	if q.order != 0 {
		sortStable(c, hits, func(a, b geoHit) int { return int(q.order) * cmp.Compare(a.metres, b.metres) })
	}
}

func (c *Ctx) hit(q *geoQuery, h *geoHit, names []byte) {
	details := 0
	for _, with := range []bool{q.withDist, q.withHash, q.withCoords} {
		if with {
			details++
		}
	}
	if details > 0 {
		c.Array(1 + details)
	}
	c.Bulk(names[h.from:h.to])
	if q.withDist {
		c.distance(h.metres / q.shape.Unit)
	}
	if q.withHash {
		c.Int(int64(h.score))
	}
	if q.withCoords {
		c.coordinates(h.place)
	}
}

// storeHits stores the result of a search, and replicates that result. The last bit of a distance depends on
// the processor and on the server's mathematical library, and Redis breaks ties in another way.
func (c *Ctx) storeHits(q *geoQuery, hits []geoHit, names []byte) {
	if len(hits) == 0 {
		c.propagateNothingStored(q.dest)
		return
	}
	var taken growth
	if !taken.add(c, copiesOfEffect*(len(names)+len(hits)*types.MaxDoubleLen)) {
		return
	}
	longest := 0
	for _, h := range hits {
		longest = max(longest, h.to-h.from)
	}
	result := c.Store.Space().NewZSet(len(hits), longest)
	for _, h := range hits {
		score := h.score
		if q.storeDist {
			score = h.metres / q.shape.Unit
		}
		result.Put(names[h.from:h.to], score)
	}
	if c.failed(c.DB.Put(q.dest, store.ZSet, result.Root(), store.NoExpire)) {
		return
	}
	event := "georadiusstore"
	if q.from == fromOption {
		event = "geosearchstore"
	}
	c.propagateZSet(q.dest, &result)
	c.Changed(len(hits))
	c.Notify(ZSet, event, q.dest)
	c.Int(int64(len(hits)))
}
