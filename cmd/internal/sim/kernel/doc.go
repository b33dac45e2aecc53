// Package kernel simulates Linux machines and their network inside one synctest bubble.
//
// Package overlay makes the standard library send the system calls of a simulated process to SystemCall, and its waits
// for descriptors to Poller. Everything above them is real: package net, gnet and the whole product. A process is a
// goroutine with its descendants and their timers. Sockets, TCP and epoll exist only here, so no packet reaches a real
// network. Files are real, in a directory for each machine. The kernel also records which bytes and names have been
// synced, and rebuilds the directory from that record after a power cut.
//
// One goroutine runs at a time, until it waits or makes a system call, so the kernel has no locks. Computing takes no
// time. Processes share Go's heap and all global variables.
//
// There are no signals, child processes, Unix sockets, names or IPv6. All clocks agree. Nothing becomes durable merely
// because time passes.
package kernel
