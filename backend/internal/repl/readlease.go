package repl

import (
	"context"
	"slices"
	"sync/atomic"

	"holdfast/backend/resp"
)

// leaseConsent is whether a replica allows its master to grant a read lease. It is safe for concurrent use.
type leaseConsent struct {
	given   atomic.Bool
	changed chan struct{} // capacity 1
}

// AllowLease gives or withdraws the replica's consent to a read lease. It does not block.
func (l *Link) AllowLease(allow bool) {
	if l.consent.given.Swap(allow) != allow {
		select {
		case l.consent.changed <- struct{}{}:
		default:
		}
	}
}

// report sends REPLCONF LEASE yes or no after each change, until ctx ends. A connection begins without consent. Errors
// are left to the next read.
func (c *leaseConsent) report(ctx context.Context, u *upstream) {
	for told := false; u.master.Native; {
		if given := c.given.Load(); given != told {
			told = given
			_ = u.write(resp.AppendCommand(nil, "REPLCONF", "LEASE", map[bool]string{true: "yes", false: "no"}[given]))
		}
		select {
		case <-c.changed:
		case <-ctx.Done():
			return
		}
	}
}

// AllowLease reports whether every connected replica consents to a read lease. Those of 0.3.0 or Redis never do.
func (m *Feeds) AllowLease() bool {
	return m.Arriving.Load() == 0 && !slices.ContainsFunc(m.all(), func(f *feed) bool { return !f.allowsLease.Load() })
}
