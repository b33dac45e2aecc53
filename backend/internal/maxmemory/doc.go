// Package maxmemory keeps a node's memory within two limits: maxmemory, and what the machine leaves to the process.
//
//   - evict.go enforces maxmemory before a command, as Redis does (BeforeCommand, MakeRoom).
//   - headroom.go measures the machine's free memory, and reserves it for large requests (Remeasure, Grant).
//   - pressure.go evicts and compacts when the machine's memory runs low (Force, Retry).
//   - Compactor returns the memory of deleted data to the system.
//
// The store's arena counts every byte of the data, and the clients' memory is counted as it changes. The rest
// (code, tables, caches of Go's heap) is measured once, at the start. So Used changes only when something was
// added or freed, and not with the garbage collector.
//
// Small allocations are not checked one by one, so the kernel can still kill the process.
package maxmemory
