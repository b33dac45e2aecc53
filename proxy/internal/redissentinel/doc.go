// Package redissentinel derives a topology from what redis-sentinel or valkey-sentinel processes report.
//
// These sentinels share no log, so each has its own view, which is a Report. A Follower merges the
// reports with what the proxy's connections learn from the master. The package does no network I/O.
//
// The topologies have epoch 0, like that of a fixed master. Redis Sentinel's config epoch never leaves
// this package, so it cannot be compared with the epoch of a Holdfast group.
//
// Redis replicates asynchronously and does not fence a replaced master. Acknowledged writes can
// therefore be lost in a failover, whichever master the proxy chooses.
package redissentinel
