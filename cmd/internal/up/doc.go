// Package up runs a complete group on this machine: nodes, sentinels and proxies as children of one
// supervisor, on consecutive ports of 127.0.0.1.
//
// Parse reads the command line. Plan, a pure function, derives each component's command line. Run checks that
// the ports are free, starts the components, waits until every proxy serves a write and a read, writes
// DIR/up.json, and then restarts components that exit until it is stopped. If the supervisor dies, the kernel
// sends the components SIGTERM, and the next supervisor waits for them to exit.
//
// The package is meant for evaluation, development and drills. All components share one machine, so the group
// does not survive a machine failure.
package up
