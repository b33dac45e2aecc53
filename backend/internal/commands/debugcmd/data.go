// Package debugcmd implements the DEBUG subcommands that need only the store. They inspect encodings,
// create keys for tests, and return values of every RESP type.
package debugcmd

import (
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

const (
	errNoKey  = "ERR no such key"
	errNotInt = "ERR value is not an integer or out of range"
)

// Digest replies with a digest of all data.
func Digest(x *commands.Ctx) {
	sum := x.Store.DigestUntil(x.Interrupted)
	x.Simple(hex.EncodeToString(sum[:]))
}

// DigestValue replies with digests of the values of keys.
func DigestValue(x *commands.Ctx) {
	x.Array(len(x.Args) - 2)
	for _, key := range x.Args[2:] {
		if x.Interrupted() {
			return
		}
		sum := x.DB.DigestOf(key, x.Interrupted)
		x.Simple(hex.EncodeToString(sum[:]))
	}
}

// Object implements DEBUG OBJECT. The address in the reply is the number of the memory block that
// holds the value in the store, so it changes when the value moves. listMax is list-max-listpack-size.
func Object(x *commands.Ctx, listMax int) {
	o, ok := x.DB.Inspect(x.Args[2])
	if !ok {
		x.Err(errNoKey)
		return
	}
	const foot = 11 // bytes of a DUMP payload besides the value: type, version and checksum
	if !x.Affords(x.DB.PartUsage(x.Args[2], math.MaxInt)) {
		return
	}
	dumped, _, _ := rdb.AppendDumpUntil(nil, o.Value, types.Wide, x.Interrupted)
	text := fmt.Sprintf("Value at:0x%x refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		o.Block, o.Encoding, max(len(dumped)-foot, 0), o.Clock, o.Idle)
	if q, ok := o.Value.Root.Large.(*types.Quicklist); ok {
		text += fmt.Sprintf(" ql_nodes:%d ql_avg_node:%.2f ql_listpack_max:%d ql_compressed:0 ql_uncompressed_size:%d",
			q.Nodes(), float64(q.Len())/float64(q.Nodes()), listMax, q.Bytes())
	}
	x.Simple(text)
}

// Populate implements DEBUG POPULATE count [prefix] [size]: it creates many keys for tests.
func Populate(x *commands.Ctx) {
	if len(x.Args) > 5 {
		x.Err("ERR unknown subcommand or wrong number of arguments for '" + string(x.Args[1]) + "'. Try DEBUG HELP.")
		return
	}
	prefix, size := "key", 0
	count, ok := number(x, 2)
	if !ok {
		return
	}
	if len(x.Args) > 3 {
		prefix = string(x.Args[3])
	}
	if len(x.Args) > 4 {
		if size, ok = number(x, 4); !ok {
			return
		}
	}
	const entry = 64 // approximate overhead per key in bytes
	if !x.Affords(int64(count) * int64(size+len(prefix)+entry)) {
		return
	}
	x.DB.Expect(count)
	var key, value []byte
	for i := range count {
		key = fmt.Appendf(key[:0], "%s:%d", prefix, i)
		if x.DB.Has(key) {
			continue
		}
		value = fmt.Appendf(value[:0], "value:%d", i)
		if size > 0 {
			value = append(value, make([]byte, max(size-len(value), 0))...)[:size]
		}
		if err := x.DB.Set(key, value, store.NoExpire); err != nil {
			x.Err(err.Error())
			return
		}
	}
	x.OK()
}

func number(x *commands.Ctx, i int) (n int, ok bool) {
	v, err := strconv.ParseInt(string(x.Args[i]), 10, 64)
	if err != nil || v < 0 || v > math.MaxInt32 {
		x.Err("ERR value is out of range, must be positive")
		return 0, false
	}
	return int(v), true
}

// HashTables implements DEBUG HTSTATS db [full].
func HashTables(x *commands.Ctx) {
	i, err := strconv.Atoi(string(x.Args[2]))
	if err != nil {
		x.Err(errNotInt)
		return
	}
	if i < 0 || i >= x.Store.Databases() {
		x.Err("ERR Out of range database")
		return
	}
	db := x.Store.DB(i)
	reply(x, "[Dictionary HT]\n"+tableText(db.Tables(), full(x))+
		fmt.Sprintf("[Expires HT]\nno table, but a list of %d elements\n", db.Expires()))
}

// HashTableOfKey implements DEBUG HTSTATS-KEY key [full].
func HashTableOfKey(x *commands.Ctx) {
	v, ok := x.DB.Look(x.Args[2])
	if !ok {
		x.Err(errNoKey)
		return
	}
	switch large := v.Root.Large.(type) {
	case *types.Dict:
		reply(x, tableText(large.Tables(), full(x)))
	case *types.ZIndex:
		reply(x, tableText(large.Tables(), full(x)))
	default:
		x.Err("ERR The value stored at the specified key is not represented using an hash table")
	}
}

func reply(x *commands.Ctx, text string) { x.Out = resp.AppendVerbatim(x.Out, x.Proto, "txt", text) }

func full(x *commands.Ctx) bool {
	return len(x.Args) > 3 && strings.EqualFold(string(x.Args[3]), "full")
}

// tableText prints hash tables as Redis does (dict.c, dictGetStats), for Redis's own tests.
func tableText(tables []types.TableStats, full bool) string {
	var b strings.Builder
	for i, t := range tables {
		name := [...]string{"main hash table", "rehashing target"}[i]
		fmt.Fprintf(&b, "Hash table %d stats (%s):\n", i, name)
		if t.Used == 0 {
			b.WriteString("No stats available for empty dictionaries\n")
			continue
		}
		fmt.Fprintf(&b, " table size: %d\n number of elements: %d\n", t.Size, t.Used)
		if !full {
			continue
		}
		slots := 0
		for length, count := range t.Chains {
			if length > 0 {
				slots += count
			}
		}
		fmt.Fprintf(&b, " different slots: %d\n max chain length: %d\n avg chain length (counted): %.2f\n"+
			" avg chain length (computed): %.2f\n Chain length distribution:\n",
			slots, len(t.Chains)-1, float64(t.Used)/float64(slots), float64(t.Used)/float64(slots))
		for length, count := range t.Chains {
			if count > 0 {
				fmt.Fprintf(&b, "   %d: %d (%.2f%%)\n", length, count, 100*float64(count)/float64(t.Size))
			}
		}
	}
	return b.String()
}

// Listpack implements DEBUG LISTPACK. It returns the element count and the DUMP payload of a
// listpack-encoded value, for the caller to log. ok is false if it has replied with an error.
func Listpack(x *commands.Ctx) (elements int, dump []byte, ok bool) {
	v, ok := x.DB.Look(x.Args[2])
	if !ok {
		x.Err(errNoKey)
		return 0, nil, false
	}
	if v.Type == store.String || v.Root.Encoding != types.EncodingListpack && v.Root.Encoding != types.EncodingListpackEx {
		x.Err("ERR Not a listpack encoded object.")
		return 0, nil, false
	}
	dump, err := rdb.AppendDump(nil, v)
	if err != nil {
		x.Err("ERR " + err.Error())
		return 0, nil, false
	}
	x.Simple("Listpack structure printed to the log")
	return v.Len(), dump, true
}

// StructSize implements DEBUG STRUCTSIZE: the overhead of a key in bytes.
func StructSize(x *commands.Ctx) {
	sizes := store.Sizes()
	x.BulkString(fmt.Sprintf("bits:%d entry:%d expire:%d root:%d bucket:%d ", strconv.IntSize,
		sizes.Entry, sizes.Expire, sizes.Root, sizes.Bucket))
}
