package freshness

import (
	"hash/maphash"
	"sync/atomic"

	"holdfast/backend/command"
)

// Bucket identifies the keys that a request reads or writes: a hash value from 1 to bucketCount, or one
// of the constants below. It is unrelated to Redis Cluster slots.
type Bucket uint16

// Buckets with a special meaning.
const (
	NoKeys      Bucket = 0
	bucketCount        = 1 << 14
	SeveralKeys Bucket = bucketCount + 1 // the request has several keys, and must be parsed again to find their buckets
	AnyKey      Bucket = bucketCount + 2
)

// BucketOf hashes a key of a database.
func (a *Table) BucketOf(db int, key []byte) Bucket {
	const spread = 0x9e3779b97f4a7c15 // puts the same key of different databases in different buckets
	return Bucket((maphash.Bytes(a.seed, key)+uint64(db)*spread)%bucketCount) + 1
}

// Scope describes which keys a command can read or write.
type Scope uint8

const (
	scopeAll Scope = iota // any key; the zero value, so that it is the safe default for unknown commands
	scopeNone
	scopeFirst // the key that is the first argument
	scopeNamed // the keys given by the command's key specifications
)

// ScopeOf returns which keys command c may read or write: none, its first argument, the keys that it
// names, or any key.
func ScopeOf(c *command.Command) Scope {
	switch c.Name {
	case "eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro", // scripts can access undeclared keys
		"copy", "move", // can write a key in another database
		"sort", "sort_ro", // BY and GET name keys by pattern
		"georadius", "georadiusbymember", // STORE can be at any position
		"migrate", "debug":
		return scopeAll
	}
	switch {
	case len(c.Specs) == 1 && isFirstArgument(&c.Specs[0]):
		return scopeFirst
	case c.HasKeys():
		return scopeNamed
	case c.Has(command.Write), c.Has(command.ReadOnly):
		return scopeAll
	}
	return scopeNone
}

func isFirstArgument(s *command.KeySpec) bool {
	return s.Begin == command.AtIndex && s.Index == 1 && s.Find == command.Range && s.Last == 0 && s.Flags&command.NotKey == 0
}

// KeysOf returns the bucket of the keys that a request reads or writes. A nil Table tracks no keys.
func (a *Table) KeysOf(scope Scope, db int, cmd *command.Command, args [][]byte) Bucket {
	switch {
	case a == nil || scope == scopeNone:
		return NoKeys
	case scope == scopeAll:
		return AnyKey
	case !cmd.ArityOK(len(args)):
		return NoKeys
	case scope == scopeFirst:
		return a.BucketOf(db, args[1])
	}
	k := NoKeys
	cmd.Keys(args, func(i int, _ command.KeyFlags) {
		if k == NoKeys {
			k = a.BucketOf(db, args[i])
		} else {
			k = SeveralKeys
		}
	})
	return k
}

// bucketTable holds a monotonically increasing value per bucket.
type bucketTable struct {
	floor   atomic.Uint64 // all buckets have at least this value
	highest atomic.Uint64 // the maximum over all buckets
	buckets [bucketCount + 1]atomic.Uint64
}

func (t *bucketTable) raise(k Bucket, to uint64) {
	if k == NoKeys {
		return
	}
	Raise(&t.highest, to) // raise the overall maximum first, so that a concurrent reader never finds it below a bucket's value
	if k == AnyKey {
		Raise(&t.floor, to)
	} else {
		Raise(&t.buckets[k], to)
	}
}

func (t *bucketTable) of(k Bucket) uint64 {
	switch k {
	case NoKeys:
		return 0
	case AnyKey:
		return t.highest.Load()
	}
	return max(t.floor.Load(), t.buckets[k].Load())
}

// Raise atomically stores the given value in v, unless v is already at least as large.
func Raise(v *atomic.Uint64, to uint64) {
	for {
		if old := v.Load(); old >= to || v.CompareAndSwap(old, to) {
			return
		}
	}
}
