// Package up runs a whole group on this machine: nodes, sentinels and proxies as child
// processes of one supervisor, on consecutive ports of 127.0.0.1.
//
// Its journey: Parse reads the command line; Plan, a pure function, turns it into the
// command line of every part; Run checks that the ports are free, starts the parts, waits
// until every proxy serves a write and a read, writes DIR/up.json, and from then on
// starts parts again that die, until it is told to stop. If the supervisor dies, the
// kernel sends the components SIGTERM, and the next supervisor waits until they have exited.
//
// It is a way to try, to develop and to drill. All parts share one machine, so the group
// does not survive what a group on three machines survives.
package up
