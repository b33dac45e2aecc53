package commands

import "bytes"

// fits reports whether a string of n bytes is allowed, and replies with an error if not. Commands from
// the master are not checked.
func (c *Ctx) fits(n int64) bool {
	if !c.Replaying && (n > c.Options.StringMax || n < 0) {
		c.Err("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
		return false
	}
	return true
}

func appendTo(c *Ctx) {
	key := c.Args[1]
	old, _, err := c.DB.Old(key)
	if c.failed(err) || !c.fits(int64(len(old)+len(c.Args[2]))) || !c.affordsString(len(old), len(old)+len(c.Args[2])) {
		return
	}
	if isHLL(old) {
		defer c.propagateHLLEdit(bytes.Clone(old))
	}
	n, err := c.DB.Append(key, c.Args[2])
	if c.failed(err) {
		return
	}
	c.Changed(1)
	c.Notify(String, "append", key)
	c.Int(int64(n))
}

func stringLength(c *Ctx) {
	value, _, err := c.DB.Get(c.Args[1])
	if !c.failed(err) {
		c.Int(int64(len(value)))
	}
}

func setrange(c *Ctx) {
	offset, ok := c.integer(2)
	if !ok {
		return
	}
	if offset < 0 {
		c.Err("ERR offset is out of range")
		return
	}
	key, value := c.Args[1], c.Args[3]
	old, _, err := c.DB.Old(key)
	if c.failed(err) {
		return
	}
	if len(value) == 0 {
		c.Int(int64(len(old)))
		return
	}
	if !c.fits(offset+int64(len(value))) || !c.affordsString(len(old), int(offset)+len(value)) {
		return
	}
	if isHLL(old) {
		defer c.propagateHLLEdit(bytes.Clone(old))
	}
	n, err := c.DB.SetRange(key, int(offset), value)
	if c.failed(err) {
		return
	}
	c.Changed(1)
	c.Notify(String, "setrange", key)
	c.Int(int64(n))
}

// getrange implements GETRANGE and its old name, SUBSTR.
func getrange(c *Ctx) {
	first, last, ok := c.integers(2)
	if !ok {
		return
	}
	value, _, err := c.DB.Get(c.Args[1])
	if c.failed(err) {
		return
	}
	start, end := clampedSpan(first, last, len(value))
	c.Bulk(value[start:end])
}

// clampedSpan converts GETRANGE's inclusive indexes to the half-open range [start, end) in a string of
// n bytes. Negative indexes count from the end. A last index before the start of the string is clamped
// to the first byte, unless both indexes are negative and first > last.
func clampedSpan(first, last int64, n int) (start, end int) {
	if first < 0 && last < 0 && first > last {
		return 0, 0
	}
	if last < 0 {
		last = max(last+int64(n), 0)
	}
	return span(first, last, n)
}
