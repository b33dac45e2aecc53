package commands

import (
	"math/rand/v2"
	"slices"

	"holdfast/backend/internal/store/types"
)

// sparseHash is the ratio of stored to unexpired fields above which HRANDFIELD draws from a list of the
// unexpired ones. Otherwise each draw might have to search the whole hash.
const sparseHash = 32

func hrandfield(c *Ctx) {
	d, ok := c.drawing("withvalues")
	if !ok {
		return
	}
	c.DB.ExpireDueFields(c.Args[1])
	h, found, err := c.DB.Hash(c.Args[1])
	if c.failed(err) {
		return
	}
	var name, value []byte
	from := deck{
		pick: func() []byte {
			name, value = h.Random()
			return name
		},
		each: func(visit func([]byte)) {
			h.Each(func(n, v []byte) bool {
				name, value = n, v
				visit(n)
				return !c.Interrupted()
			})
		},
		reply: func() {
			c.Bulk(name)
			if d.paired {
				c.Bulk(value)
			}
		},
	}
	if found {
		from.size = h.LiveLen()
	}
	if !d.single && from.size > 0 && from.size < h.Len()/sparseHash {
		live := liveNames(&h)
		from.pick = func() []byte {
			name = live[rand.IntN(len(live))]
			value, _ = h.Get(name)
			return name
		}
	}
	c.draw(d, from)
}

// liveNames returns copies of the names of the fields that have not expired.
func liveNames(h *types.Hash) (names [][]byte) {
	h.Each(func(name, _ []byte) bool {
		names = append(names, slices.Clone(name))
		return true
	})
	return names
}
