// Package discovery tells the proxy which nodes serve its data. A Source takes the topology from the
// configuration or follows the sentinels, rejects components of other groups, and records which
// addresses are unreachable.
package discovery
