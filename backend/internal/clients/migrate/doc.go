// Package migrate sends requests to another server for MIGRATE and caches the connections.
//
// Targets.Send pipelines a Batch and returns an Answer that lists the requests that the server
// acknowledged. The caller may delete only those keys. The server may have executed a request without
// acknowledging it. A batch is resent only if a cached connection turns out to be closed before any
// reply arrives, so requests must be safe to repeat.
//
// The package does not interpret the requests. The batch's timeout applies to each step separately:
// connecting, writing, and reading each reply.
package migrate
