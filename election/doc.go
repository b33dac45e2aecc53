// Package election implements the sentinel. Sentinels monitor the nodes, agree through raft on the master
// of each group, and perform failovers.
//
// # How a failover proceeds
//
// A probe (internal/probe) stops getting replies from the master. In each iteration of the loop (loop.go),
// called a turn, internal/health decides whether the master is down. Each sentinel reports this verdict to
// the raft leader, which commits it. Once a quorum agrees, internal/failover derives the next step from the
// committed state (internal/group) and the nodes' replies. The loop executes the step: a commit, a request
// to a node, or a query to the other sentinels. Every sentinel applies each commit (internal/fsm),
// publishes its events (internal/events), notifies the proxies and wakes its own loop.
//
// If the leader fails, its successor resumes from the committed state and the nodes' replies. A leader
// transfers leadership to a sentinel that is better connected to the nodes, the proxies or the other sentinels.
//
// docs/internals/safety.md explains the failover rules. docs/internals/protocol.md describes the commands between sentinels,
// nodes and proxies.
//
// # Membership
//
// The raft log lists the sentinels. The first list comes from their configuration or, without one, from
// the sentinels that find each other through the nodes (internal/discovery). Package internal/membership
// adds and removes sentinels afterwards.
//
// # Concurrency
//
// Only the loop's goroutine accesses the loop's state; other goroutines send it functions to run. The
// committed state is immutable, so any goroutine may read it.
//
// # Client API
//
// Package internal/api serves the Redis Sentinel commands and events. It accesses the main loop only
// through two types, `local` (local.go) and `leader` (leader.go). docs/compatibility.md lists the
// differences from Redis.
//
// # Limitations
//
// Redis Sentinel clients learn of a new master only when they ask or receive an event, so they may
// still write to the old one. The protocol between sentinels and Holdfast nodes keeps that replaced
// master from acknowledging the writes. Plain Redis nodes are monitored and listed, but not failed
// over.
package election
