package load

import (
	"fmt"
	"strings"
)

// Outcome is what a client knows about one of its writes.
type Outcome byte

// Write outcomes. The audit requires an acknowledged write to be applied exactly once, a refused one never,
// and an unknown one at most once.
const (
	Unknown      Outcome = iota // no reply, or a reply that leaves the outcome open
	Acknowledged                // the server replied that the write took effect
	Refused                     // the server replied that the write was not executed
)

// outcomeOf judges the reply to a write. After Holdfast's -UNKNOWN and -NOACKS the outcome is
// unknown. -APPLIED says that the write took effect and only its reply is lost. Any other error
// means that the command was not executed.
func outcomeOf(reply []byte) Outcome {
	if reply[0] != '-' {
		return Acknowledged
	}
	switch Kind(reply) {
	case "UNKNOWN outcome", "UNKNOWN", "NOACKS", "EXECABORT":
		return Unknown
	case "APPLIED":
		return Acknowledged
	}
	return Refused
}

// ledger records the outcomes of one client's writes, for the final audit. Each client writes to three
// private keys: it pushes numbered elements to a list, increments a counter, and stores version
// numbers in a string.
type ledger struct {
	client   int
	elements []Outcome // outcome of each list push, indexed by element number (the order of sending)
	counter  struct{ acknowledged, unknown, last int64 }
	version  struct{ sent, seen int64 }
	stale    int64 // number of reads that returned an older version than the client had already written or read
	backward int64 // number of INCR replies that were not greater than an earlier reply
}

// incremented records the outcome of an INCR and, when acknowledged, its reply.
func (l *ledger) incremented(o Outcome, value int64) {
	switch o {
	case Unknown:
		l.counter.unknown++
	case Acknowledged:
		l.counter.acknowledged++
		if value > 0 && value <= l.counter.last {
			l.backward++
		}
		l.counter.last = max(l.counter.last, value)
	}
}

// versionSet records the outcome of a SET that stored the number n in the client's version key. Once
// that SET is acknowledged, a read of a lower number counts as stale.
func (l *ledger) versionSet(o Outcome, n int64) {
	if o == Acknowledged {
		l.version.seen = n
	}
}

// versionRead records that a GET of the client's version key returned n. The read counts as stale if
// the client has already written or read a higher version.
func (l *ledger) versionRead(n int64) {
	if n < l.version.seen {
		l.stale++
		return
	}
	l.version.seen = n
}

// Audit holds the counts that result from comparing the server's data with the clients' records of
// their writes.
type Audit struct {
	Acknowledged   int64 // acknowledged list pushes and increments
	Lost           int64 // writes that were acknowledged but are missing from the data
	Doubled        int64 // writes that took effect more than once
	Unknown        int64 // writes with an unknown outcome
	UnknownApplied int64 // writes with an unknown outcome that did take effect
	RefusedApplied int64 // writes that the server refused but that took effect anyway
	Reordered      int64 // writes that took effect in a different order than their client sent them
	Stale          int64 // reads that returned an older value than the client had already written or read
	Examples       []string
}

// maxExamples limits the number of violations described in Audit.Examples.
const maxExamples = 10

// Clean reports whether the audit found no violation.
func (a *Audit) Clean() bool {
	return a.Lost+a.Doubled+a.RefusedApplied+a.Reordered+a.Stale == 0
}

func (a *Audit) String() string {
	s := fmt.Sprintf("%d acknowledged: %d lost, %d doubled; %d unknown: %d applied; %d refused but applied, %d out of order, %d stale reads",
		a.Acknowledged, a.Lost, a.Doubled, a.Unknown, a.UnknownApplied, a.RefusedApplied, a.Reordered, a.Stale)
	if len(a.Examples) > 0 {
		s += "\n  " + strings.Join(a.Examples, "\n  ")
	}
	return s
}

// count increments the violation counter *n, and adds the formatted description to a.Examples unless
// that is full.
func (a *Audit) count(n *int64, format string, args ...any) {
	*n++
	if len(a.Examples) < maxExamples {
		a.Examples = append(a.Examples, fmt.Sprintf(format, args...))
	}
}

// judge compares l, a client's record of its writes, with the list and counter read back from the
// server, and adds the results to the audit.
func (a *Audit) judge(l *ledger, list []int, counter int64) {
	a.judgeList(l, list)
	a.judgeCounter(l, counter)
	a.Stale += l.stale
	if l.backward > 0 {
		a.Doubled += l.backward
		a.count(new(int64), "client %d: %d increments returned a previously returned value", l.client, l.backward)
	}
}

func (a *Audit) judgeList(l *ledger, list []int) {
	times := make([]int, len(l.elements))
	highest := -1
	for _, e := range list {
		if e < 0 || e >= len(times) {
			a.count(&a.Doubled, "client %d: the list holds %d, which was never sent", l.client, e)
			continue
		}
		times[e]++
		if e < highest && times[e] == 1 {
			a.count(&a.Reordered, "client %d: element %d comes after %d", l.client, e, highest)
		}
		highest = max(highest, e)
	}
	for e, o := range l.elements {
		a.judgeElement(l.client, e, o, times[e])
	}
}

func (a *Audit) judgeElement(client, e int, o Outcome, times int) {
	if times > 1 {
		a.count(&a.Doubled, "client %d: element %d occurs %d times", client, e, times)
	}
	switch {
	case o == Acknowledged:
		a.Acknowledged++
		if times == 0 {
			a.count(&a.Lost, "client %d: element %d was acknowledged but is missing", client, e)
		}
	case o == Unknown:
		a.Unknown++
		if times > 0 {
			a.UnknownApplied++
		}
	case times > 0:
		a.count(&a.RefusedApplied, "client %d: element %d was refused but is present", client, e)
	}
}

func (a *Audit) judgeCounter(l *ledger, counter int64) {
	least := l.counter.acknowledged
	most := least + l.counter.unknown
	a.Acknowledged += least
	a.Unknown += l.counter.unknown
	switch {
	case counter < least:
		a.Lost += least - counter - 1
		a.count(&a.Lost, "client %d: the counter is %d after %d acknowledged increments", l.client, counter, least)
	case counter > most:
		a.Doubled += counter - most - 1
		a.count(&a.Doubled, "client %d: the counter is %d after at most %d increments", l.client, counter, most)
	}
	a.UnknownApplied += min(max(counter-least, 0), l.counter.unknown)
}
