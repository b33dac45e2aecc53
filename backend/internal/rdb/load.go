package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/types"
)

const (
	readAhead    = 256 << 10 // bytes asked of a file or connection at once
	believedKeys = 1 << 24   // room is made in advance for so many keys at most: 64 MiB

	// maxOffsetBits is the size of the largest offset of a history. Offsets of Redis are signed, so
	// a history that began even higher would soon reach offsets that nobody can ask for.
	maxOffsetBits = 62
)

// Load reads a snapshot into an empty store, up to the end of the snapshot. It may have buffered
// bytes after that end. Keys keep their expiry even if it has passed. After an error the store is
// incomplete, and the caller closes it.
func Load(in io.Reader, into *store.Store) (Info, error) {
	return LoadUnder(in, into, Watch{})
}

// Watch has functions that the loader calls while it reads a snapshot. An error of one of them ends
// the load. They may be nil.
type Watch struct {
	Each func() error            // called after every key
	Take func(bytes int64) error // called every few MiB, before the loader takes that memory
}

// LoadUnder is Load with a Watch.
func LoadUnder(in io.Reader, into *store.Store, watch Watch) (Info, error) {
	l := newLoader(in, into)
	l.watch = watch
	err := l.load()
	return l.info, err
}

// LoadWhole is LoadUnder for a source that ends with the snapshot: bytes after its end are an
// error.
func LoadWhole(in io.Reader, into *store.Store, watch Watch) (Info, error) {
	l := newLoader(in, into)
	l.watch = watch
	if err := l.load(); err != nil {
		return l.info, err
	}
	return l.info, l.atEnd()
}

// atEnd returns an error unless the source has ended.
func (l *loader) atEnd() error {
	_, err := l.in.ReadByte()
	switch err {
	case nil:
		return l.failf("the source goes on behind the end of the snapshot")
	case io.EOF:
		return nil
	}
	return err
}

func newLoader(in io.Reader, into *store.Store) *loader {
	return &loader{reader: newReader(in, readAhead), into: into, db: into.DB(0), expire: store.NoExpire,
		stored: func(int64, int64) {}}
}

func (l *loader) load() error {
	if err := l.header(); err != nil {
		return err
	}
	for {
		op, err := l.byte()
		if err != nil {
			return err
		}
		if op == opEnd {
			return l.checksum()
		}
		if err := l.part(op); err != nil {
			return err
		}
	}
}

type loader struct {
	*reader
	info   Info
	into   *store.Store
	db     *store.DB
	expire int64                     // of the next key
	name   []byte                    // of the present one
	stored func(began, expire int64) // called when a key was stored; its bytes begin at offset began

	verifying bool // keys are not stored
	strict    bool // damaged values are errors
	damaged   bool // the present value is damaged
	cassette  tape
}

func (l *loader) header() error {
	magic, err := l.full(9)
	if err != nil {
		return err
	}
	digits, found := strings.CutPrefix(string(magic), "REDIS")
	if !found { // Valkey from version 9 on
		digits, found = strings.CutPrefix(string(magic), "VALKEY")
	}
	v, err := strconv.Atoi(digits)
	if !found || err != nil {
		return l.failf("not a snapshot: it begins with %q", magic)
	}
	if v < 1 {
		return l.failf("there is no version %d", v)
	}
	l.info.Version = v // a later one is read as far as it has only what is known here
	return nil
}

// checksum compares the checksum at the end of the snapshot. 0 means that the writer has made none.
func (l *loader) checksum() error {
	if l.info.Version < 5 {
		return nil
	}
	want := l.sum
	got, err := l.uint64()
	if err == nil && got != 0 && got != want {
		err = l.failf("RDB CRC error: wrong checksum, %016x stands there, the bytes give %016x", got, want)
	}
	return err
}

// part reads the part of the snapshot that op begins.
func (l *loader) part(op byte) error {
	switch op {
	case opAux:
		return l.aux()
	case opSelectDB:
		return l.selectDB()
	case opResizeDB:
		return l.resizeDB()
	case opSlotInfo:
		return l.skipLengths(3)
	case opExpireMs:
		ms, err := l.uint64()
		l.expire = int64(ms)
		return err
	case opExpireSec:
		b, err := l.full(4)
		if err == nil {
			l.expire = int64(int32(binary.LittleEndian.Uint32(b))) * 1000
		}
		return err
	case opIdle:
		return l.skipLengths(1)
	case opFreq:
		_, err := l.byte()
		return err
	case opFunction2:
		code, err := l.text()
		l.info.Functions = append(l.info.Functions, string(code))
		return err
	case opFunction:
		return l.unsupported("a function in the format of a release candidate of Redis 7.0")
	case opModuleAux:
		return l.unsupported("data of a module")
	}
	if l.verifying {
		return l.verifyKey(op)
	}
	return l.key(op)
}

func (l *loader) skipLengths(n int) error {
	for range n {
		if _, _, err := l.length(); err != nil {
			return err
		}
	}
	return nil
}

func (l *loader) aux() error {
	b, err := l.text()
	if err != nil {
		return err
	}
	name := string(b)
	value, err := l.text()
	if err != nil {
		return err
	}
	switch name {
	case "redis-ver", "valkey-ver":
		l.info.RedisVersion = string(value)
	case "ctime":
		l.info.Created, err = strconv.ParseInt(string(value), 10, 64)
	case "used-mem":
		l.info.UsedMemory, err = strconv.ParseInt(string(value), 10, 64)
	case "aof-base":
		l.info.AOFBase = string(value) == "1"
	case "repl-id":
		l.info.StreamID = string(value)
	case "repl-offset":
		l.info.StreamOffset, err = strconv.ParseUint(string(value), 10, maxOffsetBits)
	case "repl-stream-db":
		l.info.StreamDB, err = strconv.Atoi(string(value))
	case "holdfast-data-epoch":
		l.info.DataEpoch, err = strconv.ParseUint(string(value), 10, 64)
	case "holdfast-told":
		l.info.CommitInfo = string(value)
	case "holdfast-kept":
		l.info.ReplyCache = string(value)
	case "holdfast-scan-order":
		err = l.scanOrder(string(value))
	case "holdfast-setup":
		l.info.Setup = string(value)
	}
	if err != nil {
		return l.failf("AUX field %s: %v", name, err)
	}
	return nil
}

// scanOrder gives the store the order of the one that was written, so that cursors stay valid.
func (l *loader) scanOrder(secret string) error {
	o, err := store.ParseScanOrder(secret)
	if err == nil && l.into != nil {
		l.into.SetScanOrder(o)
	}
	return err
}

func (l *loader) selectDB() error {
	n, _, err := l.length()
	if err != nil {
		return err
	}
	if n >= uint64(l.into.Databases()) {
		return l.failf("database %d does not exist here: set databases above it", n)
	}
	l.db = l.into.DB(int(n))
	return nil
}

// resizeDB makes room for the announced number of keys. It limits that room, since the number may
// be forged.
func (l *loader) resizeDB() error {
	keys, _, err := l.length()
	if err == nil {
		l.db.Expect(int(min(keys, believedKeys)))
		_, _, err = l.length() // keys with an expiry
	}
	return err
}

// key reads one key with its value. If a key comes twice, the snapshot is broken: nobody knows
// which value is right.
func (l *loader) key(kind byte) error {
	began := l.at
	b, err := l.text()
	if err != nil {
		return err
	}
	l.name = append(l.name[:0], b...)
	if l.db.Has(l.name) {
		return l.failf("key %.64q comes twice", l.name)
	}
	expire := l.expire
	l.expire = store.NoExpire
	it, err := l.keyValue(kind, expire)
	if l.denied != nil {
		it.drop(l.into)
		return l.denied
	}
	if err != nil {
		if !errors.Is(err, io.ErrUnexpectedEOF) { // a short read is the fault of the source
			err = unsound(kind, err)
		}
		return fmt.Errorf("key %.64q: %w", l.name, err)
	}
	switch it.kind {
	case store.Damaged:
		l.info.Damaged = append(l.info.Damaged, string(l.name))
	case store.None:
		l.info.Empty = append(l.info.Empty, string(l.name))
	}
	if err := it.put(l.db, l.name, expire); err != nil {
		return err
	}
	l.stored(began, expire)
	return l.behindKey()
}

func (l *loader) behindKey() error {
	if l.watch.Each == nil {
		return nil
	}
	return l.watch.Each()
}

// keyValue reads the value of the current key. It reads a long string directly into the key.
func (l *loader) keyValue(kind byte, expire int64) (it item, err error) {
	if kind != typeString {
		return l.item(kind)
	}
	it.kind = store.String
	it.bytes, err = l.textAt(func(size int) []byte {
		it.placed = true
		return l.db.Reserve(l.name, size, expire)
	})
	return it, err
}

// item is a value that was read and belongs to no key yet. It is the bytes of a string, which are
// valid until the next read, or a collection. The type None stands for an empty collection, which
// is dropped, as in Redis.
type item struct {
	kind  store.Type
	bytes []byte
	root  types.Root

	placed bool // the string is in its key already
}

// put stores the item; err is store.ErrNoSpace.
func (it item) put(db *store.DB, key []byte, expire int64) error {
	switch {
	case it.kind == store.None, it.placed:
		return nil
	case it.kind == store.String:
		return db.Set(key, it.bytes, expire)
	}
	return db.Put(key, it.kind, it.root, expire)
}

// drop frees an item that is not stored.
func (it item) drop(s *store.Store) {
	if it.kind != store.None && it.kind != store.String {
		s.Space().Free(it.root)
	}
}
