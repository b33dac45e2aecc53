// Package supervise plans a group and runs its components as child processes, for `holdfast up` and
// `holdfast serve`.
//
// Route finds the components that a directive of the user applies to, Group derives the directives that join
// the components into a group, and Listeners checks their ports. `holdfast up` passes the resulting Settings
// as flags, and `holdfast serve` writes them to files.
//
// A Service starts its process, starts it again when it exits, and stops it. If the supervisor dies, the
// kernel sends each process SIGTERM. Two lock files make the next supervisor in the same directory wait
// until those processes have exited.
//
// The package does not check whether a running process works. The sentinels do that.
package supervise
