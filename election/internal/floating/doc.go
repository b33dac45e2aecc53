// Package floating is the sentinel's side of the floating address. It is pure: time and reports come in, and commands
// and replies go out.
//
// Every sentinel hears every proxy that has the setting (machines.go), so a new leader knows at once for how long the
// holder has been silent. It judges where clients would be served (fitness.go). The leader chooses the holder
// (choose.go), and tells operators what is in the way (conditions.go).
// Every sentinel also keeps the holder's clients in memory, and gives them to the next holder, which
// wakes them (clients.go).
//
// Not guaranteed: during a partition both sides may hold the address. The master then serves only the later holder's
// clients (protocol.Fence).
package floating
