// Package datafiles decides whether a node with appendonly loads its append-only files or its snapshot.
//
// Redis always loads the append-only files. They are stale if the node has since run without
// appendonly, as after a downgrade, and loading them would silently undo every write from that period.
// Choose therefore compares the replication positions of the snapshot and the append-only files, and
// prefers the snapshot if it is provably newer. The node soon overwrites the files that it did not
// load, so Choose preserves them in another directory if they may hold writes that the loaded data
// lacks.
//
// Within a sentinel group, or under one replication ID, replication positions prove which file is
// newer. A master without a group takes a new ID at each start, so its files are compared by their
// timestamps as well.
package datafiles
