package commands

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"unsafe"

	"holdfast/backend/command"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

var sortRows = []Row{
	{"sort", func(c *Ctx) { sortKey(c, true) }},
	{"sort_ro", func(c *Ctx) { sortKey(c, false) }},
}

// sorting holds the arguments of SORT.
type sorting struct {
	by          []byte // BY pattern; nil sorts by the elements themselves
	unsorted    bool   // the BY pattern has no *: keep the existing order
	alpha, desc bool
	byElement   bool // ALPHA with BY: elements with equal weights are compared, instead of keeping their order
	start       int64
	count       int64 // LIMIT count; negative means all elements
	get         [][]byte
	dest        []byte // STORE key; nil: reply with the result
}

// sortItem is an element to sort. It holds copies of its bytes, because looking up weights may modify
// the store.
type sortItem struct {
	element []byte
	score   float64
	weight  []byte // sort key for ALPHA with BY; nil if missing
}

func sortKey(c *Ctx, store bool) {
	q, ok := c.sorting(store)
	if !ok {
		return
	}
	c.onlyReads = q.dest == nil
	v, found := c.DB.Value(c.Args[1])
	if found && !sortable(v.Type) {
		c.Err(errWrongType)
		return
	}
	var items []sortItem
	if found {
		const times = 2 // memory needed to copy the elements, as a multiple of the value's size
		if !c.affordsPart(times, math.MaxInt, c.Args[1]) || !c.Affords(int64(v.Len())*int64(unsafe.Sizeof(sortItem{}))) {
			return
		}
		q.settle(c, v.Type)
		items = q.load(c, &v)
		if !q.unsorted && !c.weigh(&q, items) {
			return
		}
	}
	q.sort(c, items)
	items = q.cut(items)
	if q.dest != nil {
		c.storeSorted(&q, items)
	} else {
		c.replySorted(&q, items)
	}
}

func sortable(t store.Type) bool { return t == store.List || t == store.Set || t == store.ZSet }

func (c *Ctx) sorting(store bool) (q sorting, ok bool) {
	q.count = -1
	for i := 2; i < len(c.Args); i++ {
		word, left := c.Args[i], len(c.Args)-i-1
		switch {
		case is(word, "asc"):
			q.desc = false
		case is(word, "desc"):
			q.desc = true
		case is(word, "alpha"):
			q.alpha = true
		case is(word, "limit") && left >= 2:
			if q.start, ok = c.integer(i + 1); !ok {
				return q, false
			}
			if q.count, ok = c.integer(i + 2); !ok {
				return q, false
			}
			i += 2
		case store && is(word, "store") && left >= 1:
			i++
			q.dest = c.Args[i]
		case is(word, "by") && left >= 1:
			i++
			q.by = c.Args[i]
			if q.unsorted = bytes.IndexByte(q.by, '*') < 0; !q.unsorted && !c.readsAny("BY") {
				return q, false
			}
		case is(word, "get") && left >= 1:
			i++
			if q.get = append(q.get, c.Args[i]); !c.readsAny("GET") {
				return q, false
			}
		default:
			c.Err(errSyntax)
			return q, false
		}
	}
	return q, true
}

// readsAny checks that the client's ACL user may read every key, as SORT's BY and GET patterns
// require. If not, it replies with an error that names the option.
func (c *Ctx) readsAny(option string) bool {
	if c.User.MayReadAny(command.Find(c.Args), c.Args) {
		return true
	}
	c.Err("ERR " + option + " option of SORT denied due to insufficient ACL permissions.")
	return false
}

// settle forces an otherwise unsorted set to be sorted when the result is stored or passed to a script,
// because the order must then be the same on every node. For the same reason, the members of a set break
// ties. They do not in a replayed SORT, whose master has kept them in the order of its set.
func (q *sorting) settle(c *Ctx, t store.Type) {
	q.byElement = t == store.Set && !c.Replaying
	if q.unsorted && t == store.Set && (q.dest != nil || c.InScript) {
		q.unsorted, q.alpha, q.by = false, true, nil
	}
	if q.unsorted && t == store.Set {
		q.desc = false // a set has no order to reverse
	}
}

// load returns copies of the elements of the list, set or sorted set v.
func (q *sorting) load(c *Ctx, v *store.Value) (items []sortItem) {
	var names []byte
	ends := make([]int, 0, v.Len())
	add := func(element []byte) bool {
		names = append(names, element...)
		ends = append(ends, len(names))
		return !c.Interrupted()
	}
	switch v.Type {
	case store.List:
		l := v.List()
		l.Each(0, l.Len(), types.Tail, add)
	case store.Set:
		s := v.Set()
		s.Each(add)
	case store.ZSet:
		z := v.ZSet()
		z.Each(0, z.Len(), false, func(member []byte, _ float64) bool { return add(member) })
	}
	items = make([]sortItem, len(ends))
	from := 0
	for i, end := range ends {
		items[i].element = names[from:end:end]
		from = end
	}
	return items
}

// sort orders the items. Those that compare equal keep the order of their list or sorted set.
func (q *sorting) sort(c *Ctx, items []sortItem) {
	if q.unsorted {
		if q.desc {
			slices.Reverse(items)
		}
		return
	}
	sortStable(c, items, func(a, b sortItem) int {
		order := q.compare(&a, &b)
		if q.desc {
			return -order
		}
		return order
	})
}

func (q *sorting) compare(a, b *sortItem) int {
	switch {
	case !q.alpha && a.score != b.score:
		return cmp.Compare(a.score, b.score)
	case !q.alpha || q.by == nil:
		return bytes.Compare(a.element, b.element)
	case a.weight == nil && b.weight != nil:
		return -1
	case a.weight != nil && b.weight == nil:
		return 1
	}
	if order := bytes.Compare(a.weight, b.weight); order != 0 || !q.byElement {
		return order
	}
	return bytes.Compare(a.element, b.element)
}

// cut returns the items that SORT's LIMIT offset and count select.
func (q *sorting) cut(items []sortItem) []sortItem {
	n := int64(len(items))
	start := min(max(q.start, 0), n)
	if q.count < 0 {
		return items[start:]
	}
	return items[start : start+min(q.count, n-start)]
}

// results passes each value of SORT's output to the callback: the items themselves, or what the GET
// patterns find for them. ok is false if a pattern finds nothing.
func (c *Ctx) results(q *sorting, items []sortItem, pass func(value []byte, ok bool)) {
	for i := range items {
		if c.Interrupted() {
			return
		}
		if len(q.get) == 0 {
			pass(items[i].element, true)
		}
		for _, pattern := range q.get {
			pass(c.byPattern(pattern, items[i].element))
		}
	}
}

func (c *Ctx) replySorted(q *sorting, items []sortItem) {
	c.Array(len(items) * max(len(q.get), 1))
	c.results(q, items, func(value []byte, ok bool) {
		if ok {
			c.Bulk(value)
		} else {
			c.Null()
		}
	})
}

// storeSorted stores the result. With ALPHA and BY it also replicates the result, because Redis and earlier
// releases leave ties in an order of their own.
func (c *Ctx) storeSorted(q *sorting, items []sortItem) {
	if len(items) == 0 {
		c.nothingStored(q.dest)
		return
	}
	list := c.Store.Space().NewList()
	copies, asResult := 1, q.alpha && q.by != nil
	if asResult {
		copies = copiesOfEffect
	}
	var taken growth // check memory while the list grows: GET patterns can yield values of any size, repeatedly
	c.results(q, items, func(value []byte, _ bool) {
		if isHLL(value) {
			copies, asResult = copiesOfEffect, true
		}
		if taken.add(c, copies*len(value)) {
			list.Push(types.Tail, value)
		}
	})
	if taken.refused {
		c.Store.Space().Free(list.Root())
		return
	}
	n := list.Len()
	if c.failed(c.DB.Put(q.dest, store.List, list.Root(), store.NoExpire)) {
		return
	}
	if asResult {
		c.propagateList(q.dest, &list)
	}
	c.Changed(n)
	c.Notify(List, "sortstore", q.dest)
	c.Int(int64(n))
}
