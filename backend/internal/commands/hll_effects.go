package commands

import (
	"slices"

	"holdfast/backend/internal/store/types"
)

// A replica with another hll-sparse-max-bytes holds the same HyperLogLog in other bytes. A write that uses
// those bytes as a string must therefore replicate more than its request.

// isHLL reports whether a string is an intact HyperLogLog.
func isHLL(b []byte) bool {
	return types.ValidHLL(b) && types.HLL(b).EachWord(func(int, uint64) {}) == nil
}

// anyHLL reports whether one of the keys holds an intact HyperLogLog.
func (c *Ctx) anyHLL(keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool {
		v, _ := c.DB.Look(key)
		return isHLL(v.Bytes)
	})
}

// propagateHLLEdit replicates the former bytes of the key in argument 1, and then the request that has edited them.
func (c *Ctx) propagateHLLEdit(old []byte) {
	if c.Dirty() > 0 {
		c.Propagate(wordSet, c.Args[1], old, []byte("KEEPTTL"))
		c.Propagate(c.Args...)
	}
}
