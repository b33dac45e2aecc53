// Package load generates load on any RESP server and reports the outcome of every request. Holdfast's
// failure drills and benchmark tools use it.
//
// There are two kinds of load. Run measures throughput with predefined commands on N connections, in a
// closed loop (send, wait, send) or an open loop (a fixed rate). An open loop measures latency from
// the time at which a request was due, so a stall shows in every request that it delays (no
// coordinated omission). Verified checks correctness: every write carries a unique value, and each
// client records whether its writes were acknowledged, refused or left with an unknown outcome. Audit
// then reads the data back and counts lost, duplicated and reordered writes.
//
// Requests are encoded once and replies are not decoded beyond their first byte, so the generator costs
// little compared with the servers that it measures. On a machine that also runs the servers, its CPU time is
// still taken from theirs.
//
// The load never retries a write, whatever the reply. It records only the writes of its own
// connections, so other clients must not modify its keys.
package load
