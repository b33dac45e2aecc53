package commands

import "holdfast/backend/internal/store/types"

func hgetdel(c *Ctx) {
	if names, problem := parseFields(c.Args); !c.badFieldRequest(problem) {
		c.getAndChange(names, fieldChange{deletes: true})
	}
}

func hgetex(c *Ctx) {
	var r fieldRequest
	if c.badFieldRequest(r.parseEx(c, hgetexSyntax)) {
		return
	}
	if r.expiry == 0 && !r.persist {
		c.getFields(r.fields)
	} else {
		c.getAndChange(r.fields, c.changeOf(&r))
	}
}

// getAndChange replies with the values of the named fields, and applies ch to each after reading it.
func (c *Ctx) getAndChange(names [][]byte, ch fieldChange) {
	h, found, err := c.editHash(names)
	if c.failed(err) || found && ch.refused(c, &h, names) {
		return
	}
	c.Array(len(names))
	if !found {
		for range names {
			c.Null()
		}
		return
	}
	if !c.reserveValues(&h.Hash, names) {
		h.Done(false)
		return
	}
	changed := make([][]byte, 0, fewFields)
	for _, name := range names {
		value, exists := h.Get(name)
		if !exists {
			c.Null()
			continue
		}
		c.Bulk(value)
		if ch.apply(&h.Hash, name) > 0 {
			changed = append(changed, name)
		}
	}
	ch.finish(c, &h, changed)
}

// reserveValues makes room in the reply for the values of the named fields, and reports whether there
// was enough memory. Without it, a command could delete values and then fail to return them.
func (c *Ctx) reserveValues(h *types.Hash, names [][]byte) bool {
	const framing = len("$\r\n\r\n") + types.MaxIntLen
	size := 0
	for _, name := range names {
		value, _ := h.Get(name)
		size += len(value) + framing
	}
	if size+aroundBulk > cap(c.Out)-len(c.Out) {
		c.extend(size)
	}
	return !c.CutShort()
}
