package commands

import (
	"slices"
	"sync/atomic"

	"holdfast/backend/command"
)

// TimeLimit ends requests that have run for too long. All limited requests of a node share one.
type TimeLimit struct {
	// Overdue is set by another goroutine once the running request has exceeded the limit.
	Overdue *atomic.Bool
	// Enforce is called for a client's read while Overdue is set. It returns the error that ends the read, or ""
	// if the read must continue.
	Enforce func(inScript bool) (refusal string)
}

// Interrupted reports whether the request must end now. Every loop whose length depends on the data or on the
// number of arguments calls it. Once it is true, the handler only has to free what it has allocated and return:
// the node replaces the reply. It is never true for a request that may write, or that is replayed.
func (c *Ctx) Interrupted() bool { return c.overdue.Load() && c.interrupt() }

// WasInterrupted reports whether the last request was ended by its TimeLimit.
func (c *Ctx) WasInterrupted() bool { return c.overdue == &alwaysOverdue }

// Ctx.overdue points to one of these flags if a request has no limit, or has been interrupted. That keeps
// Interrupted small enough to be inlined.
var neverOverdue, alwaysOverdue atomic.Bool

func init() { alwaysOverdue.Store(true) }

// beginLimit applies c.TimeLimit to a new request.
func (c *Ctx) beginLimit() {
	c.overdue, c.onlyReads = &neverOverdue, false
	if c.TimeLimit != nil {
		c.overdue = c.TimeLimit.Overdue
	}
}

func (c *Ctx) interrupt() bool {
	if c.WasInterrupted() {
		return true
	}
	if c.Replaying || c.mayWrite() {
		c.overdue = &neverOverdue
		return false
	}
	text := c.TimeLimit.Enforce(c.InScript)
	if text != "" {
		c.refusal, c.overdue = text, &alwaysOverdue
	}
	return text != ""
}

// mayWrite reports whether the request can change data. The options of a command with the flag Write may rule that
// out, as for SORT without STORE.
func (c *Ctx) mayWrite() bool { return !c.onlyReads && command.Find(c.Args).Has(command.Write) }

// longMatch is the product of the lengths of a pattern and a name from which matching them can take a while.
const longMatch = 1 << 16

// Matches reports whether name matches a glob pattern. It is false if the request is interrupted.
func (c *Ctx) Matches(pattern, name []byte) bool {
	if len(pattern)*len(name) < longMatch {
		return command.Match(pattern, name, false)
	}
	return command.MatchUntil(pattern, name, false, c.Interrupted)
}

// Match is command.Match for a loop that has no check of its own. It is false if the request is interrupted.
func (c *Ctx) Match(pattern, name []byte, fold bool) bool {
	return !c.Interrupted() && command.MatchUntil(pattern, name, fold, c.Interrupted)
}

// sortStable is slices.SortStableFunc for a request that can be interrupted. From then on all elements count as
// equal, which ends the sort in linear time.
func sortStable[T any](c *Ctx, elements []T, compare func(a, b T) int) {
	slices.SortStableFunc(elements, func(a, b T) int {
		if c.Interrupted() {
			return 0
		}
		return compare(a, b)
	})
}
