// Package floating is the proxy's side of the floating address.
//
// The Keeper sends a heartbeat to every sentinel (heartbeat.go), with whether its machine could take the address
// (checks.go) and serve clients (fitness.go), how the sentinels find its ports (outside.go), and the
// changes among the clients at the address (clients.go). From the replies,
// topology.Tenure decides whether this proxy holds the address, and the Keeper has the privileged Agent add, renew or
// remove it (keeper.go). The replies also list the clients of former holders, which the Agent wakes (waking.go)
// until their connections are gone (sleepers.go). Each client belongs to the grant under which it has connected
// (grants.go), by which the master fences a former holder.
//
// Not guaranteed: a client that connects to a frozen proxy, or in the last milliseconds of its machine, is on no list. If
// it then only waits, nothing but its own timeout or TCP keepalive wakes it.
package floating
