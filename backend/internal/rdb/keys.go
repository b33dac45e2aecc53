package rdb

import (
	"fmt"
	"io"
	"math"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// Key is a key of a snapshot with its value. It is valid only until the visit callback of Keys returns.
type Key struct {
	DB     int
	Name   []byte
	Expire int64 // Unix ms; math.MaxInt64 if the key has no time to live

	expires bool // math.MaxInt64 is also a valid expiry time
	value   store.Value
}

// Keys reads a snapshot and calls visit with each key, encoded as by a node with the given limits. Unlike
// Check, it accepts values with a corrupt listpack. It stops if visit returns an error.
func Keys(in io.Reader, limits types.Limits, visit func(*Key) error) (info Info, at int64, err error) {
	var k Key
	return eachKey(in, limits, false, func(l *loader, v store.Value, _, expire int64) error {
		k = Key{DB: l.db.Index(), Name: l.name, Expire: expire, expires: expire != store.NoExpire, value: v}
		if !k.expires {
			k.Expire = math.MaxInt64
		}
		return visit(&k)
	})
}

// Expires reports whether the key has a time to live.
func (k *Key) Expires() bool { return k.expires }

// Ends returns the time in Unix ms at which the key disappears: when it expires, or when its last field does.
func (k *Key) Ends() int64 {
	if !k.HasExpiringFields() {
		return k.Expire
	}
	h, last := k.value.Hash(), int64(0)
	h.EachWithExpiry(func(_, _ []byte, at int64) bool {
		if last = max(last, at); at == 0 {
			last = math.MaxInt64
		}
		return at != 0
	})
	return min(k.Expire, last)
}

// HasExpiringFields reports whether the value is a hash in which a field has a time to live.
func (k *Key) HasExpiringFields() bool {
	if k.value.Type != store.Hash {
		return false
	}
	h := k.value.Hash()
	return h.NextExpiry() != 0
}

// Text returns the value, if it is a string.
func (k *Key) Text() (text []byte, ok bool) { return k.value.Bytes, k.value.Type == store.String }

// AppendDump appends the value as DUMP returns it.
func (k *Key) AppendDump(out []byte) ([]byte, error) { return AppendDump(out, k.value) }

// AppendDumpFor is like AppendDump for the server with the given INFO. It fails if the payload might crash that server.
func (k *Key) AppendDumpFor(out []byte, server map[string]string) ([]byte, error) {
	reader := types.DialectOf(server["redis_version"], server["valkey_version"])
	out, disputed, err := AppendDumpFor(out, k.value, reader)
	if disputed && reader == types.UnknownDialect {
		err = fmt.Errorf("the encoding of key %.128q in database %d depends on the server's version, which Holdfast does not know, "+
			"and the wrong one crashes the server: restore into a node, and copy that key's elements with ordinary commands", k.Name, k.DB)
	}
	return out, err
}

// Memory returns the bytes that the key takes in a node, as MEMORY USAGE does.
func (k *Key) Memory() int { return k.value.MemoryAt(k.Name, k.expires) }

// Encoding returns the encoding of a collection, as OBJECT ENCODING names it, and the number of its elements.
func (k *Key) Encoding() (name string, elements int) {
	return k.value.Root.Encoding.String(), k.value.Len()
}

// Type returns the type of the value, as TYPE names it.
func (k *Key) Type() string { return k.value.Type.String() }
