// Package health observes a node without waiting for its engine lock, so that the node can report on itself
// while a command is stuck.
//
//   - Vitals tells the sentinels whether the node makes progress.
//   - ReadLimit ends reads that take too long.
//   - Watchdog reports and ends runaway scripts, and restarts a node that is stuck.
//   - RequestWatcher tells a proxy which of its requests has been executing for a long time.
//   - Readiness decides the answer at /readyz.
//
// The package never decides on a failover; the sentinels do.
package health
