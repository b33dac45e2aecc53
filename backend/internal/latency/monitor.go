package latency

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Monitor records latency spikes for each kind of event (latency.c). The kinds are names in the
// caller's code, so there are only a few. The zero value is empty.
type Monitor struct {
	events map[string]*Series
}

// samplesKept is how many samples of each kind the Monitor keeps (latency.h).
const samplesKept = 160

// Series holds the samples of one kind of event. There is at least one.
type Series struct {
	Samples []Sample // latency spikes, oldest first; at most one per second
	Worst   int64    // longest event so far, ms
}

// Sample is the longest event of one second.
type Sample struct {
	At int64 // Unix time in seconds
	Ms int64
}

// Add records an event that ended at now, a Unix time in milliseconds.
func (m *Monitor) Add(event string, now int64, took time.Duration) {
	s := m.events[event]
	if s == nil {
		if m.events == nil {
			m.events = make(map[string]*Series)
		}
		s = new(Series)
		m.events[event] = s
	}
	s.add(Sample{now / 1000, took.Milliseconds()})
}

func (s *Series) add(v Sample) {
	s.Worst = max(s.Worst, v.Ms)
	if n := len(s.Samples); n > 0 && s.Samples[n-1].At == v.At {
		s.Samples[n-1].Ms = max(s.Samples[n-1].Ms, v.Ms)
		return
	}
	if len(s.Samples) == samplesKept {
		s.Samples = s.Samples[:copy(s.Samples, s.Samples[1:])]
	}
	s.Samples = append(s.Samples, v)
}

// Events returns the kinds that have samples, sorted.
func (m *Monitor) Events() []string {
	var out []string
	for event := range m.events {
		out = append(out, event)
	}
	slices.Sort(out)
	return out
}

// Series returns the samples of a kind of event, or nil if there are none.
func (m *Monitor) Series(event string) *Series { return m.events[event] }

// Forget removes the samples of a kind of event; the case of the name does not matter. It reports
// whether there were any.
func (m *Monitor) Forget(name string) bool {
	for event := range m.events {
		if strings.EqualFold(event, name) {
			delete(m.events, event)
			return true
		}
	}
	return false
}

// Last returns the newest sample.
func (s *Series) Last() Sample { return s.Samples[len(s.Samples)-1] }

// extremes returns the shortest and the longest of the samples, in ms.
func (s *Series) extremes() (low, high int64) {
	byTime := func(a, b Sample) int { return cmp.Compare(a.Ms, b.Ms) }
	return slices.MinFunc(s.Samples, byTime).Ms, slices.MaxFunc(s.Samples, byTime).Ms
}

// spread returns the mean of the samples and their mean distance from it, in ms.
func (s *Series) spread() (mean, deviation int64) {
	for _, v := range s.Samples {
		mean += v.Ms
	}
	mean /= int64(len(s.Samples))
	for _, v := range s.Samples {
		deviation += max(v.Ms-mean, mean-v.Ms)
	}
	return mean, deviation / int64(len(s.Samples))
}
