package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"holdfast/backend/internal/store"
)

// Errors of RESTORE, in Redis's words.
var (
	ErrDumpVersion = errors.New("ERR DUMP payload version or checksum are wrong")
	ErrDumpData    = errors.New("ERR Bad data format")
)

// dumpFoot is the length of the end of a payload: two bytes of version and eight of checksum.
const dumpFoot = 10

// AppendDump appends the reply of DUMP for a value: its type and its encoding as in a snapshot, the
// version of the format, and a checksum.
func AppendDump(out []byte, v store.Value) ([]byte, error) {
	kind, err := kindOf(&v)
	if err != nil {
		return out, err
	}
	w := Writer{buf: append(out, kind)}
	w.value(&v)
	return seal(w.buf, len(out)), nil
}

// Seal appends version and checksum to the body of a payload, for tests that make their own
// payloads.
func Seal(body []byte) []byte { return seal(body, 0) }

func seal(b []byte, from int) []byte {
	b = binary.LittleEndian.AppendUint16(b, writeVersion)
	return binary.LittleEndian.AppendUint64(b, crc64(0, b[from:]))
}

// unseal checks the version of a payload, and with sum also the checksum. It returns the payload
// without them.
func unseal(payload []byte, sum bool) ([]byte, error) {
	body := len(payload) - dumpFoot
	if body < 0 {
		return nil, ErrDumpVersion
	}
	version := binary.LittleEndian.Uint16(payload[body:])
	if version > readVersion || sum && binary.LittleEndian.Uint64(payload[body+2:]) != crc64(0, payload[:body+2]) {
		return nil, ErrDumpVersion
	}
	return payload[:body], nil
}

// Undumping says how to check a payload.
type Undumping struct {
	Unsummed bool // accept a wrong checksum, for tests
	Deep     bool // check that members are distinct in every encoding, and accept nothing damaged
	Watch    Watch
}

// Undump reads a DUMP payload into s. The value belongs to no key until Put. The error is
// ErrDumpVersion, or it wraps ErrDumpData and says what is wrong. As in Redis, an empty collection,
// which only old servers dump, is ErrDumpData too. The payload must not change before Put.
func Undump(s *store.Store, payload []byte, how Undumping) (Undumped, error) {
	body, err := unseal(payload, !how.Unsummed)
	if err != nil || len(body) == 0 {
		return Undumped{}, ErrDumpVersion
	}
	const ahead = 512 // the payload is in memory
	l := loader{reader: newReader(bytes.NewReader(body[1:]), ahead), into: s, strict: how.Deep}
	l.watch, l.end = how.Watch, int64(len(body)-1)
	it, err := l.item(body[0])
	if l.denied != nil {
		it.drop(s)
		return Undumped{}, l.denied
	}
	if err == nil && it.kind == store.None {
		err = l.failf("an empty collection")
	}
	if err == nil && l.at != int64(len(body)-1) {
		err = l.failf("%d bytes behind the value", int64(len(body)-1)-l.at)
	}
	if err == nil && how.Deep && !it.distinct(s) {
		err = l.failf("%v", errTwice)
	}
	if err != nil {
		it.drop(s)
		return Undumped{}, fmt.Errorf("%w: %w", ErrDumpData, unsound(body[0], err))
	}
	return Undumped{it}, nil
}

// Undumped is a value that belongs to no key yet. The caller calls either Put or Drop.
type Undumped struct{ item item }

// Put stores the value at key and replaces any former value. expire is in Unix ms, or
// store.NoExpire. The error is store.ErrNoSpace.
func (u Undumped) Put(db *store.DB, key []byte, expire int64) error {
	return u.item.put(db, key, expire)
}

// Damaged reports whether the value is damaged: it is kept unchanged and cannot be used.
func (u Undumped) Damaged() bool { return u.item.kind == store.Damaged }

// Drop frees the value.
func (u Undumped) Drop(s *store.Store) { u.item.drop(s) }
