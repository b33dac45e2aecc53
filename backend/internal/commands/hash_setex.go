package commands

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

func hsetex(c *Ctx) {
	var r fieldRequest
	if problem := r.parseEx(c, hsetexSyntax); problem != "" {
		c.Err(problem)
		return
	}
	h, err := c.makeHash(r.fields)
	if c.failed(err) {
		return
	}
	ch, allowed := c.changeOf(&r), r.allowsSet(&h.Hash)
	switch {
	case !allowed:
		h.Done(false)
	case ch.setsExpiry() && !c.AllowFieldExpiry():
		h.Done(false)
		return
	case ch.deletes:
		c.setExpiredFields(&h, r.fields, ch)
	case r.keepTTL && h.NextExpiry() != 0:
		c.setFieldsKeepingExpiry(&h, r.fields)
	default:
		c.setFieldsWithExpiry(&h, r.fields, r.expiry)
	}
	c.Flag(allowed)
}

// allowsSet reports whether the conditions of HSETEX hold for h, which is empty if the key is missing.
func (r *fieldRequest) allowsSet(h *types.Hash) bool {
	if r.keyNX && h.Len() > 0 || r.keyXX && h.Len() == 0 {
		return false
	}
	if r.fnx || r.fxx {
		for i := 0; i < len(r.fields); i += 2 {
			if h.Has(r.fields[i]) != r.fxx {
				return false
			}
		}
	}
	return true
}

// setFieldsWithExpiry stores field-value pairs and ends the edit of h. expiry is a Unix time in ms, or 0
// for none.
func (c *Ctx) setFieldsWithExpiry(h *store.HashEdit, pairs [][]byte, expiry int64) {
	c.storeFields(h, pairs, expiry)
	if expiry != 0 {
		c.propagateFieldExpiry(expiry, appendNames(make([][]byte, 0, fewFields), pairs))
	}
	c.hashChanged(h, "hset", len(pairs)/2)
	if expiry != 0 {
		c.Notify(Hash, "hexpire", c.Args[1])
	}
}

// setFieldsKeepingExpiry stores field-value pairs for HSETEX KEEPTTL, and ends the edit of h.
func (c *Ctx) setFieldsKeepingExpiry(h *store.HashEdit, pairs [][]byte) {
	c.storeFields(h, pairs, types.KeepExpiry)
	for i := 0; i < len(pairs); i += 2 {
		if expiry, _ := h.Expiry(pairs[i]); expiry != 0 {
			c.propagateFieldExpiry(expiry, pairs[i:i+1])
		}
	}
	c.hashChanged(h, "hset", len(pairs)/2)
}

// storeFields replicates the write as HSET, which clears the fields' expiry, so the caller replicates that
// next. A Redis 7.4 replica would skip HSETEX and still acknowledge it.
func (c *Ctx) storeFields(h *store.HashEdit, pairs [][]byte, expiry int64) {
	h.Expect(len(pairs) / 2)
	for i := 0; i < len(pairs); i += 2 {
		h.SetWithExpiry(pairs[i], pairs[i+1], expiry)
	}
	c.Propagate([]byte("HSET"), c.Args[1])
	c.propagateMore(pairs...)
}

// appendNames appends the field names of field-value pairs to names.
func appendNames(names, pairs [][]byte) [][]byte {
	for i := 0; i < len(pairs); i += 2 {
		names = append(names, pairs[i])
	}
	return names
}

// setExpiredFields handles an HSETEX whose expiry has passed, and ends the edit of h. Subscribers get
// the same events as if the fields had been set and then deleted.
func (c *Ctx) setExpiredFields(h *store.HashEdit, pairs [][]byte, ch fieldChange) {
	key, missing := c.Args[1], h.Len() == 0
	names := appendNames(make([][]byte, 0, fewFields), pairs)
	for _, name := range names {
		h.Delete(name)
	}
	c.Notify(Hash, "hset", key)
	ch.finish(c, h, names)
	if missing {
		c.Notify(Generic, "del", key)
	}
}
