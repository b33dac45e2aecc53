package copies

import (
	"context"

	"holdfast/backend/internal/format/keyhash"
	"holdfast/backend/internal/rdb"
)

// round is one node's part in hashing the data at one position. The engine lock guards it.
type round struct {
	id    string
	epoch uint64

	cancel context.CancelFunc // nil until the hashing begins
	sums   *digest
	keys   int
	result string // sums as JSON, once they are complete
	err    error
}

// hash begins to hash the present data, and finishes in the background.
func (r *round) hash(c *Copy, o order) {
	ctx, cancel := context.WithCancel(c.Tasks.Context())
	sums := newDigest(o)
	r.cancel, r.sums, r.keys = cancel, sums, c.Store.Len()
	finish, err := c.Snapshots.Inspect(ctx, keyhash.NewEncoder(sums.add), rdb.Info{Functions: c.Functions()})
	if r.err = err; err != nil {
		return
	}
	c.Tasks.Go(func() {
		var result string
		err := finish()
		if err == nil {
			result = encode(sums)
		}
		c.Mu.Lock()
		defer c.Mu.Unlock()
		r.result, r.err = result, err
		c.publish()
	})
}

func (r *round) describe(to *report) {
	to.Round, to.digest = r.id, r.result
	if r.sums != nil {
		to.Percent = min(100, 100*(r.sums.keys+1)/(r.keys+1))
	}
	if r.err != nil {
		to.Error = r.err.Error()
	}
}
