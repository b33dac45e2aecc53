package ackgate

import (
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Lease is a master's time-limited permission from the sentinels to serve clients. It is needed while
// no replica has to confirm writes (write-acks 0), because nothing else then keeps two masters from
// answering at the same time. The rules:
//
//  1. The node issues a nonce, and the sentinels name that nonce when they grant a lease. The lease
//     counts from when the nonce was issued, not from when the grant arrives. A grant that waited in a
//     socket buffer while the process was paused therefore gives no extra time.
//  2. The lease's clock is CLOCK_BOOTTIME, which runs on while the machine sleeps. The lease
//     ends here a little earlier than the sentinels assume, because clocks drift.
//  3. The node does not serve a batch of requests that begins after the lease has expired. That check
//     (Over) is cheap because it reuses the batch's timestamp. The decisive check (Valid) reads the
//     clock again just before replies are sent, including replies that were held back.
//  4. A lease is valid for only one epoch.
//
// All methods but Now and NewNonce take the time as an argument. They are safe for concurrent use.
type Lease struct {
	until  atomic.Int64 // when the lease expires, in ns on CLOCK_BOOTTIME; 0 if there is no lease
	uptime atomic.Int64 // when the lease expires, in ns since the node started
}

// For safety, the master treats its lease as expired earlier than the sentinels do. It subtracts the larger of these
// two margins.
const (
	leaseMargin = 20 * time.Millisecond
	leaseDrift  = 20 // divisor: the margin for clock drift is 1/20 of the lease's duration
)

// Endless is the expiry time of a lease that never expires. It is used when the fencing setting is
// off.
const Endless = math.MaxInt64

// Now returns CLOCK_BOOTTIME in ns.
func Now() int64 {
	var t unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) != nil {
		return math.MaxInt64 // without a clock no lease is valid
	}
	return t.Nano()
}

// EndOf returns when a master's lease of the given length expires, less a safety margin. The lease starts at the time
// "issued" (CLOCK_BOOTTIME, ns), when this node created the nonce that the sentinels quote in their grant.
func EndOf(issued int64, length time.Duration) int64 {
	return issued + int64(length-max(leaseMargin, length/leaseDrift))
}

// Extend sets the lease's expiry to until if that is later than the current expiry, and reports
// whether it did. until and now are CLOCK_BOOTTIME readings; uptime is the same moment as now, in ns
// since the node started.
func (l *Lease) Extend(until, now, uptime int64) bool {
	if until <= l.until.Load() {
		return false
	}
	l.until.Store(until)
	if until == Endless {
		l.uptime.Store(Endless)
	} else {
		l.uptime.Store(uptime + until - now)
	}
	return true
}

// End ends the lease.
func (l *Lease) End() { l.until.Store(0); l.uptime.Store(0) }

// Valid reports whether the lease is valid at now, a CLOCK_BOOTTIME reading.
func (l *Lease) Valid(now int64) bool { return now < l.until.Load() }

// Over reports whether the lease has expired at uptime, in ns since the node started.
func (l *Lease) Over(uptime int64) bool { return uptime >= l.uptime.Load() }

// Until returns the end of the lease on CLOCK_BOOTTIME.
func (l *Lease) Until() int64 { return l.until.Load() }

// NewNonce returns a nonce that encodes the current time and the process's run ID.
func NewNonce(runID string) string { return strconv.FormatInt(Now(), 36) + "-" + runID }

// ParseNonce returns the moment at which a nonce was issued. ok is false if another process has
// issued it.
func ParseNonce(nonce, runID string) (issued int64, ok bool) {
	text, run, _ := strings.Cut(nonce, "-")
	issued, err := strconv.ParseInt(text, 36, 64)
	return issued, err == nil && run == runID
}
