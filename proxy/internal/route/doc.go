// Package route decides where the proxy sends a request: to the master, a replica, a dedicated
// connection, or the proxy itself. It performs no I/O. The caller chooses the shard and the replica.
package route
