package info

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/script"
	"holdfast/backend/internal/store"
)

// Memory holds the values of the INFO section Memory, and those of MEMORY STATS and MEMORY DOCTOR. All
// sizes are in bytes.
type Memory struct {
	Used      int64 // total allocated
	Peak      int64 // highest Used so far
	Dataset   int64 // part of Used: keys and values
	Overhead  int64 // part of Used that is not keys and values
	Startup   int64 // part of Overhead: allocated before there was any data
	Uncounted int64 // part of Used that maxmemory does not count

	Clients      int64 // part of Overhead: memory of client connections, and of the tables that they share
	ClientTables int64 // part of Clients: those tables
	ReplBuffers  int64 // part of Overhead: buffers that hold the replication stream
	Backlog      int64 // part of ReplBuffers within repl-backlog-size
	Replicas     int64 // part of ReplBuffers that is kept only for slow replicas

	Active, Resident int64 // memory of the store's allocator: pages in use, and all pages that it holds
	RSS              int64 // resident set of the process
	Left             int64 // the most memory, in bytes, that one request may allocate now
	Pending          int   // deleted values that are not freed yet
	Keys             int
	DefragShare      int // percentage of the node's time that active defragmentation may use now

	LazyFreed int64
	AOFBuffer int64 // bytes that the append-only file has yet to write
	Scripts   script.Stats
	Tables    store.TableStats
	Limits    memory.Limits
	MaxMemory int64
	Policy    string // maxmemory-policy
}

func (m *Memory) print(b *text) {
	b.field("used_memory", m.Used)
	b.field("used_memory_human", Human(m.Used))
	b.field("used_memory_rss", m.RSS)
	b.field("used_memory_rss_human", Human(m.RSS))
	b.field("used_memory_peak", m.Peak)
	b.field("used_memory_peak_human", Human(m.Peak))
	b.field("used_memory_peak_perc", percent(m.Used, m.Peak))
	b.field("used_memory_overhead", m.Overhead)
	b.field("used_memory_startup", m.Startup)
	b.field("used_memory_dataset", m.Dataset)
	b.field("used_memory_dataset_perc", percent(m.Dataset, m.Used-m.Startup))
	b.field("allocator_allocated", m.Dataset)
	b.field("allocator_active", m.Active)
	b.field("allocator_resident", m.Resident)
	b.zeros("allocator_muzzy")
	total := systemMemory()
	b.field("total_system_memory", total)
	b.field("total_system_memory_human", Human(total))
	m.printScripts(b)
	b.field("maxmemory", m.MaxMemory)
	b.field("maxmemory_human", Human(m.MaxMemory))
	b.field("maxmemory_policy", m.Policy)
	b.ratio("allocator_frag", m.Active, m.Dataset)
	b.ratio("allocator_rss", m.Resident, m.Active)
	b.ratio("rss_overhead", m.RSS, m.Resident)
	b.ratio("mem_fragmentation", m.RSS, m.Used)
	b.field("mem_not_counted_for_evict", m.Uncounted)
	b.field("mem_replication_backlog", m.Backlog)
	b.field("mem_total_replication_buffers", m.ReplBuffers)
	b.field("mem_clients_slaves", m.Replicas)
	b.field("mem_clients_normal", m.Clients)
	b.zeros("mem_cluster_links")
	b.field("mem_aof_buffer", m.AOFBuffer)
	b.field("mem_allocator", "holdfast-arena")
	b.field("mem_overhead_db_hashtable_rehashing", m.Tables.RehashBytes)
	b.field("active_defrag_running", m.DefragShare)
	b.field("lazyfree_pending_objects", m.Pending)
	b.field("lazyfreed_objects", m.LazyFreed)
	b.field("holdfast_memory_client_tables", m.ClientTables)
	b.field("holdfast_memory_limit", m.Limits.Most)
	b.field("holdfast_memory_limit_human", Human(m.Limits.Most))
	b.field("holdfast_memory_limit_file", m.Limits.Source)
	b.field("holdfast_memory_left", m.Left)
	b.field("holdfast_memory_left_human", Human(m.Left))
}

// printScripts prints the fields of scripts and functions.
func (m *Memory) printScripts(b *text) {
	s := &m.Scripts
	b.zeros("used_memory_lua", "used_memory_vm_eval")
	b.field("used_memory_lua_human", Human(0))
	b.field("used_memory_scripts_eval", s.Bytes)
	b.field("number_of_cached_scripts", s.Scripts)
	b.field("number_of_functions", s.Functions)
	b.field("number_of_libraries", s.Libraries)
	b.zeros("used_memory_vm_functions", "used_memory_vm_total")
	b.field("used_memory_vm_total_human", Human(0))
	b.field("used_memory_functions", s.FunctionBytes)
	code := s.Bytes + s.FunctionBytes
	b.field("used_memory_scripts", code)
	b.field("used_memory_scripts_human", Human(int64(code)))
}

// Ratio returns a/b, or 1 if b is not positive.
func Ratio(a, b int64) float64 {
	if b <= 0 {
		return 1
	}
	return float64(a) / float64(b)
}

// ratio prints two INFO fields that compare two sizes: their quotient as <name>_ratio, and their
// difference as <name>_bytes.
func (b *text) ratio(name string, size, of int64) {
	b.field(name+"_ratio", fmt.Sprintf("%.2f", Ratio(size, of)))
	b.field(name+"_bytes", size-of)
}

func percent(part, whole int64) string {
	return fmt.Sprintf("%.2f%%", 100*float64(part)/float64(max(whole, 1)))
}

// Diagnose returns the reply to MEMORY DOCTOR (object.c, getMemoryDoctorReport, has the
// thresholds).
func (m *Memory) Diagnose(clients int) string {
	const little, much = 5 << 20, 10 << 20
	if m.Used-m.Startup < little {
		return "There is too little data (below 5 MiB) for a memory diagnosis.\n"
	}
	var found []string
	note := func(holds bool, text string) {
		if holds {
			found = append(found, text)
		}
	}
	note(Ratio(m.Peak, m.Used) > 1.5, "The peak was more than 1.5 times the current usage. Free pages are returned to the system gradually; MEMORY PURGE returns them immediately.")
	note(Ratio(m.Active, m.Dataset) > 1.1 && m.Active-m.Dataset > much,
		"More than 10% of the data's pages is lost to fragmentation, because keys of many sizes were deleted. activedefrag compacts them in the background; MEMORY PURGE starts a compaction now.")
	note(Ratio(m.Resident, m.Active) > 1.1 && m.Resident-m.Active > much, "More than a tenth of the data's memory is free and kept for new keys; MEMORY PURGE returns it.")
	note(Ratio(m.RSS, m.Resident) > 1.1 && m.RSS-m.Resident > much, "The process uses a lot of memory besides the data: check the clients (CLIENT LIST: tot-mem) and the scripts.")
	note(m.Replicas > much, "Replicas are far behind, so the node has to retain more of the replication stream.")
	note(m.ClientTables > much && m.ClientTables > m.Used/10,
		"More than a tenth of the memory holds the names of tracked keys, channels and the like: see tracking_total_keys in INFO stats, and lower tracking-table-max-keys if it is large.")
	note((m.Clients-m.ClientTables)/int64(max(clients, 1)) > 200<<10, "Clients take more than 200 KiB each on average: CLIENT LIST shows which of them do not read their replies.")
	if len(found) == 0 {
		return "Nothing about the memory of this node needs attention.\n"
	}
	return "- " + strings.Join(found, "\n- ") + "\n"
}

// systemMemory returns the machine's memory, or 0 if it is not known.
func systemMemory() int64 {
	var s unix.Sysinfo_t
	if unix.Sysinfo(&s) != nil {
		return 0
	}
	return int64(s.Totalram) * int64(s.Unit)
}
