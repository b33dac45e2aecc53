// Package consensus keeps the sentinels' log: it is the only package that knows the raft
// library.
//
// A Node is one member. Members are listed by configuration, identically on every member.
// They do not discover each other, because two lists that differ at the first start are
// two groups. Propose appends an entry, waits until a majority has it on disk and this
// member has applied it, and returns the result of applying it.
//
// Raft never waits for the disk; its messages do (durable.go). So the members write at the
// same time, and heartbeats and elections keep their pace on slow disks.
//
// A member whose disk stalls while it leads would keep the others waiting: its heartbeats
// go on though nothing commits. A watchdog therefore silences it until the
// disk answers again (gate.go), and the others elect.
//
// The package knows nothing of groups and nodes. It does not promise that a leader is
// still the leader when Propose is called, only that an entry is applied in the same
// order everywhere.
package consensus
