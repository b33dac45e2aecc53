// Package restore loads a snapshot into a running server: an endpoint, a node, or Redis.
//
// A restore has two halves. The first changes nothing: it copies the input (input.go), reads all of it
// (contents.go), and asks the server whether it is writable and can take the values (server.go), what the
// scope holds (scope.go), what the user may do (access.go) and how much memory is left (memory.go). It ends
// with the plan (plan.go). The second half deletes the scope (delete.go), loads the keys (load.go), restores
// functions, users and settings (setup.go), and counts what is there (presence.go).
//
// Every request that changes something may be repeated, so the link to the server (link.go) sends a batch
// again after a failover or a lost connection.
//
// A restore is not atomic: clients see the keys disappear and return. The memory that the keys need is an
// estimate, and only that of the master, or the sum of a cluster's masters, is checked.
package restore
