// Package latency records a node's timing statistics: slow commands (Log), latency spikes (Monitor) and
// call durations (Times). They back SLOWLOG, LATENCY and the percentiles in INFO.
//
// The package does not read the clock or decide what is slow: the caller measures, applies its
// thresholds and passes in what should be recorded. Memory is bounded: a Log by the length that the
// caller sets, a Monitor by a fixed number of samples per event, and Times by its histogram buckets.
//
// None of the types is safe for concurrent use.
package latency
