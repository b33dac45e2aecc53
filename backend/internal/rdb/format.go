package rdb

import "holdfast/backend/internal/store"

// The opcodes that start each record of a snapshot (rdb.h).
const (
	opTemplate   = 242 // Redis 8.10
	opKeyMeta    = 243 // Redis 8.6
	opSlotImport = 243 // Valkey 9
	opSlotInfo   = 244
	opFunction2  = 245
	opFunction   = 246 // written by release candidates of Redis 7.0
	opModuleAux  = 247
	opIdle       = 248
	opFreq       = 249
	opAux        = 250
	opResizeDB   = 251
	opExpireMs   = 252
	opExpireSec  = 253
	opSelectDB   = 254
	opEnd        = 255
)

// The types of values.
const (
	typeString     = 0
	typeList       = 1
	typeSet        = 2
	typeZSet       = 3 // scores as text
	typeHash       = 4
	typeZSet2      = 5 // scores as binary doubles
	typeModuleRC   = 6 // written by release candidates of Redis 4.0
	typeModule     = 7
	typeZipmap     = 9
	typeListZip    = 10
	typeIntset     = 11
	typeZSetZip    = 12
	typeHashZip    = 13
	typeQuicklist  = 14 // a list of ziplists
	typeStream     = 15
	typeHashPack   = 16
	typeZSetPack   = 17
	typeQuicklist2 = 18 // a list of listpacks and plain elements
	typeStream2    = 19 // a stream that also records counts of added and deleted entries
	typeSetPack    = 20
	typeStream3    = 21 // a stream that also records when each consumer was last active
)

// The types that only Redis has. fieldexpiry.go and template.go describe the hashes.
const (
	typeHashTTLRC     = 22 // written by release candidates of Redis 7.4
	typeHashPackTTLRC = 23 // written by release candidates of Redis 7.4
	typeHashTTL       = 24
	typeHashPackTTL   = 25
	typeStream4       = 26 // a stream that also records the producers of XADD IDMP
	typeStream5       = 27 // a stream that also records the entries that XNACK has released
	typeArray         = 28

	typeTemplatePack    = 29
	typeTemplatePackRef = 30
	typeTemplate        = 31
	typeTemplateRef     = 32
)

// typeValkeyHashTTL is Valkey's type for a hash with expiring fields.
const typeValkeyHashTTL = 22

// Node types of typeQuicklist2.
const (
	nodePlain  = 1
	nodePacked = 2
)

// Length encodings, identified by the two high bits or by the whole first byte.
const (
	len6     = 0x00
	len14    = 0x40
	len32    = 0x80
	len64    = 0x81
	encoded  = 0xc0
	encInt8  = 0
	encInt16 = 1
	encInt32 = 2
	encLZF   = 3
)

// Info holds the metadata in a snapshot's AUX fields.
type Info struct {
	Version      int    // RDB format version, set by the loader
	RedisVersion string // redis-ver: version of the server that wrote it
	Created      int64  // ctime, Unix seconds; 0: unknown
	UsedMemory   int64  // used-mem, bytes; 0: unknown
	AOFBase      bool   // aof-base: the snapshot is the base file of an append-only file
	StreamID     string // repl-id: the replication ID; empty if the snapshot has no replication position
	StreamOffset uint64
	StreamDB     int
	DataEpoch    uint64
	OwnPosition  bool     // set by the loader: Holdfast wrote the replication position
	CommitInfo   string   // encoded repl.CommitInfo: how much of the stream the replicas have confirmed
	Backup       string   // encoded repl.Stamps: what the next master needs to continue the backup
	ReplyCache   string   // encoded replies to recent writes, which proxies may not have received yet (package replycache)
	RepliesExact bool     // ReplyCache files each reply under its own request; false in snapshots up to 0.3.0
	Setup        string   // "<group ID>:<the group's shared scripts, users and settings>" (package groupsetup); "" if unknown
	Empty        []string // keys that were skipped: collections without elements
	Damaged      []string // keys with corrupt values, which are preserved as raw bytes that commands cannot read
	Warnings     []string // sentences for the operator about what the loader has left out or changed
	Functions    []string // source code of every function library
	ScanOrder    string   // secret that determines the order in which SCAN returns keys; the loader applies it to the store and leaves this field empty

	// Keys holds the key counts of each database. The Writer stores them so that a loader can size its
	// tables in advance, and chooses the RDB version by them.
	Keys []KeyCount
}

// AsLogBase returns the header of a snapshot that is the base of append-only files. The position counts
// only if Holdfast wrote it. The later files of other servers are not the replication stream, so adding
// their length would give a wrong offset, and a partial resync from it would repeat writes.
func (i Info) AsLogBase() Info {
	if !i.OwnPosition {
		i.StreamID, i.StreamOffset, i.StreamDB = "", 0, 0
	}
	return i
}

// KeyCount holds the number of keys of a database, how many of them expire, and how many are hashes
// with expiring fields.
type KeyCount struct{ Keys, Expires, ExpiringHashes int }

// CountKeys returns the key counts of all databases of s, indexed by database number.
func CountKeys(s *store.Store) []KeyCount {
	counts := make([]KeyCount, s.Databases())
	for i := range counts {
		counts[i] = KeyCount{s.DB(i).Len(), s.DB(i).Expires(), s.DB(i).ExpiringHashes()}
	}
	return counts
}
