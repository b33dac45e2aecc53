package subscriber

// Capacity is a limit on connections, such as a master's maxclients, and how much of it is in use. Subscribers can
// share a connection, so they leave a reserve to those who cannot.
type Capacity struct{ Limit, Used int64 }

const (
	leastReserve = 1000
	// rivals is how many event loops can take their Share at the same moment without touching the reserve.
	rivals = 16
)

// reserve returns a tenth of the limit, and at least leastReserve places. Of a small limit it returns half.
func (c Capacity) reserve() int64 { return max(c.Limit/10, min(c.Limit/2, leastReserve)) }

// Free returns how many more subscribers may have their own connection. It is negative if the reserve is in use.
func (c Capacity) Free() int64 { return c.Limit - c.reserve() - c.Used }

// Share returns the part of Free that one event loop may take before it looks at the capacity again.
func (c Capacity) Share() int64 { return max(0, (c.Free()+rivals-1)/rivals) }

// Excess returns how many connections have to end to restore the reserve, or 0 while half of the reserve is left.
func (c Capacity) Excess() int64 {
	if -c.Free() <= c.reserve()/2 {
		return 0
	}
	return -c.Free()
}
