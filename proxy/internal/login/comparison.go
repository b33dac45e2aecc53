package login

// Comparison tells whether a replica gives a user the permissions that the master does.
//
// Redis does not replicate users: ACL SETUSER on the master changes nothing on its replicas. So a
// replica serves a user's reads only while it gives that user the same permissions as the master. The
// proxy compares the permissions every second while it has reads for the replica, and immediately
// after an ACL change through this proxy. If no user may run ACL GETUSER, the operator has to keep the
// nodes' users identical.
type Comparison struct {
	result   result
	changes  uint64 // the count of ACL changes for which result holds
	wantedAt uint64 // when a result for that count was first needed; 0 if never
	askedAt  uint64 // when the nodes were last asked; 0 if not since wantedAt
}

type result uint8

const (
	unknown result = iota
	same
	different
)

const (
	compareEvery   = 1000 // ms between comparisons
	compareRetry   = 100  // ms until an unanswered comparison is repeated
	compareTimeout = 500  // ms for which reads avoid a replica without a result; a hung master must not keep replicas from serving
)

// Due reports whether the nodes have to be asked. changes counts the ACL changes that have passed through this proxy.
func (c *Comparison) Due(changes uint64, now uint64) bool {
	if c.changes != changes || c.wantedAt == 0 {
		*c = Comparison{changes: changes, wantedAt: now}
	}
	age := now - c.askedAt
	return c.askedAt == 0 || age >= compareEvery || age >= compareRetry && c.result == unknown
}

// Ask records that the nodes are being asked. The result takes their answer, and ignores it if it is outdated.
func (c *Comparison) Ask(now uint64) (answer func(equal bool)) {
	c.askedAt = now
	return func(equal bool) {
		if c.askedAt == now && equal {
			c.result = same
		} else if c.askedAt == now {
			c.result = different
		}
	}
}

// Allows reports whether the replica may serve the user's reads.
func (c *Comparison) Allows(now uint64) bool {
	return c.result == same || c.result == unknown && now-c.wantedAt >= compareTimeout
}

// Differs reports whether the permissions are known to differ.
func (c *Comparison) Differs() bool { return c.result == different }
