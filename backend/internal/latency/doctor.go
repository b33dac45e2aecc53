package latency

import (
	"fmt"
	"strings"
)

// advice holds the LATENCY DOCTOR recommendation for each kind of event.
var advice = map[string]string{
	"command":        "Check SLOWLOG GET: commands on large values or on all keys block all clients. Keep slowlog-log-slower-than at or below latency-monitor-threshold.",
	"fast-command":   "These commands do very little work, so the process itself was delayed: check for other load on the machine, swapping, or too few cores.",
	"expire-cycle":   "Many keys expire at the same time: spread their times to live, or lower active-expire-effort.",
	"eviction-cycle": "Many keys are evicted at once: leave more headroom below maxmemory, or lower it in small steps.",
	"eviction-del":   "Large values are evicted: split them into smaller ones.",
}

// Doctor describes the events that were recorded until now (Unix time in seconds), with advice. It
// returns "" if there are none.
func (m *Monitor) Doctor(now int64) string {
	if len(m.events) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("These events took longer than latency-monitor-threshold:\n\n")
	for i, event := range m.Events() {
		s := m.events[event]
		mean, deviation := s.spread()
		period := float64(max(now-s.Samples[0].At, 1)) / float64(len(s.Samples))
		fmt.Fprintf(&b, "%d. %s: %d latency spikes (average %dms, mean deviation %dms, period %.2f sec). Worst all time event %dms.\n",
			i+1, event, len(s.Samples), mean, deviation, period, s.Worst)
		if text := advice[event]; text != "" {
			b.WriteString("   " + text + "\n")
		}
	}
	return b.String()
}
