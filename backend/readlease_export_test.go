package backend

import "time"

// UsesData reports whether the request of a new client would recall a read lease. known is false if the
// data port has no such command.
func (n *Node) UsesData(line string) (uses, known bool) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	args := words(line)
	return usesData(&session{node: n}, args), n.commands.handlerOf(n.commands.resolve(args), args) != nil
}

// StretchReadLease keeps the node's read leases from running out during a test.
func (n *Node) StretchReadLease() { n.readLease.length.Store(int64(time.Hour)) }

// SkipLeaseQuiet has the effect of protocol.LeaseQuiet without a request.
func (n *Node) SkipLeaseQuiet() {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	clear(n.readLease.lastUse)
}

// ConsentsAfterQuiet reports whether a replica consents to the lease after protocol.LeaseQuiet without a request.
func (n *Node) ConsentsAfterQuiet() bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.leaseConsent.quietAt = 0
	n.leaseConsent.review()
	return n.leaseConsent.given
}
