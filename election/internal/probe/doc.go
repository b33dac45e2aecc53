// Package probe monitors one node over the network and sends requests to it.
//
// A Probe has one connection. For a Holdfast node it uses the control port, which
// responds even during a script or a full resync, and contacts the data port only to discover it. For plain
// Redis it uses the data port. Each connection, reply and disconnection is passed to the owner as a Report;
// the owner decides whether the node is down.
//
// Followers send PING, and the leader sends PROBE instead. Requests do not wait for earlier replies, and each
// has a deadline. After a failure the Probe reconnects, so replies cannot be mismatched. It never retries a
// request.
package probe
