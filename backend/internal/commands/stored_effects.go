package commands

import "holdfast/backend/internal/store/types"

// Some commands store a result that another server could compute differently from the same data: a Redis,
// an earlier release, or a node with another processor or encoding. They replicate the result, in commands
// that every replica knows.

const (
	// elementsPerEffect limits the elements in one replicated command.
	elementsPerEffect = 1000
	// copiesOfEffect is how often a replicated result is in memory: in the store, in Effects, in the
	// transaction that is being collected and in the backlog.
	copiesOfEffect = 4
)

// propagateResult is Propagate for the first command of a result.
func (c *Ctx) propagateResult(words ...[]byte) {
	c.Propagate(words...)
	c.effects.result = true
}

// propagateList replicates that key holds list and nothing else.
func (c *Ctx) propagateList(key []byte, list *types.List) {
	c.propagateResult(deletion(c.Options.LazyServerDel), key)
	n := 0
	list.Each(0, list.Len(), types.Tail, func(element []byte) bool {
		if n%elementsPerEffect == 0 {
			c.Propagate([]byte("RPUSH"), key)
		}
		c.propagateMore(element)
		n++
		return true
	})
}

// propagateZSet replicates that key holds z and nothing else.
func (c *Ctx) propagateZSet(key []byte, z *types.ZSet) {
	c.propagateResult(deletion(c.Options.LazyServerDel), key)
	var text [types.MaxDoubleLen]byte
	n := 0
	z.Each(0, z.Len(), false, func(member []byte, score float64) bool {
		if n%elementsPerEffect == 0 {
			c.Propagate([]byte("ZADD"), key)
		}
		c.propagateMore(types.AppendDouble(text[:0], score), member)
		n++
		return true
	})
}

// propagateNothingStored is nothingStored for a command whose result might not be empty on a replica.
func (c *Ctx) propagateNothingStored(key []byte) {
	if c.nothingStored(key); c.Dirty() > 0 {
		c.propagateResult(deletion(c.Options.LazyServerDel), key)
	}
}
