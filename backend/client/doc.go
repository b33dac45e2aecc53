// Package client is a small RESP client for the components that send occasional requests: probes, sentinels,
// the command line, drills.
//
// A Conn is a single connection, used by one goroutine at a time. Do sends a request and waits for its
// reply; Send, Flush and Receive are for pipelining. Every wait has a deadline. Push messages go to a
// callback or are dropped, and are never mistaken for a reply.
//
// After any failure other than an error reply the connection is closed and every later call fails: a late
// reply would otherwise be mistaken for the reply to the next request. The package never reconnects and never
// sends a request twice; its callers know what may be repeated.
//
// The package has no connection pool and no request routing. It allocates for every reply, so it is
// not meant for hot paths.
package client
