// Package datafiles decides whether a node with appendonly loads its append-only files or its snapshot.
//
// Redis always loads the append-only files. They are stale if the node has run without appendonly
// since, as after a downgrade, and loading them would silently undo every write of that time. So
// Choose reads where in the replication history each of the two ends, and prefers a snapshot that is
// provably later. The node soon overwrites what it did not load, so Choose preserves that under another
// name if it may hold writes that the rest lacks.
//
// Within a group, and within one replication ID, positions prove the order. A master without a group
// takes a new ID at each start, and there the comparison relies on the machine's clock as well.
package datafiles
