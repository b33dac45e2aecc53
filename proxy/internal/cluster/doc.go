// Package cluster holds the decisions that the proxy makes in front of a Redis or Valkey Cluster: which
// slot a key belongs to, which shard owns a slot, and how requests are split and replies are merged.
// It does no I/O and reads no clock.
package cluster
