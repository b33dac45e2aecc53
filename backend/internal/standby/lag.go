package standby

import "time"

const (
	maxSamples = 3600             // further ones are dropped, which overstates the lag
	staleAfter = 3 * pollInterval // a measurement of this age no longer describes the present
)

// lagMeter measures how far a standby is behind, by one clock: it notes the source's offset from time to time, and sees
// when the standby reaches it.
type lagMeter struct {
	ahead   []sample      // those that the standby has not reached, oldest first
	current time.Time     // the standby has all that the source had at this time
	took    time.Duration // how long it needed for that
	bytes   uint64
}

// sample is an offset that covers all the source's writes before a time.
type sample struct {
	at     time.Time
	offset uint64
}

func (m *lagMeter) add(s sample) {
	m.ahead = append(m.ahead[:min(len(m.ahead), maxSamples-1)], s)
}

// reach notes the standby's offset.
func (m *lagMeter) reach(offset uint64, now time.Time) {
	for len(m.ahead) > 0 && m.ahead[0].offset <= offset {
		m.current, m.took = m.ahead[0].at, now.Sub(m.ahead[0].at)
		m.ahead = m.ahead[1:]
	}
	m.bytes = 0
	if len(m.ahead) > 0 {
		m.bytes = max(m.ahead[len(m.ahead)-1].offset, offset) - offset
	}
}

func (m *lagMeter) lag(now time.Time) time.Duration {
	switch age := now.Sub(m.current); {
	case age > staleAfter:
		return age
	case len(m.ahead) > 0:
		return max(m.took, now.Sub(m.ahead[0].at))
	}
	return m.took
}
