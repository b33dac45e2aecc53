package stateful

import (
	"fmt"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/workload"
)

// finding is a violation, unless the facts of the day excuse it.
type finding struct {
	err     error
	excused excuse
}

type excuse func(workload.Facts) bool

func never(workload.Facts) bool { return false }

// Check returns the first violation. Call it after Stop.
func (c *Clients) Check(facts workload.Facts) error {
	for _, f := range c.findings {
		if !f.excused(facts) {
			return fmt.Errorf("stateful: %w", f.err)
		}
	}
	return nil
}

func (c *Clients) record(f finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.findings = append(c.findings, f)
}

// expect ends the visit with a finding unless ok. Only a loss or a standby during the visit excuses it.
func (v *visit) expect(ok bool, format string, args ...any) {
	v.expectUnless(never, ok, format, args...)
}

// expectUnless is expect with a further excuse.
func (v *visit) expectUnless(excused excuse, ok bool, format string, args ...any) {
	if ok || v.err != nil {
		return
	}
	now := time.Now()
	v.err = fmt.Errorf(format, args...)
	v.clients.record(finding{fmt.Errorf("%v, at %s: %w", v, now.Format(timeFormat), v.err), func(f workload.Facts) bool {
		spans := slices.Clone(f.Standby)
		for _, l := range f.Losses {
			spans = append(spans, l.Span)
		}
		return v.touches(spans, v.began, now) || excused(f)
	}})
}

// delayed is the excuse for a check that relies on the group's usual speed between two times.
func (v *visit) delayed(from, to time.Time) excuse {
	return func(f workload.Facts) bool { return v.touches(f.Delays, from, to) }
}

// unreachable is the excuse for a request that is still unanswered at a time.
func (v *visit) unreachable(at time.Time) excuse {
	return func(f workload.Facts) bool {
		return v.touches(f.Delays, at.Add(-blockLimit), at) || v.touches(f.Disconnections, v.began, at)
	}
}

func (v *visit) touches(spans workload.Spans, from, to time.Time) bool {
	return slices.ContainsFunc(spans, func(s workload.Span) bool {
		return (s.Endpoint == "" || s.Endpoint == v.endpoint) && !s.From.After(to) && (s.To.IsZero() || !s.To.Before(from))
	})
}
