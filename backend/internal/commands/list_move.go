package commands

import (
	"math"
	"strconv"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// side parses argument i, LEFT or RIGHT, or replies with a syntax error.
func (c *Ctx) side(i int) (side types.Side, ok bool) {
	switch {
	case is(c.Args[i], "left"):
		return types.Head, true
	case is(c.Args[i], "right"):
		return types.Tail, true
	}
	c.Err(errSyntax)
	return side, false
}

// sides parses LEFT|RIGHT LEFT|RIGHT after the two keys.
func (c *Ctx) sides() (from, to types.Side, ok bool) {
	if from, ok = c.side(3); !ok {
		return from, to, false
	}
	to, ok = c.side(4)
	return from, to, ok
}

func lmove(c *Ctx) {
	if from, to, ok := c.sides(); ok && !c.move(from, to) {
		c.Null()
	}
}

func rpoplpush(c *Ctx) {
	if !c.move(types.Tail, types.Head) {
		c.Null()
	}
}

// blmove implements BLMOVE, which is replicated as LMOVE.
func blmove(c *Ctx) {
	from, to, ok := c.sides()
	if !ok {
		return
	}
	until, ok := c.timeout(5)
	if !ok {
		return
	}
	if !c.move(from, to) {
		c.waitToMove(until)
	} else if c.Dirty() > 0 {
		c.Propagate([]byte("LMOVE"), c.Args[1], c.Args[2], c.Args[3], c.Args[4])
	}
}

func brpoplpush(c *Ctx) {
	until, ok := c.timeout(3)
	if !ok {
		return
	}
	if !c.move(types.Tail, types.Head) {
		c.waitToMove(until)
	} else if c.Dirty() > 0 {
		c.Propagate([]byte("RPOPLPUSH"), c.Args[1], c.Args[2])
	}
}

// waitToMove blocks on the source key. As in Redis, the reply is a null bulk string if blocking is not
// allowed, and a null array on timeout.
func (c *Ctx) waitToMove(until int64) {
	if !c.CanWait {
		c.Null()
		return
	}
	c.Block(c.Args[1:2], until, NullArray)
}

// move moves an element from the source list to the destination list and replies with it. If the source
// is missing, it returns false without replying.
func (c *Ctx) move(from, to types.Side) bool {
	ok, err := c.DB.Check(c.Args[1], store.List)
	if err == nil && !ok {
		return false
	}
	if err == nil {
		_, err = c.DB.Check(c.Args[2], store.List)
	}
	if c.failed(err) {
		return true
	}
	src, _, _ := c.DB.EditList(c.Args[1])
	at := 0
	if from == types.Tail {
		at = src.Len() - 1
	}
	value := src.At(at)
	if c.Bulk(value); c.CutShort() || !c.Affords(int64(len(value))) {
		src.Done(false)
		return true
	}
	if string(c.Args[1]) == string(c.Args[2]) {
		c.turn(&src, at, from, to)
		return true
	}
	dst, _ := c.DB.MakeList(c.Args[2])
	dst.Push(to, value)
	dst.Done(true)
	c.Notify(List, sideName(to, "lpush", "rpush"), c.Args[2])
	src.RemoveRange(at, 1)
	c.listChanged(&src, c.Args[1], sideName(from, "lpop", "rpop"), 1)
	return true
}

// turn moves an element within one list. It copies and removes the element before pushing it, because a
// temporary extra element could needlessly change the list's encoding.
func (c *Ctx) turn(l *store.ListEdit, at int, from, to types.Side) {
	value := append([]byte(nil), l.At(at)...)
	l.RemoveRange(at, 1)
	l.Push(to, value)
	c.Notify(List, sideName(to, "lpush", "rpush"), c.Args[1])
	c.listChanged(l, c.Args[1], sideName(from, "lpop", "rpop"), 1)
}

// multiPop holds the arguments of LMPOP and BLMPOP.
type multiPop struct {
	keys  [][]byte
	side  types.Side
	count int64
}

// multiPop parses numkeys key… LEFT|RIGHT [COUNT count] starting at argument i.
func (c *Ctx) multiPop(i int) (m multiPop, ok bool) {
	if m.keys, i, ok = c.keysAndMore(i); !ok {
		return m, false
	}
	if m.side, ok = c.side(i); !ok {
		return m, false
	}
	m.count, ok = c.popCount(i + 1)
	return m, ok
}

// keysAndMore parses numkeys key… starting at argument i. At least one more argument must follow; rest
// is its index.
func (c *Ctx) keysAndMore(i int) (keys [][]byte, rest int, ok bool) {
	n, ok := c.integerIn(i, 1, math.MaxInt64, "ERR numkeys should be greater than 0")
	if !ok {
		return nil, 0, false
	}
	if n >= int64(len(c.Args)-i-1) {
		c.Err(errSyntax)
		return nil, 0, false
	}
	rest = i + 1 + int(n)
	return c.Args[i+1 : rest], rest, true
}

// popCount parses [COUNT count] starting at argument i. The count defaults to 1.
func (c *Ctx) popCount(i int) (count int64, ok bool) {
	if i == len(c.Args) {
		return 1, true
	}
	if i+2 > len(c.Args) || !is(c.Args[i], "count") {
		c.Err(errSyntax)
		return 0, false
	}
	count, ok = c.integerIn(i+1, 1, math.MaxInt64, "ERR count should be greater than 0")
	if ok && i+2 < len(c.Args) {
		c.Err(errSyntax)
		return 0, false
	}
	return count, ok
}

func lmpop(c *Ctx) {
	if m, ok := c.multiPop(1); ok && !c.popFirst(m) {
		c.NullArray()
	}
}

func blmpop(c *Ctx) {
	m, ok := c.multiPop(2)
	if !ok {
		return
	}
	until, ok := c.timeout(1)
	if ok && !c.popFirst(m) {
		c.Block(m.keys, until, NullArray)
	}
}

// popFirst pops from the first key that holds a list and replies with the key and the elements. It is
// replicated as a plain pop. If no key exists, it returns false without replying.
func (c *Ctx) popFirst(m multiPop) bool {
	for _, key := range m.keys {
		l, ok, err := c.DB.EditList(key)
		if c.failed(err) {
			return true
		}
		if !ok {
			continue
		}
		n := int(min(m.count, int64(l.Len())))
		c.Array(2)
		c.Bulk(key)
		c.popRange(&l, key, m.side, n)
		c.Propagate([]byte(sideName(m.side, "LPOP", "RPOP")), key, strconv.AppendInt(nil, int64(n), 10))
		return true
	}
	return false
}

// blockingPop implements BLPOP and BRPOP.
func (c *Ctx) blockingPop(side types.Side) {
	last := len(c.Args) - 1
	until, ok := c.timeout(last)
	if !ok {
		return
	}
	for _, key := range c.Args[1:last] {
		l, ok, err := c.DB.EditList(key)
		if c.failed(err) {
			return
		}
		if ok {
			c.Array(2)
			c.Bulk(key)
			c.popOne(&l, key, side)
			c.Propagate([]byte(sideName(side, "LPOP", "RPOP")), key)
			return
		}
	}
	c.Block(c.Args[1:last], until, NullArray)
}
