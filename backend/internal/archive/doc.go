// Package archive defines the objects of a backup, and finds those that restore a given moment.
//
// A backup has no index. Load lists a group's objects (names.go) and reads one segment header of each
// master's term (segment.go, inventory.go). Every decision after that is a function of these:
//
//  1. The replication ids in the headers say up to which offset two terms share their stream (lineage.go).
//     Epochs do not prove that, because a clone of a group counts the same epochs.
//  2. A branch is one such stream, with every object that holds a part of it. The newest term's branch is
//     the surviving history. Writes beyond a fork form an undone branch (order.go, branch.go).
//  3. A chain is a part of a branch without a hole. It can be restored from its first snapshot on (chain.go).
//  4. The times in the names divide a chain into ranges. Times never decide an order (clock.go).
//  5. Branches that grew side by side have different writers, and each is a Timeline (writers.go, marker.go).
//
// Resolve reads the few segments that it needs to turn a target into a position (resolve.go, moment.go,
// flush.go), and Read returns the newest snapshot before that position and the stream after it (read.go).
// An object that proves damaged is left out of all later plans. expire.go decides what a master deletes.
// A node's files are the other source (node.go). history.go and search.go serve both.
//
// The package does not notice that the newest objects are missing, and cannot tell the true time of a write
// whose master had a wrong clock. A wrong clock that began and ended within one segment does not show in Ranges.
package archive
