// Package freshness decides whether a replica is recent enough to serve a read.
//
// Table records, for each key, the replication position that a replica must have reached to serve a
// read of the key. Progress records the position that a replica has reached. Event loops share both
// types without locks. LagTracker and Slowness derive a replica's Health from periodic polls. The
// package performs no I/O and reads no clock.
package freshness
