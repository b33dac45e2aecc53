// Package failover decides what the leading sentinel does next.
//
// Step takes a group's committed state, the nodes' replies and the time, and returns commands to propose
// and requests to send. It is pure: it uses no I/O, goroutines, clock or randomness. The caller executes
// the actions and records their results in Answers.
//
// The nodes' replies (the type Answers) are kept only in memory. A new leader starts without any,
// queries the nodes again and reaches the same decisions. This is safe for two reasons. Every request
// is either idempotent or rejected by the nodes once it is outdated. And every decision that must not
// be repeated is committed to the raft log.
//
// Step also maintains the set of replicas that must acknowledge writes (holders.go), and the lease that a master needs
// while no acknowledgement is required (lease.go). Package health decides whether a node is down, and package group
// validates log entries.
//
// # Terms
//
// An epoch is the term of one master. A node seals an epoch by promising to reject all earlier ones. The holders (H, N)
// are the replicas H, of which N must acknowledge each write. An incarnation identifies one node's copy of the data.
// The barrier is a new master's first record, which its holders must acknowledge before it serves.
// docs/internals/safety.md explains the protocol.
package failover
