package protocol

import (
	"slices"
	"sync"
	"time"
)

// Onsets remembers when a component first had each of its current conditions. The zero value is ready, and safe for
// concurrent use.
type Onsets struct {
	mu       sync.Mutex
	previous Conditions
}

// Stamp takes all current conditions of the component, sets Since where it is zero, and returns cs. A condition
// continues one of the previous call with the same kind, group and subject. Its text may have changed, because texts
// contain measurements.
func (o *Onsets) Stamp(cs Conditions, now time.Time) Conditions {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, anyText := range []bool{false, true} { // an unchanged condition keeps its own time
		for i, c := range cs {
			if !c.Since.IsZero() {
				continue
			}
			at := slices.IndexFunc(o.previous, func(p Condition) bool {
				return p.Kind == c.Kind && p.Group == c.Group && p.Subject == c.Subject && (anyText || p.Text == c.Text)
			})
			if at >= 0 {
				cs[i].Since = o.previous[at].Since
				o.previous = slices.Delete(o.previous, at, at+1)
			} else if anyText {
				cs[:i+1].Began(now)
			}
		}
	}
	o.previous = slices.Clone(cs)
	return cs
}
