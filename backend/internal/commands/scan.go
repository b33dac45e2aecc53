package commands

import (
	"bytes"
	"iter"
	"strconv"

	"holdfast/backend/internal/store"
)

// scanning holds the arguments of SCAN, or those of HSCAN, SSCAN and ZSCAN after the key.
type scanning struct {
	position uint64 // position in the hash table
	count    int
	pattern  []byte // MATCH pattern; nil matches everything
	kind     []byte // TYPE option of SCAN; nil matches any type

	namesOnly bool // NOVALUES of HSCAN, or NOSCORES of ZSCAN
}

// maxScanCount caps COUNT. Any larger count has the same effect.
const maxScanCount = 1 << 30

// scan implements SCAN. An unknown TYPE is not an error; it matches no key.
func scan(c *Ctx) {
	position, ok := c.cursor(1)
	if !ok {
		return
	}
	s, ok := c.scanning(position, 2, store.None)
	if !ok {
		return
	}
	at, n := len(c.Out), 0
	for count := range s.steps(c) {
		s.position = c.DB.Scan(s.position, count, func(key []byte, t store.Type) {
			if s.wants(c, key) && (s.kind == nil || is(s.kind, t.String())) {
				c.Bulk(key)
				n++
			}
		})
	}
	c.scannedAt(at, s.position, n)
}

// steps splits the count into steps, between which the request can be interrupted. The caller advances s.position.
func (s *scanning) steps(c *Ctx) iter.Seq[int] {
	const step = 1 << 12
	return func(yield func(count int) bool) {
		for left := s.count; yield(min(left, step)); left -= step {
			if s.position == 0 || left <= step || c.Interrupted() {
				return
			}
		}
	}
}

// cursor parses argument i as a SCAN cursor and converts it to a position in this node's hash table.
// To report errors in Redis's order, callers check the cursor, then the key's type, and parse the
// options only if the key exists.
func (c *Ctx) cursor(i int) (position uint64, ok bool) {
	cursor, ok := parseCursor(c.Args[i])
	if !ok {
		c.Err("ERR invalid cursor")
	}
	return c.Store.Position(cursor), ok
}

// scanning parses [MATCH pattern] [COUNT count] starting at argument i, and the options that are
// specific to the type being scanned. That type is store.None for the keys of a database.
func (c *Ctx) scanning(position uint64, i int, of store.Type) (s scanning, ok bool) {
	s.position = position
	s.count = 10
	for ; i < len(c.Args); i += 2 {
		more := i+1 < len(c.Args)
		switch {
		case more && is(c.Args[i], "count"):
			count, ok := c.integer(i + 1)
			if !ok {
				return s, false
			}
			if count < 1 {
				c.Err(errSyntax)
				return s, false
			}
			s.count = int(min(count, maxScanCount))
		case more && is(c.Args[i], "match"):
			if s.pattern = c.Args[i+1]; string(s.pattern) == "*" {
				s.pattern = nil
			}
		case more && of == store.None && is(c.Args[i], "type"):
			s.kind = c.Args[i+1]
		case of == store.Hash && is(c.Args[i], "novalues"), of == store.ZSet && is(c.Args[i], "noscores"):
			s.namesOnly = true
			i-- // the option has no value
		case is(c.Args[i], "novalues"):
			c.Err("ERR NOVALUES option can only be used in HSCAN")
			return s, false
		default:
			c.Err(errSyntax)
			return s, false
		}
	}
	return s, true
}

// scanningValue parses the arguments of HSCAN, SSCAN and ZSCAN. It writes the reply itself if there is
// nothing to scan.
func (c *Ctx) scanningValue(of store.Type, found bool, err error) (s scanning, ok bool) {
	position, ok := c.cursor(2)
	switch {
	case !ok || c.failed(err):
		return s, false
	case !found:
		c.scannedAt(len(c.Out), 0, 0)
		return s, false
	}
	return c.scanning(position, 3, of)
}

// parseCursor reads an unsigned number: the empty string is 0, a plus sign may precede it, and a zero
// byte ends it. Like Redis 7.4, it refuses a negative number. No client has one to send back, because a
// node's cursors also fit a signed integer.
func parseCursor(b []byte) (cursor uint64, ok bool) {
	b, _, _ = bytes.Cut(b, []byte{0})
	if len(b) > 1 && b[0] == '+' {
		b = b[1:]
	}
	for _, c := range b {
		d := uint64(c - '0')
		if d > 9 || cursor > (1<<64-1-d)/10 {
			return 0, false
		}
		cursor = cursor*10 + d
	}
	return cursor, true
}

// wants reports whether name matches the MATCH pattern.
func (s *scanning) wants(c *Ctx, name []byte) bool {
	return s.pattern == nil || c.Matches(s.pattern, name)
}

// scannedAt completes a SCAN reply whose n elements are already in c.Out[at:]. It inserts the array
// headers and the cursor for position in front of them.
func (c *Ctx) scannedAt(at int, position uint64, n int) {
	var digits [20]byte
	end := len(c.Out)
	c.Array(2)
	c.Bulk(strconv.AppendUint(digits[:0], c.Store.Cursor(position), 10))
	c.Array(n)
	c.headAt(at, end)
}
