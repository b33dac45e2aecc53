package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"holdfast/backend/internal/store"
)

const (
	readAhead    = 256 << 10 // read buffer size in bytes
	believedKeys = 1 << 24   // preallocate for at most this many keys (64 MiB)

	// maxOffsetBits limits the replication offset in a snapshot. Redis's offsets are signed, so a
	// stream that started higher could overflow them.
	maxOffsetBits = 62
)

// Watch holds functions that the loader calls while it reads a snapshot. An error of one of them ends
// the load. They may be nil.
type Watch struct {
	Each func() error            // called after every key
	Take func(bytes int64) error // called every few MiB with the bytes that the loader is about to allocate

	// Database is called before the keys of a database are read. It may add that database to the store.
	Database func(into *store.Store, db uint64) error
}

// LoadUnder reads a snapshot into an empty store, and calls the hooks in watch meanwhile. It may have buffered
// bytes after the end of the snapshot. Keys keep their expiry even if it has passed. After an error the store is
// incomplete, and the caller closes it.
func LoadUnder(in io.Reader, into *store.Store, watch Watch) (Info, error) {
	l := newLoader(in, into)
	l.watch = watch
	err := l.load()
	return l.info, err
}

// LoadWhole is like LoadUnder for a source that ends with the snapshot: bytes after its end are an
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
		return l.failf("unexpected data after the end of the snapshot")
	case io.EOF:
		return nil
	}
	return err
}

func newLoader(in io.Reader, into *store.Store) *loader {
	return &loader{reader: newReader(in, readAhead), into: into, db: into.DB(0), expire: store.NoExpire, templates: map[uint64]template{}}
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
	expire int64                                    // expiry of the next key
	name   []byte                                   // name of the current key
	field  []byte                                   // name of the hash field that was read last
	visit  func(it item, began, expire int64) error // if not nil, gets each value in place of the store, with its offset in the file

	templates map[uint64]template // the hash templates that the snapshot has defined, by ID

	verifying bool // only validate the keys, without storing them
	strict    bool // reject values with a corrupt listpack instead of preserving their raw bytes
	damaged   bool // the current value is damaged
	disputed  bool // a listpack was disputed (see types.Dialect) since the last visit
	own       bool // Holdfast has written the snapshot, so it has a checksum
	summed    bool // the checksum has been verified
	cassette  tape
}

func (l *loader) header() error {
	magic, err := l.full(9)
	if err != nil {
		return err
	}
	digits, found := strings.CutPrefix(string(magic), redisMagic)
	if !found {
		digits, found = strings.CutPrefix(string(magic), valkeyMagic)
	}
	v, err := strconv.Atoi(digits)
	if !found || err != nil {
		return l.failf("not a snapshot: it begins with %q", magic)
	}
	if v < 1 {
		return l.failf("invalid RDB version %d", v)
	}
	l.info.Version = v // a newer version loads if it uses only known types
	return nil
}

// checksum verifies the checksum stored at the end of the snapshot. A stored value of 0 is accepted
// from other servers: it means that the snapshot was written without a checksum.
func (l *loader) checksum() error {
	if l.info.Version < checksumVersion && !l.own {
		return nil
	}
	want := l.sum
	got, err := l.uint64()
	if l.summed = got == want; err == nil && !l.summed && (got != 0 || l.own) {
		err = l.failf("RDB CRC error: wrong checksum: stored %016x, computed %016x", got, want)
	}
	return err
}

// part reads the record that starts with opcode op.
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
		return l.unsupported("a function in the format of a release candidate of Redis 7.0", "Delete the functions at the source, and try again")
	case opModuleAux:
		return l.skipModuleAux()
	}
	return l.keyOrNewer(op)
}

// keyOrNewer reads a key, or a record whose meaning depends on the version of the snapshot.
func (l *loader) keyOrNewer(op byte) error {
	const leastOpcode = 200 // type codes count up from 0, and opcodes down from 255
	switch {
	case op == opSlotImport && l.fromValkey():
		return l.skipSlotImport()
	case op == opTemplate && !l.fromValkey():
		return l.defineTemplate()
	case op == opKeyMeta:
		return l.skipKeyMeta()
	case op >= leastOpcode && !knowsAllCodes(l.info.Version):
		return l.unsupported(fmt.Sprintf("an unknown record (opcode %d) of RDB version %d", op, l.info.Version),
			"Upgrade Holdfast, or copy the keys with ordinary commands")
	case l.verifying:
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
	l.own = l.own || strings.HasPrefix(name, "holdfast-")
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
		l.info.OwnPosition = true
		l.info.DataEpoch, err = strconv.ParseUint(string(value), 10, 64)
	case "holdfast-told":
		l.info.CommitInfo = string(value)
	case "holdfast-backup":
		l.info.Backup = string(value)
	case "holdfast-kept":
		l.info.ReplyCache = string(value)
	case "holdfast-kept-exact":
		l.info.RepliesExact = string(value) == "1"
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

// scanOrder restores the scan order of the saved store, so that SCAN cursors stay valid.
func (l *loader) scanOrder(secret string) error {
	o, err := store.ParseScanOrder(secret)
	if err == nil && l.into != nil {
		l.into.SetScanOrder(o)
	}
	return err
}

func (l *loader) selectDB() error {
	n, _, err := l.length()
	if err == nil && l.watch.Database != nil {
		err = l.watch.Database(l.into, n)
	}
	if err != nil {
		return err
	}
	if n >= uint64(l.into.Databases()) {
		return fmt.Errorf(faultAt+": database %d does not exist here: %w", l.at, n, ErrFewDatabases)
	}
	l.db = l.into.DB(int(n))
	return nil
}

// resizeDB preallocates the database for the number of keys that the snapshot announces. The
// preallocation is capped, because that number may be forged.
func (l *loader) resizeDB() error {
	keys, _, err := l.length()
	if err == nil {
		l.db.Expect(int(min(keys, believedKeys)))
		_, _, err = l.length() // skip the number of keys that have an expiry
	}
	return err
}

// key reads one key with its value. If a key comes twice, the snapshot is broken: there is no way to
// tell which value is right.
func (l *loader) key(kind byte) error {
	began := l.at
	b, err := l.text()
	if err != nil {
		return err
	}
	l.name = append(l.name[:0], b...)
	if l.visit == nil && l.db.Has(l.name) {
		return l.failf("duplicate key %.64q", l.name)
	}
	expire := l.expire
	l.expire = store.NoExpire
	it, err := l.keyValue(kind, expire)
	if l.denied != nil {
		it.drop(l.into)
		return l.denied
	}
	if err != nil {
		if !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, ErrUnsupported) { // a truncated file or an unsupported type does not mean that the value is corrupt
			err = unsound(kind, err)
		}
		return l.keyError(err)
	}
	switch it.kind {
	case store.Damaged:
		l.info.Damaged = append(l.info.Damaged, string(l.name))
	case store.None:
		l.info.Empty = append(l.info.Empty, string(l.name))
	}
	if l.visit != nil {
		return l.visit(it, began, expire)
	}
	if err := it.put(l.db, l.name, expire); err != nil {
		return err
	}
	return l.behindKey()
}

func (l *loader) behindKey() error {
	if l.watch.Each == nil {
		return nil
	}
	return l.watch.Each()
}

// keyValue reads the value of the current key. A long string is read directly into the store's memory,
// to avoid a copy.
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
