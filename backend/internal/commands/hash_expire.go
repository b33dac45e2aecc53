package commands

import (
	"slices"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// A replica applies its master's writes as if no field had expired. Three rules give it the same data
// as the master, however late the writes arrive:
//
//  1. Before a command sets fields, it deletes those of them that have expired (DB.ExpireFields). The
//     replicas get that HDEL first, so HINCRBY, HSETNX and KEEPTTL find the same fields everywhere.
//  2. Times are replicated as Unix times. A time that has passed at the master is replicated as HDEL.
//  3. Conditions are not replicated. The replicas get only the fields that have changed.

var hashExpireRows = []Row{
	{"hexpire", func(c *Ctx) { hexpire(c, moment{arg: 2, seconds: true, relative: true}) }},
	{"hexpireat", func(c *Ctx) { hexpire(c, moment{arg: 2, seconds: true}) }},
	{"hexpiretime", func(c *Ctx) { httl(c, 1000, 0) }},
	{"hgetdel", hgetdel},
	{"hgetex", hgetex},
	{"hpersist", hpersist},
	{"hpexpire", func(c *Ctx) { hexpire(c, moment{arg: 2, relative: true}) }},
	{"hpexpireat", func(c *Ctx) { hexpire(c, moment{arg: 2}) }},
	{"hpexpiretime", func(c *Ctx) { httl(c, 1, 0) }},
	{"hpttl", func(c *Ctx) { httl(c, 1, c.Now) }},
	{"hsetex", hsetex},
	{"httl", func(c *Ctx) { httl(c, 1000, c.Now) }},
}

// The integers with which HEXPIRE, HPERSIST and HTTL reply for each field.
const (
	fieldMissing  = -2
	fieldHasNoTTL = -1
	fieldSkipped  = 0 // NX, XX, GT or LT did not hold
	fieldUpdated  = 1
	fieldDeleted  = 2
)

// fewFields is the number of changed fields that a command can collect without allocating.
const fewFields = 16

// fieldChange is what a command does to each field that it names. The zero value removes the expiry.
type fieldChange struct {
	expiry  int64 // the new expiry as Unix time in ms
	deletes bool  // the field is deleted, by HGETDEL or because the new expiry has passed
	when    conditions
}

// changeOf returns the change that r asks for.
func (c *Ctx) changeOf(r *fieldRequest) fieldChange {
	return fieldChange{expiry: r.expiry, deletes: r.expiry != 0 && c.past(r.expiry), when: r.when}
}

func (ch fieldChange) setsExpiry() bool { return ch.expiry != 0 && !ch.deletes }

// refused reports whether ch would give one of the named fields an expiry, which the group cannot store
// yet. If so, it replies with the reason and ends the edit of h.
func (ch fieldChange) refused(c *Ctx, h *store.HashEdit, names [][]byte) bool {
	applies := func(name []byte) bool {
		present, found := h.Expiry(name)
		return found && ch.when.allow(ch.expiry, present)
	}
	if !ch.setsExpiry() || !slices.ContainsFunc(names, applies) || c.AllowFieldExpiry() {
		return false
	}
	h.Done(false)
	return true
}

// apply changes one field, and returns the reply of HEXPIRE or HPERSIST. The reply is positive if the
// field has changed.
func (ch fieldChange) apply(h *types.Hash, name []byte) int64 {
	present, found := h.Expiry(name)
	switch {
	case !found:
		return fieldMissing
	case !ch.when.allow(ch.expiry, present):
		return fieldSkipped
	case ch.deletes:
		h.Delete(name)
		return fieldDeleted
	case ch.expiry == 0 && present == 0:
		return fieldHasNoTTL
	}
	h.SetExpiry(name, ch.expiry)
	return fieldUpdated
}

// finish ends the edit of h, sends the keyspace event, and replicates the change of the named fields.
func (ch fieldChange) finish(c *Ctx, h *store.HashEdit, names [][]byte) {
	switch {
	case len(names) == 0:
		h.Done(false)
	case ch.deletes:
		if ch.expiry != 0 {
			c.Store.Stats.ExpiredFields += int64(len(names))
		}
		c.hashChanged(h, "hdel", len(names))
		c.Propagate([]byte("HDEL"), c.Args[1])
		c.propagateMore(names...)
	case ch.expiry == 0:
		c.hashChanged(h, "hpersist", len(names))
		c.Propagate([]byte("HPERSIST"), c.Args[1])
		c.propagateFields(names)
	default:
		c.hashChanged(h, "hexpire", len(names))
		c.propagateFieldExpiry(ch.expiry, names)
	}
}

// propagateFieldExpiry replicates the expiry of the named fields as HPEXPIREAT.
func (c *Ctx) propagateFieldExpiry(expiry int64, names [][]byte) {
	var digits [types.MaxIntLen]byte
	c.Propagate([]byte("HPEXPIREAT"), c.Args[1], types.AppendInt(digits[:0], expiry))
	c.propagateFields(names)
}

// propagateFields appends a FIELDS clause to the command that was last passed to Propagate.
func (c *Ctx) propagateFields(names [][]byte) {
	var digits [types.MaxIntLen]byte
	c.propagateMore([]byte("FIELDS"), types.AppendInt(digits[:0], int64(len(names))))
	c.propagateMore(names...)
}

func hexpire(c *Ctx, m moment) {
	var r fieldRequest
	if !c.badFieldRequest(r.parseExpire(c, m)) {
		c.changeExpiries(r.fields, c.changeOf(&r))
	}
}

func hpersist(c *Ctx) {
	if names, problem := parseFields(c.Args); !c.badFieldRequest(problem) {
		c.changeExpiries(names, fieldChange{})
	}
}

// changeExpiries applies ch to the named fields, and replies with the result for each.
func (c *Ctx) changeExpiries(names [][]byte, ch fieldChange) {
	h, found, err := c.editHash(names)
	if c.failed(err) || found && ch.refused(c, &h, names) {
		return
	}
	c.Array(len(names))
	if !found {
		for range names {
			c.Int(fieldMissing)
		}
		return
	}
	changed := make([][]byte, 0, fewFields)
	for _, name := range names {
		result := ch.apply(&h.Hash, name)
		if result > 0 {
			changed = append(changed, name)
		}
		c.Int(result)
	}
	ch.finish(c, &h, changed)
}

// httl replies with the expiry of each field, counted from the Unix time since and rounded up. unit is
// 1000 for seconds and 1 for milliseconds.
func httl(c *Ctx, unit, since int64) {
	names, problem := parseFields(c.Args)
	if c.badFieldRequest(problem) {
		return
	}
	h, found, err := c.DB.Hash(c.Args[1])
	if c.failed(err) {
		return
	}
	c.Array(len(names))
	for _, name := range names {
		if c.Interrupted() {
			return
		}
		expiry, exists := int64(0), false
		if found {
			expiry, exists = h.Expiry(name)
		}
		switch ms := max(expiry-since, 0); {
		case !exists:
			c.Int(fieldMissing)
		case expiry == 0:
			c.Int(fieldHasNoTTL)
		default:
			c.Int(ms/unit + min(ms%unit, 1))
		}
	}
}
