// Package consensus maintains the sentinels' replicated log. It is the only package that imports the raft
// library.
//
// A Node is one member. Propose appends an entry, waits until a majority has it on disk and this member has
// applied it, and returns the result.
//
// A cluster begins with one list of members, because different lists would create separate clusters. Either
// all members are configured with the same list, or they start without one, and package discovery chooses
// the list and the member that calls Bootstrap (discovery.go). A later member waits for the leader to add it.
//
// The raft library's writes return before they are on disk. Instead, the transport delays each message
// until the writes that it depends on are durable (durable.go). Members therefore write in parallel,
// and slow disks do not delay heartbeats and elections.
//
// A leader with a stalled disk would keep sending heartbeats while nothing commits. A watchdog suppresses
// its heartbeats until the disk recovers (gate.go), so that the others elect a new leader.
// A leader that commits nothing for another reason (progress.go) can appoint a successor (transfer.go).
//
// Heartbeats do not wait for their replies (heartbeats.go), and the election timeout follows the round trip
// (timeouts.go), so slow links cause no election. IsLeader is therefore only a belief; Verify asks a majority.
//
// Passwords (password.go) and TLS (tls.go) protect the raft port. Where they follow from the client port's, members can
// change them one at a time (transition.go).
//
// The package keeps known faults of the library away: it uses neither the library's handler of heartbeats nor its
// leadership transfer, and it joins the log to an installed snapshot itself (logbase.go). See
// docs/internals/dependencies.md.
//
// The package knows nothing about groups and nodes. It guarantees that entries are applied in the same
// order everywhere, but not that a member is still the leader when it calls Propose.
package consensus
