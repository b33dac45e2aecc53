// Package supervise runs components as child processes, for `holdfast up` and `holdfast serve`.
//
// A Service starts its process, starts it again when it exits, and stops it. If the supervisor dies, the
// kernel sends each process SIGTERM. Two lock files make the next supervisor in the same directory wait
// until those processes have exited.
//
// The package does not check whether a running process works. The sentinels do that.
package supervise
