package commands

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"

	"holdfast/backend/internal/store/types"
)

// is reports whether an argument equals word, regardless of case.
func is(arg []byte, word string) bool {
	return len(arg) == len(word) && bytes.EqualFold(arg, []byte(word))
}

// failed reports whether err is non-nil and, if so, sends it as the reply.
func (c *Ctx) failed(err error) bool {
	if err != nil {
		c.Err(err.Error())
	}
	return err != nil
}

// wrongArity replies with the error for a wrong number of arguments. It is for commands whose valid
// argument count depends on their options, which the general arity check cannot verify.
func (c *Ctx) wrongArity() {
	c.Err("ERR wrong number of arguments for '" + c.lowerName() + "' command")
}

// lowerName returns the command's name as errors print it.
func (c *Ctx) lowerName() string { return strings.ToLower(string(c.Args[0])) }

// integer parses argument i. It replies with an error if that is not an integer.
func (c *Ctx) integer(i int) (n int64, ok bool) {
	return c.integerIn(i, math.MinInt64, math.MaxInt64, errNotInt)
}

// integers parses the arguments i and i+1, which are the ends of a range.
func (c *Ctx) integers(i int) (first, last int64, ok bool) {
	if first, ok = c.integer(i); ok {
		last, ok = c.integer(i + 1)
	}
	return first, last, ok
}

// integerIn parses argument i as an integer from low to high. If the argument is invalid, it replies
// with the error message text.
func (c *Ctx) integerIn(i int, low, high int64, text string) (n int64, ok bool) {
	n, ok = types.ParseInt(c.Args[i])
	if !ok || n < low || n > high {
		c.Err(text)
		return 0, false
	}
	return n, true
}

// float parses argument i as a floating-point number. If the argument is invalid, it replies with the
// error message text.
func (c *Ctx) float(i int, text string) (v float64, ok bool) {
	if v, ok = types.ParseFloat(c.Args[i]); !ok {
		c.Err(text)
	}
	return v, ok
}

// span converts the inclusive range [first, last], in which negative indexes count from the end, to
// the half-open range [start, end) within a sequence of n elements. If the range is empty, start
// equals end.
func span(first, last int64, n int) (start, end int) {
	size := int64(n)
	if first < 0 {
		first = max(first+size, 0)
	}
	if last < 0 {
		last += size
	}
	last = min(last, size-1)
	if first > last {
		return 0, 0
	}
	return int(first), int(last) + 1
}

// timeout parses argument i as a timeout in seconds and returns the deadline as Unix time in ms, or 0
// for no deadline.
func (c *Ctx) timeout(i int) (until int64, ok bool) {
	if _, err := strconv.ParseFloat(string(c.Args[i]), 64); errors.Is(err, strconv.ErrRange) {
		text := errTimeoutRange // the error for a number that is too large
		if c.Args[i][0] == '-' {
			text = errTimeoutNeg
		}
		c.Err(text)
		return 0, false
	}
	seconds, ok := c.float(i, errTimeout)
	if !ok {
		return 0, false
	}
	ms := math.Ceil(float64(seconds * 1000))
	switch {
	case ms >= math.MaxInt64 || ms > 0 && int64(ms) > math.MaxInt64-c.Now:
		c.Err(errTimeoutRange)
		return 0, false
	case ms < 0:
		c.Err(errTimeoutNeg)
		return 0, false
	case ms == 0:
		return 0, true
	}
	return c.Now + int64(ms), true
}

// event sends a keyspace notification for key. If gone is set, it also sends "del", because the key
// became empty.
func (c *Ctx) event(class Class, name string, key []byte, gone bool) {
	c.Notify(class, name, key)
	if gone {
		c.Notify(Generic, "del", key)
	}
}

// nothingStored deletes the destination key of a STORE variant whose result is empty, and replies with
// 0.
func (c *Ctx) nothingStored(key []byte) {
	if c.DB.Delete(key) {
		c.Changed(1)
		c.Notify(Generic, "del", key)
	}
	c.Int(0)
}
