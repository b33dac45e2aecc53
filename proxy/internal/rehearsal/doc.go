// Package rehearsal finds the requests that work with one master and would fail in a cluster, so that
// applications can be corrected before their data moves.
//
// It judges a request by its arguments. It cannot see the keys that a script uses without declaring them.
package rehearsal
