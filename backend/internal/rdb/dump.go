package rdb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// Errors of RESTORE. The texts match Redis.
var (
	ErrDumpVersion = errors.New("ERR DUMP payload version or checksum are wrong")
	ErrDumpData    = errors.New("ERR Bad data format")
)

// dumpFoot is the length of a payload's footer: two bytes of version and eight of checksum.
const dumpFoot = 10

// AppendDump appends the reply of DUMP for a value: its type and its encoding as in a snapshot, the
// version of the format, and a checksum.
func AppendDump(out []byte, v store.Value) ([]byte, error) {
	out, _, err := AppendDumpFor(out, v, types.Wide)
	return out, err
}

// AppendDumpFor is like AppendDump for the given reader. It also reports whether the value is disputed.
func AppendDumpFor(out []byte, v store.Value, reader types.Dialect) (_ []byte, disputed bool, err error) {
	return AppendDumpUntil(out, v, reader, nil)
}

// AppendDumpUntil is like AppendDumpFor, but returns no payload once stop, which may be nil, reports true.
func AppendDumpUntil(out []byte, v store.Value, reader types.Dialect, stop func() bool) (_ []byte, disputed bool, err error) {
	kind, err := kindOf(&v)
	if err != nil {
		return out, false, err
	}
	w := Writer{buf: append(out, kind), dialect: reader, stop: stop}
	w.value(&v)
	if !w.continues() {
		return out, false, nil
	}
	if w.disputed {
		return seal(w.buf, len(out), disputedVersions[reader]), true, nil
	}
	return seal(w.buf, len(out), dumpVersion(kind)), false, nil
}

// Seal appends version and checksum to the body of a payload.
func Seal(body []byte) []byte { return seal(body, 0, writeVersion) }

func seal(b []byte, from int, version uint16) []byte {
	b = binary.LittleEndian.AppendUint16(b, version)
	return binary.LittleEndian.AppendUint64(b, crc64(0, b[from:]))
}

// unseal checks the footer of a DUMP payload: the version and, if sum is true, the checksum. It
// returns the payload without the footer.
func unseal(payload []byte, sum bool) ([]byte, error) {
	body := len(payload) - dumpFoot
	if body < 0 {
		return nil, ErrDumpVersion
	}
	version, stored := payloadVersion(payload), binary.LittleEndian.Uint64(payload[body+2:])
	// Redis 8.10 replicates HIMPORT as a RESTORE without a checksum. Portable adds one to payloads of these versions.
	omitted := stored == 0 && version > fieldExpiryVersion && version <= readVersion
	if !knownVersion(version) || sum && !omitted && stored != crc64(0, payload[:body+2]) {
		return nil, ErrDumpVersion
	}
	return payload[:body], nil
}

func payloadVersion(payload []byte) int {
	return int(binary.LittleEndian.Uint16(payload[len(payload)-dumpFoot:]))
}

// Undumping holds the validation options of Undump.
type Undumping struct {
	Unsummed bool   // accept a wrong checksum, for tests
	Deep     bool   // also reject values with duplicate members or a corrupt listpack
	Key      []byte // name of the key, for warnings
	Watch    Watch
}

// undumper is the state of Undump, which would take longer to allocate than a small value to decode.
type undumper struct {
	body     bytes.Reader
	buffered bufio.Reader
	reader   reader
	loader   loader
}

var undumpers = sync.Pool{New: func() any { return new(undumper) }}

// release keeps only the buffers to which no value refers.
func (u *undumper) release() {
	u.body, u.reader, u.loader = bytes.Reader{}, reader{}, loader{cassette: tape{last: u.loader.cassette.last}}
	undumpers.Put(u)
}

// Undump decodes a DUMP payload into the memory of store s. The value belongs to no key until the
// caller calls Put on the result, and the payload must not change before then. For an invalid payload
// the error is ErrDumpVersion, or wraps ErrDumpData and says what is wrong. As in Redis, an empty
// collection, which only old servers dump, is ErrDumpData too. For a type that Holdfast lacks, the
// error wraps ErrUnsupported.
func Undump(s *store.Store, payload []byte, how Undumping) (Undumped, error) {
	body, err := unseal(payload, !how.Unsummed)
	if err != nil || len(body) == 0 {
		return Undumped{}, ErrDumpVersion
	}
	u := undumpers.Get().(*undumper)
	defer u.release()
	u.body.Reset(body[1:])
	u.buffered.Reset(&u.body)
	u.reader = reader{in: &u.buffered, watch: how.Watch, end: int64(len(body) - 1)}
	l := &u.loader
	l.reader, l.into, l.strict, l.name = &u.reader, s, how.Deep, how.Key
	l.info.Version = payloadVersion(payload)
	it, err := l.dumped(body[0])
	if l.denied != nil {
		it.drop(s)
		return Undumped{}, l.denied
	}
	if errors.Is(err, ErrUnsupported) {
		return Undumped{}, err
	}
	if err == nil && it.kind == store.None {
		err = l.failf("the collection is empty")
	}
	if err == nil && l.at != int64(len(body)-1) {
		err = l.failf("%d unexpected bytes after the value", int64(len(body)-1)-l.at)
	}
	if err == nil && how.Deep && !it.distinct(s) {
		err = l.failf("%v", errTwice)
	}
	if err != nil {
		it.drop(s)
		return Undumped{}, fmt.Errorf("%w: %w", ErrDumpData, unsound(body[0], err))
	}
	return Undumped{it, l.info.Warnings, l.disputed}, nil
}

// dumped reads the value of a payload, given its first byte. The metadata of modules may precede the type.
func (l *loader) dumped(first byte) (item, error) {
	if first != opKeyMeta || l.fromValkey() {
		return l.item(first)
	}
	if err := l.skipKeyMeta(); err != nil {
		return item{}, err
	}
	kind, err := l.byte()
	if err != nil {
		return item{}, err
	}
	return l.item(kind)
}

// Undumped is a value decoded from a DUMP payload and not yet stored under a key. The caller must call
// either Put or Drop.
type Undumped struct {
	item     item
	Warnings []string // see Info.Warnings
	Disputed bool     // only some servers can read the payload (see types.Dialect)
}

// HasExpiringFields reports whether the value is a hash in which a field has an expiry time.
func (u Undumped) HasExpiringFields(s *store.Store) bool {
	if u.item.kind != store.Hash {
		return false
	}
	h := s.Space().OpenHash(u.item.root)
	return h.NextExpiry() != 0
}

// Put stores the value at key and replaces any former value. expire is in Unix ms, or store.NoExpire.
// The only possible error is store.ErrNoSpace.
func (u Undumped) Put(db *store.DB, key []byte, expire int64) error {
	return u.item.put(db, key, expire)
}

// Damaged reports whether the value has a corrupt listpack. Its raw bytes are then preserved, but
// commands cannot read it.
func (u Undumped) Damaged() bool { return u.item.kind == store.Damaged }

// Drop frees the value.
func (u Undumped) Drop(s *store.Store) { u.item.drop(s) }
