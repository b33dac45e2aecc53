// Package serve runs one machine of a group: a node, a sentinel and a proxy, as children of one
// supervisor. Every machine can have the same command line.
//
// Run takes these steps:
//
//  1. It reads the options (options.go) and finds this machine among the peers (address.go).
//  2. At the first start it asks the other machines whether to bootstrap a group or to join one
//     (admission.go). Later starts skip this step, because the raft log has the members. A member that has
//     lost its log asks the machines that its other files name (memory.go).
//  3. It writes a configuration file for each component (plan.go, files.go). The components keep the
//     addresses in those files up to date, as they do without a supervisor.
//  4. It starts the components, restarts those that exit, and passes reloads on to them (lifetime.go,
//     reload.go). With tls-group-ca it also decides whether they take plain connections (tlsmode.go).
//     With floating-address it runs a fourth child, the address agent (floating.go).
//     A single member's copied directory first waits for a confirmation (origin.go, confirm.go).
//  5. It stops when its sentinel learns of its removal (departure.go). If a group that it does not know lists
//     it, it returns to that group, stops, or carries on (claim.go, rejoin.go).
//
// The supervisor takes no part in failovers and is not in the path of any request. Remove takes a
// machine out of its group, using only the sentinels' ordinary commands.
package serve
