// Package accesslog tells all nodes of a group which keys were read on any of them, so that LRU and LFU eviction
// see every read, whichever node is the master.
//
// A Recorder collects the accesses that change a key's LRU time or LFU counter, and adds them to the node's Log as a
// Report. Each replication connection is a Peer of the Log, and passes on the reports that the other end lacks. So a
// report reaches every node, and counts there once. Reports are no part of the replication stream: they have no offset,
// and never reach a file or a backup.
//
// No read waits for its report. A node that crashes loses the accesses that it has not sent, and a node that lags or is
// absent for longer than the Log reaches back misses the oldest reports.
package accesslog
