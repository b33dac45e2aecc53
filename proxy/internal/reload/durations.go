package reload

// Release 0.4.0 rejects a message with a duration that exceeds 32 bits of ms, or 49 days. The upper 32 bits therefore
// have fields of their own, which it ignores.

// Ages tells for how long a client has been connected, and idle.
type Ages struct {
	ConnectedMS, IdleMS     uint32
	ConnectedHigh, IdleHigh uint32 `json:",omitempty"`
}

// NewAges encodes durations in ms.
func NewAges(connected, idle uint64) Ages {
	return Ages{uint32(connected), uint32(idle), uint32(connected >> 32), uint32(idle >> 32)}
}

// Connected returns the age of the connection in ms.
func (a Ages) Connected() uint64 { return uint64(a.ConnectedHigh)<<32 | uint64(a.ConnectedMS) }

// Idle returns the ms since the last request.
func (a Ages) Idle() uint64 { return uint64(a.IdleHigh)<<32 | uint64(a.IdleMS) }

// Waited tells for how long a request has waited.
type Waited struct {
	WaitedMS, WaitedHigh uint32 `json:",omitempty"`
}

// NewWaited encodes a duration in ms.
func NewWaited(ms uint64) Waited { return Waited{uint32(ms), uint32(ms >> 32)} }

// MS returns the duration in ms.
func (w Waited) MS() uint64 { return uint64(w.WaitedHigh)<<32 | uint64(w.WaitedMS) }
