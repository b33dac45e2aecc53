// Package aggregate merges statistics, such as the replies to INFO, SLOWLOG and LATENCY, so that clients
// see those of a single server. They come from a master and its replicas, or from the masters of a
// cluster. The package performs no I/O.
package aggregate
