package types

// listCursor points to an element of a list.
type listCursor struct {
	lp   Listpack
	p    int
	q    *Quicklist // nil if the list is a single listpack
	node int        // index of the current node in q
}

// seek returns a cursor on the element with this index.
func (l *List) seek(index int) listCursor {
	var c listCursor
	if l.large() {
		c.q = l.quick()
		c.node, index = c.q.locate(index)
		c.lp = c.q.lp(c.node)
	} else {
		c.lp = l.lp()
	}
	c.p = c.lp.Seek(index)
	return c
}

// step moves the cursor one element toward the given end of the list. It returns false if there is no
// further element.
func (c *listCursor) step(side Side) bool {
	if side == Tail {
		c.p = c.lp.Next(c.p)
	} else {
		c.p = c.lp.Prev(c.p)
	}
	return c.p >= 0 || c.stepNode(side)
}

func (c *listCursor) stepNode(side Side) bool {
	q := c.q
	switch {
	case q == nil:
		return false
	case side == Tail && c.node+1 < len(q.nodes()):
		c.node++
		c.lp = q.lp(c.node)
		c.p = c.lp.First()
	case side == Head && c.node > 0:
		c.node--
		c.lp = q.lp(c.node)
		c.p = c.lp.Last()
	default:
		return false
	}
	return true
}

// Each calls visit for n elements, starting at index and moving in the given direction, until it
// returns false. visit must not make changes.
func (l *List) Each(index, n int, towards Side, visit func(value []byte) bool) {
	if n <= 0 {
		return
	}
	c := l.seek(index)
	for visit(l.sp.text(0, c.lp, c.p)) {
		if n--; n == 0 || !c.step(towards) {
			return
		}
	}
}

// Match examines n elements, starting at index and moving in the given direction. It calls visit with
// the index of each element equal to value, until visit returns false. visit must not make changes.
func (l *List) Match(value []byte, index, n int, towards Side, visit func(index int) bool) {
	if n <= 0 {
		return
	}
	s := soughtValue(value)
	c := l.seek(index)
	for {
		if c.lp.matches(c.p, &s) && !visit(index) {
			return
		}
		if n--; n == 0 || !c.step(towards) {
			return
		}
		if towards == Tail {
			index++
		} else {
			index--
		}
	}
}

// RemoveMatches removes up to n elements equal to value (all if n is 0), starting at the head, or
// starting at the tail if backwards, and returns how many there were.
func (l *List) RemoveMatches(value []byte, n int, backwards bool) int {
	if n == 0 {
		n = l.Len()
	}
	s := soughtValue(value)
	if !l.large() {
		return l.sp.removeMatches(&l.root.Ref, &s, n, backwards)
	}
	q, removed := l.quick(), 0
	first, last := q.Nodes(), -1 // the range of the nodes that have lost elements
	for i := range q.nodes() {
		if backwards {
			i = len(q.nodes()) - 1 - i
		}
		node := &q.nodes()[i]
		costly := node.gap > 0 || l.sp.Arena.Shared(node.ref)
		if lp := q.lp(i); costly && lp.Find(lp.First(), s.value, 0) < 0 {
			continue // no match, so avoid moving or copying the node
		}
		s.value = l.sp.detach(s.value, l.sp.block(node.ref))
		l.sp.closeGap(node)
		here := l.sp.removeMatches(&node.ref, &s, n-removed, backwards)
		if here == 0 {
			continue
		}
		node.count -= uint32(here)
		first, last = min(first, i), max(last, i)
		if removed += here; removed == n {
			break
		}
	}
	q.count -= removed
	q.coalesce(first-1, last+1)
	l.shrink(2)
	return removed
}

// removeMatches removes up to n elements equal to the value sought from a listpack.
func (sp *Space) removeMatches(r *Ref, s *sought, n int, backwards bool) (removed int) {
	lp := sp.listpack(*r)
	s.value = sp.detach(s.value, lp)
	if !backwards {
		for p := lpHeaderSize; lp[p] != lpEnd && removed < n; {
			if lp.matches(p, s) {
				lp = sp.splice(r, p, lp.spanAt(p), &element{}, -1)
				removed++
			} else {
				p += lp.spanAt(p)
			}
		}
		return removed
	}
	for p := lp.Last(); p >= 0 && removed < n; p = lp.Prev(p) {
		if lp.matches(p, s) {
			lp = sp.splice(r, p, lp.spanAt(p), &element{}, -1)
			removed++
		}
	}
	return removed
}
