// Package features keeps data that earlier releases do not know, hash fields with a time to live, away
// from nodes of those releases. Such a node would skip the commands and still acknowledge them.
//
//  1. The master of a group stores the first such field only after the sentinels have committed the
//     feature level. A master without sentinels stores it only while no older replica is connected.
//  2. While the level is committed or a node has such fields, from whatever source, the node serves no
//     older replica. This rule alone protects acknowledged writes, so a node need not store the level, and
//     a late message from a deposed sentinel does no harm.
//
// A function library whose top-level code uses the global "server" counts like such a field. Rule 2
// also holds for the higher levels, which only the sentinels raise.
//
// Redis and Valkey replicas are always served: they never become the master of a group, and Redis does
// not report its version.
package features
