// Package scripts remembers the Lua scripts that clients have sent, so that the proxy can load them
// into a Redis server that lacks them. Redis sends scripts neither to replicas nor to other shards.
//
// The table is a bounded cache. A client that names a script which is not in it gets the server's own
// answer, which may be NOSCRIPT.
//
// The package also tells which scripts and functions may publish messages, and compares the function
// libraries of servers.
package scripts
