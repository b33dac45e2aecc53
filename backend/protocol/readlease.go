package protocol

import (
	"time"

	"holdfast/backend/resp"
)

// ReadLease is a master's promise that, for some time, no client but those of one proxy sees or changes its data.
type ReadLease struct {
	Head   Position // the end of the master's stream
	Length time.Duration
}

const (
	// MaxReadLease is the longest that a frozen proxy can delay the clients of the others.
	MaxReadLease = 300 * time.Millisecond
	// LeaseQuiet is how long after a client's use of the data no other proxy gets the read lease.
	LeaseQuiet = 2 * time.Second
	// MaxLeaseProxies is how many IDs a proxy may name in HOLDFAST LEASE.
	MaxLeaseProxies = 256
	// LeaseRecall is the simple string with which the master asks for its read lease back.
	LeaseRecall = "RECALL"
	// ProbeKey is the key in which `holdfast status` sets an empty range. That does not count as a use of the data.
	ProbeKey = "holdfast:status:probe"
	// NoPosition is the run ID of a ReplicaConfirmed frame that precedes output whose position is not known yet.
	NoPosition = "noposition"
	// MetExpired is the run ID of a ReplicaConfirmed frame that precedes a replica's reply about an expired key or field.
	MetExpired = "expired"
)

// LeaseArgs returns the request for the read lease, on behalf of the links whose ProxyOfLink is one of the given IDs.
// Without IDs, the request returns the lease.
func LeaseArgs(proxies ...string) []string { return append([]string{"HOLDFAST", "LEASE"}, proxies...) }

// AppendTo appends the reply that grants the lease.
func (l ReadLease) AppendTo(b []byte) []byte {
	return resp.AppendInt(appendPosition(append(b, "*3\r\n"...), l.Head), l.Length.Milliseconds())
}

// ParseReadLease decodes the reply to HOLDFAST LEASE.
func ParseReadLease(v resp.Value) (l ReadLease, granted bool) {
	if len(v.Elems) < 3 {
		return l, false
	}
	return ReadLease{Position{uint64(v.Elems[0].Int), uint64(v.Elems[1].Int)}, time.Duration(v.Elems[2].Int) * time.Millisecond}, true
}
