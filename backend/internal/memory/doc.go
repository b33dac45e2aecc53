// Package memory determines how much memory the process may use and keeps it within that limit.
//
// The kernel kills a process that exceeds the memory of its control group or machine. Its data is lost,
// and the offending request would kill the next process too. Code that is about to allocate a large
// amount therefore asks a Guard first. The Guard measures the process's memory, inside and outside Go's
// heap, and compares it with what the limits and other processes leave available.
//
// The Guard also keeps Go's collector within the limit, and gives back the memory that
// large replies and values have left unused. The runtime by itself takes minutes for
// that.
//
// This is not a guarantee: small allocations are not checked, and kernel memory charged to the process
// is known only afterwards. The Guard keeps a reserve for both.
package memory
