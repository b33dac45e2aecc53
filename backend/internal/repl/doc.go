// Package repl implements replication: the stream of changes, the tracking of acknowledgements, and the
// replica's link to its master. It speaks Redis's own wire protocol (PSYNC2, diskless full resync,
// REPLCONF), so either end may be a plain Redis.
//
// # Write path
//
// The dispatcher appends the change made by a command to the Stream as one unit, under the engine lock. The bytes go
// into the Backlog, a list of chunks that holds the recent stream, from which a reconnecting replica may resume.
// Publish makes whole units visible to readers. At the end of its iteration the event loop calls Feeds.Flush, which
// writes them to the replicas that are caught up. Large amounts, slow replicas and TLS are left to one goroutine per
// replica; code outside the loop wakes these goroutines with Wake.
//
// On a replica, Link is the connection to the master. It splits its input into batches of whole
// commands and transactions. The Follower applies each batch to the data and copies the same bytes
// into the replica's own Stream. Then the Link acknowledges the batch. The master passes the
// acknowledgement to Confirm, which determines which client replies may be sent.
//
// # Large values
//
// A master copies a large argument once, from the request into the Backlog; a transaction or
// a script needs a second copy. Replicas and the append-only file are written from the
// Backlog's chunks. A Link reads a large unit into one pooled buffer, from which it is copied
// into the data and into the Backlog. Trimmed chunks are reused, so a steady stream takes no
// new memory.
//
// # Positions
//
// A position is the number of stream bytes before a point: Redis's master_repl_offset. Redis's PSYNC
// asks for the first byte it wants, which is the position plus one; the code converts where it reads
// and writes that command, and nowhere else. Every position that this package publishes, confirms or
// continues from is the end of a unit: one command or MULTI…EXEC, together with any preceding records
// that tie it to a proxy's request.
//
// # Interface to the node
//
// This package does not depend on data types, commands or the store. The node provides a Source (a
// snapshot of its data for full resyncs) and a Follower (the data set that a Link keeps equal to its
// master's), and it owns the lock under which the Stream is changed.
//
// # Limitations
//
// The node, not this package, decides whether it may serve and when its role may change. This package guarantees only
// that after Link.Stop has returned nil, the replica applies and acknowledges nothing more. Confirm counts
// acknowledgements and uses no clock: if no acknowledgements are required, the master must hold a lease from the
// sentinels instead. docs/internals/safety.md describes the protocol that relies on this.
package repl
