package restore

import (
	"context"
	"fmt"
	"math"
	"math/bits"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// memoryModel holds the bytes that a server needs beyond what MEMORY USAGE shows at a node.
type memoryModel struct {
	key, expiry        int64
	member, zsetMember int64 // for each element of a hash table, and of a skip list
	margin             int64 // in percent, since the size of a hash table varies by a factor of two
	sizeClasses        bool  // the allocator rounds strings up, as jemalloc does
	packsAll           bool  // small lists and sets of strings are listpacks
}

func modelOf(s *server) memoryModel {
	switch {
	case s.isHoldfast(): // RESTORE inserts the members of a sorted set in order, which leaves its tree half empty
		return memoryModel{key: 2, expiry: 4, zsetMember: 7, packsAll: true}
	case s.atLeast("valkey_version", 8, 1), s.atLeast("redis_version", 8, 2): // they embed the key in the value
		return memoryModel{key: 16, expiry: 12, member: 4, zsetMember: 20, margin: 10, sizeClasses: true, packsAll: true}
	}
	return memoryModel{key: 52, expiry: 56, member: 22, zsetMember: 42, margin: 10, sizeClasses: true, packsAll: s.atLeast("redis_version", 7, 2)}
}

// memory estimates the bytes that a key takes at the server.
func (m memoryModel) memory(k *check.Key) int64 {
	bytes := int64(k.Memory())
	if text, ok := k.Text(); !ok {
		bytes += m.elementOverhead(k)
	} else if m.sizeClasses {
		const header = 4
		bytes = 8 + sizeClass(len(k.Name)+header) + sizeClass(len(text)+header)
	}
	if k.Expires() {
		bytes += m.expiry
	}
	return (bytes + m.key) * (100 + m.margin) / 100
}

func (m memoryModel) elementOverhead(k *check.Key) int64 {
	switch encoding, n := k.Encoding(); {
	case encoding == "skiplist":
		return int64(n) * m.zsetMember
	case encoding == "hashtable":
		return int64(n) * m.member
	case encoding == "listpack" && !m.packsAll && k.Type() == "list":
		const quicklist = 80
		return quicklist
	case encoding == "listpack" && !m.packsAll && k.Type() == "set":
		const table, entry = 96, 44
		return table + int64(n)*entry
	}
	return 0
}

// sizeClass rounds a size up to one of four steps between two powers of two.
func sizeClass(size int) int64 {
	step := max(8, 1<<max(bits.Len(uint(size-1))-3, 0))
	return int64((size + step - 1) / step * step)
}

// budget is the memory that one limit leaves for the restored keys, before anything is deleted.
type budget struct {
	limit  string // for messages
	room   int64
	remedy string
}

// tightestBudget returns the limit that leaves the least room. maxMemory and evicts describe the settings that
// will be in force, and largest is the size of the largest request.
func tightestBudget(info resp.Info, maxMemory int64, evicts bool, largest int64) budget {
	b := budget{room: math.MaxInt64 / 2}
	uncounted := info.Int("mem_not_counted_for_evict")
	if maxMemory > 0 {
		b = budget{"maxmemory of " + Bytes(maxMemory), maxMemory - info.Int("used_memory") + uncounted, "Raise maxmemory"}
	}
	if limit := info.Int("holdfast_memory_limit"); limit > 0 && info["holdfast_memory_left"] != "" {
		reusable := max(info.Int("allocator_resident")-info.Int("allocator_allocated"), 0)
		room := info.Int("holdfast_memory_left") + reusable + uncounted
		room -= 2 * largest // a node copies a request to its replication stream and to its backlog
		if evicts {
			room -= min(limit/32, 128<<20) // a node evicts before it reaches its limit
		}
		if room < b.room {
			b = budget{"memory limit of " + Bytes(limit), room, "Give the nodes more memory"}
		}
	}
	return b
}

// buffers returns the memory that the server needs for the requests, and for the growth of its backlog.
func buffers(info resp.Info, wanted amount, largest int64) int64 {
	bytes := min(wanted.wire, 2*batchSize) + largest
	if info["holdfast_version"] == "" { // after a large argument, Redis allocates a buffer for another
		bytes += largest
	}
	if info["repl_backlog_active"] == "1" {
		bytes += min(wanted.wire, max(info.Int("repl_backlog_size")-info.Int("mem_replication_backlog"), 0))
	}
	return bytes
}

// dataMemory returns the memory of all keys of a server.
func dataMemory(info resp.Info) int64 {
	if info["holdfast_version"] != "" {
		return info.Int("used_memory_dataset")
	}
	bytes := info.Int("used_memory")
	for _, other := range []string{"used_memory_startup", "mem_total_replication_buffers", "mem_clients_normal", "mem_aof_buffer", "used_memory_scripts"} {
		bytes -= info.Int(other)
	}
	return max(bytes, 0)
}

// checkMemory returns an error if the server would have to refuse or evict keys.
func (j *job) checkMemory(ctx context.Context) error {
	info, err := j.link.info(ctx)
	if err != nil {
		return err
	}
	maxMemory, policy := j.setup.settings.memoryLimits(info, j.server.settings)
	if j.wanted.keys == 0 && maxMemory == info.Int("maxmemory") {
		return nil
	}
	largest := min(j.contents.largest.size, 2*j.wanted.memory) // the server may have that key already
	b := tightestBudget(info, maxMemory, policy != "noeviction", largest)
	need := j.wanted.memory + buffers(info, j.wanted, largest)
	if need > b.room && j.deletes() {
		freed, err := j.memoryOfScope(ctx, info)
		if b.room += freed; err != nil {
			return err
		}
	}
	if need <= b.room {
		return nil
	}
	return fmt.Errorf("%s does not fit: its %d keys%s need about %s and their requests %s, and the %s leaves %s at %s, so the server would %s. %s, or restore a part with --pattern or --db",
		j.source.name, j.wanted.keys, j.phrase(), Bytes(j.wanted.memory), Bytes(need-j.wanted.memory), b.limit, Bytes(max(b.room, 0)), j.Server.Addr, overflow(policy), b.remedy)
}

func overflow(policy string) string {
	if policy == "noeviction" {
		return "refuse writes"
	}
	return "evict keys (" + policy + ")"
}

// memoryOfScope returns the memory that deleting the scope frees.
func (j *job) memoryOfScope(ctx context.Context, info resp.Info) (bytes int64, err error) {
	all := dataMemory(info)
	if j.Whole() || j.existing.total() == info.KeyCount() {
		return all, nil
	}
	err = j.scan(ctx, "Measuring the keys to delete", func(b *batch, keys []string) {
		for _, key := range keys {
			b.add("MEMORY", "USAGE", key, "SAMPLES", "1000")
		}
	}, func(_ int, _ []string, replies []resp.Value) error {
		for _, v := range replies {
			bytes += v.Int
		}
		if err := firstError("MEMORY USAGE", replies); err != nil {
			return fmt.Errorf("%s fits only if the deletion frees enough memory, which cannot be measured: %w", j.source.name, err)
		}
		return nil
	})
	return min(bytes, all), err
}
