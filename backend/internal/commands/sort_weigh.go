package commands

import (
	"bytes"
	"slices"

	"holdfast/backend/internal/store/types"
)

// weigh computes the sort key of each element. It returns false after an error.
func (c *Ctx) weigh(q *sorting, items []sortItem) bool {
	var taken growth
	for i := range items {
		if c.Interrupted() {
			return false
		}
		weight := items[i].element
		if q.by != nil {
			var ok bool
			if weight, ok = c.byPattern(q.by, weight); !ok {
				continue
			}
		}
		switch {
		case !q.alpha:
			var ok bool
			if items[i].score, ok = sortScore(weight); !ok {
				c.Err("ERR One or more scores can't be converted into double")
				return false
			}
		case q.by != nil:
			if !taken.add(c, len(weight)) {
				return false
			}
			items[i].weight = append(make([]byte, 0, len(weight)), weight...)
		}
	}
	return true
}

// sortScore reads a number as C's strtod does: leading blanks are skipped, a zero byte ends the text,
// and the empty string is 0. A node that replicates from Redis would otherwise fail a SORT … STORE that
// its master has executed.
func sortScore(b []byte) (float64, bool) {
	b, _, _ = bytes.Cut(b, []byte{0})
	if len(b) == 0 {
		return 0, true
	}
	return types.ParseFloat(bytes.TrimLeft(b, " \t\n\v\f\r"))
}

// byPattern substitutes element for the first * in a BY or GET pattern, and returns the value of the
// resulting key or hash field.
func (c *Ctx) byPattern(pattern, element []byte) (value []byte, ok bool) {
	if string(pattern) == "#" {
		return element, true
	}
	before, after, ok := bytes.Cut(pattern, []byte("*"))
	if !ok {
		return nil, false
	}
	var field []byte
	if key, f, ok := bytes.Cut(after, []byte("->")); ok && len(f) > 0 {
		after, field = key, f
	}
	key := slices.Concat(before, element, after)
	if field != nil {
		c.DB.ExpireFields(key, [][]byte{field}, 1) // so that SORT … STORE gives the same result on replicas
		h, ok, err := c.DB.Hash(key)
		if !ok || err != nil {
			return nil, false
		}
		return h.Get(field)
	}
	value, ok, err := c.DB.Get(key)
	return value, ok && err == nil
}
