// Package health decides whether one sentinel considers a node down.
//
// The package does no I/O and reads no clock: the caller supplies observations and times. The rules
// are Redis Sentinel's (sentinel.c, sentinelCheckSubjectivelyDown and sentinelCheckTiltCondition). A
// node is subjectively down (SDOWN) after down-after-milliseconds without a valid reply: PONG, LOADING
// or MASTERDOWN. A master that reports the replica role for too long is also down.
//
// Time in which this process did not run does not count against a node, because its replies may be waiting
// in the local socket buffers. See Clock.
//
// Wrongly considering a master down causes an unnecessary failover, but does not endanger the data.
package health
