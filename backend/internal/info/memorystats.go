package info

import (
	"fmt"

	"holdfast/backend/internal/commands"
)

// ReplyStats answers MEMORY STATS with Redis's fields in Redis's order. It adds none of our own,
// because clients know the number of fields. overhead returns the sizes in bytes of the two hash
// tables of a database.
func (m *Memory) ReplyStats(x *commands.Ctx, databases []Database, overhead func(db int) (keys, expires int)) {
	integer := func(name string, v int64) { x.BulkString(name); x.Int(v) }
	double := func(name string, v float64) { x.BulkString(name); x.Double(v) }
	pair := func(name string, size, of int64) {
		double(name+".ratio", Ratio(size, of))
		integer(name+".bytes", size-of)
	}
	const fields = 31
	x.Map(fields + len(databases))
	integer("peak.allocated", m.Peak)
	integer("total.allocated", m.Used)
	integer("startup.allocated", m.Startup)
	integer("replication.backlog", m.Backlog)
	integer("clients.slaves", m.Replicas)
	integer("clients.normal", m.Clients)
	integer("cluster.links", 0)
	integer("aof.buffer", 0)
	integer("lua.caches", int64(m.Scripts.Bytes))
	integer("functions.caches", int64(m.Scripts.FunctionBytes))
	for _, db := range databases {
		keys, expires := overhead(db.Index)
		x.BulkString(fmt.Sprintf("db.%d", db.Index))
		x.Map(2)
		integer("overhead.hashtable.main", int64(keys))
		integer("overhead.hashtable.expires", int64(expires))
	}
	integer("overhead.db.hashtable.lut", int64(m.Tables.Bytes))
	integer("overhead.db.hashtable.rehashing", int64(m.Tables.RehashBytes))
	integer("overhead.total", m.Overhead)
	integer("db.dict.rehashing.count", int64(m.Tables.Rehashing))
	integer("keys.count", int64(m.Keys))
	integer("keys.bytes-per-key", m.Dataset/int64(max(m.Keys, 1)))
	integer("dataset.bytes", m.Dataset)
	double("dataset.percentage", 100*float64(m.Dataset)/float64(max(m.Used-m.Startup, 1)))
	double("peak.percentage", 100*Ratio(m.Used, m.Peak))
	integer("allocator.allocated", m.Dataset)
	integer("allocator.active", m.Active)
	integer("allocator.resident", m.Resident)
	integer("allocator.muzzy", 0)
	pair("allocator-fragmentation", m.Active, m.Dataset)
	pair("allocator-rss", m.Resident, m.Active)
	pair("rss-overhead", m.RSS, m.Resident)
	double("fragmentation", Ratio(m.RSS, m.Used))
	integer("fragmentation.bytes", m.RSS-m.Used)
}
