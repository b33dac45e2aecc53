// Package drill injects faults into a running group under load and reports what the clients observed.
//
// One run waits until the group is healthy, starts a verified load through the proxies, injects the fault,
// waits for service and then for full recovery, stops the load, and reads all data back. Every wait is for a
// condition that the components report, and has a deadline.
//
// The reported pause is the longest time in which no writer got a successful reply. Replicas continue to
// serve reads, which are counted separately.
package drill
