package rdb

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// Writer encodes a snapshot into a buffer, which the caller drains with Take.
type Writer struct {
	buf   []byte
	texts []span // strings in buf that may be compressed
	db    int    // selected database; -1: none yet
	keys  []KeyCount
	most  int         // buffer limit in bytes (see Limit); longer strings are written in parts
	full  func()      // called when the buffer is full (see Limit); may be nil
	stop  func() bool // abandons a value halfway if it reports true; may be nil

	dialect  types.Dialect
	report   func(string) // see For; may be nil
	disputed bool         // the current value depends on the dialect

	// Only Seal, which compresses and checksums the output, uses the fields below.
	sum    uint64  // checksum of all output that Seal has returned so far
	packer *packer // compresses strings; nil if compression is off
}

// NewWriter returns a Writer for a new snapshot. If compress is true, long strings are compressed as
// in Redis (rdbcompression).
func NewWriter(compress bool) *Writer {
	w := &Writer{db: -1}
	if compress {
		w.packer = new(packer)
	}
	return w
}

// Take returns what was encoded since the last Take. The Writer reuses the memory of spare, which may
// be empty, as its next buffer. The caller holds the lock under which Entry is called, because a
// command may call Entry at any time to save a key's old value before changing it.
func (w *Writer) Take(spare Piece) Piece {
	out := Piece{w.buf, w.texts}
	spare = spare.Empty()
	w.buf, w.texts = spare.Bytes, spare.texts
	return out
}

// Limit bounds the Writer's buffer to about the given number of bytes. When the buffer exceeds that
// size, or earlier, the Writer calls full(), which must empty the buffer with Take. This can happen in
// the middle of a value. Call Limit after Header.
func (w *Writer) Limit(bytes int, full func()) { w.most, w.full = bytes, full }

// relief is the buffer size in bytes above which the Writer has its buffer drained between two
// elements of a value (see Limit). Otherwise the buffer would be copied repeatedly as it grows to hold
// a large collection.
const relief = 256 << 10

// relieve calls w.full to drain the buffer if the buffer exceeds its limit. It is called between the
// elements of a value.
func (w *Writer) relieve() {
	if w.full != nil && len(w.buf) > min(w.most, relief) {
		w.full()
	}
}

// Pending returns the number of encoded bytes in the buffer that Take has not removed yet.
func (w *Writer) Pending() int { return len(w.buf) }

// Header writes the snapshot's header, in front of any entries already in the buffer. Entries may be
// encoded first because the iteration over the store starts before the replication offset for the
// header is known. The caller must not call Take before Header.
func (w *Writer) Header(info Info) {
	entries, texts := w.buf, w.texts
	w.texts = nil
	w.buf = fmt.Appendf(make([]byte, 0, 512+len(entries)), "%s%04d", redisMagic, snapshotVersion(info.Keys))
	w.keys = info.Keys
	w.aux("redis-ver", info.RedisVersion)
	w.aux("redis-bits", "64")
	w.aux("ctime", strconv.FormatInt(info.Created, 10))
	w.aux("used-mem", strconv.FormatInt(info.UsedMemory, 10))
	if info.StreamID != "" {
		w.aux("repl-stream-db", strconv.Itoa(info.StreamDB))
		w.aux("repl-id", info.StreamID)
		w.aux("repl-offset", strconv.FormatUint(info.StreamOffset, 10))
		w.aux("holdfast-data-epoch", strconv.FormatUint(info.DataEpoch, 10))
		if info.CommitInfo != "" {
			w.aux("holdfast-told", info.CommitInfo)
		}
		if info.Backup != "" {
			w.aux("holdfast-backup", info.Backup)
		}
		if info.ReplyCache != "" {
			w.aux("holdfast-kept", info.ReplyCache)
		}
		if info.RepliesExact {
			w.aux("holdfast-kept-exact", "1")
		}
		if info.Setup != "" {
			w.aux("holdfast-setup", info.Setup)
		}
	}
	if info.ScanOrder != "" {
		w.aux("holdfast-scan-order", info.ScanOrder)
	}
	aofBase := "0"
	if info.AOFBase {
		aofBase = "1"
	}
	w.aux("aof-base", aofBase)
	for _, code := range info.Functions {
		w.function(code)
	}
	for _, s := range texts {
		head := uint32(len(w.buf))
		w.texts = append(w.texts, span{s.from + head, s.to + head})
	}
	w.buf = append(w.buf, entries...)
}

func (w *Writer) aux(name, value string) {
	w.buf = append(w.buf, opAux)
	w.text([]byte(name))
	w.text([]byte(value))
}

// function writes the code of a library.
func (w *Writer) function(code string) {
	w.buf = append(w.buf, opFunction2)
	w.blob([]byte(code))
}

// Seal turns a piece returned by Take into final output: it compresses the strings and updates the
// checksum. If last is true, it appends the end marker and the checksum. Pieces must be passed in the
// order of Take. Seal needs no lock, which matters because it takes longer than encoding. The result
// reuses the piece's memory if it fits.
func (w *Writer) Seal(piece Piece, last bool) []byte {
	out := w.pack(piece)
	if last {
		out = append(out, opEnd)
	}
	w.sum = crc64(w.sum, out)
	if last {
		out = binary.LittleEndian.AppendUint64(out, w.sum)
	}
	return out
}

// Entry encodes one key with its value and expiry time. The method can be used as a store.Sink.
func (w *Writer) Entry(db int, key []byte, v store.Value, expire int64) error {
	kind, err := kindOf(&v)
	if err != nil {
		return err
	}
	w.key(db, key, kind, expire)
	outer := w.disputed
	w.disputed = false
	w.value(&v)
	w.endKey(db, key, outer)
	return nil
}

// key writes the part of a key's record that precedes the value: the database if it has changed, the
// expiry time if any, the type and the key's name.
func (w *Writer) key(db int, key []byte, kind byte, expire int64) {
	if db != w.db {
		w.selectDB(db)
	}
	if expire != store.NoExpire {
		w.buf = append(w.buf, opExpireMs)
		w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(expire))
	}
	w.buf = append(w.buf, kind)
	w.text(key)
}

// selectDB writes the database of the next keys. The first time it also writes how many keys the
// database has.
func (w *Writer) selectDB(db int) {
	w.db = db
	w.buf = append(w.buf, opSelectDB)
	w.length(uint64(db))
	if db < len(w.keys) && w.keys[db].Keys > 0 {
		w.buf = append(w.buf, opResizeDB)
		w.length(uint64(w.keys[db].Keys))
		w.length(uint64(w.keys[db].Expires))
		w.keys[db] = KeyCount{}
	}
}

// kindOf returns the RDB type code under which a value is written. RDB version 10 has only one list
// type and no listpack type for sets, so every set other than an intset is written member by member.
// So are disputed hashes and sorted sets (see types.Dialect), which every server then reads.
func kindOf(v *store.Value) (kind byte, err error) {
	switch v.Type {
	case store.String:
		return typeString, nil
	case store.List:
		return typeQuicklist2, nil
	case store.Set:
		if s := v.Set(); s.Encoding() == types.EncodingIntset {
			return typeIntset, nil
		}
		return typeSet, nil
	case store.ZSet:
		if z := v.ZSet(); z.Encoding() == types.EncodingListpack && !types.Listpack(z.Bytes()).Disputed() {
			return typeZSetPack, nil
		}
		return typeZSet2, nil
	case store.Hash:
		switch h := v.Hash(); {
		case h.NextExpiry() != 0:
			return typeHashTTL, nil
		case h.Encoding() == types.EncodingListpack && !types.Listpack(h.Bytes()).Disputed():
			return typeHashPack, nil
		}
		return typeHash, nil
	case store.Stream:
		return typeStream2, nil
	case store.Damaged:
		return v.Damaged()[0], nil
	}
	return 0, fmt.Errorf("rdb: cannot write a value of type %s", v.Type)
}

// value encodes a value without its type.
func (w *Writer) value(v *store.Value) {
	switch v.Type {
	case store.String:
		w.text(v.Bytes)
	case store.List:
		w.list(v.List())
	case store.Set:
		w.set(v.Set())
	case store.ZSet:
		w.zset(v.ZSet())
	case store.Hash:
		w.hash(v.Hash())
	case store.Stream:
		s := v.Stream()
		w.stream(s.Image())
	case store.Damaged: // written back verbatim
		w.buf = append(w.buf, v.Damaged()[1:]...)
	}
}

func (w *Writer) continues() bool { return w.stop == nil || !w.stop() }

func (w *Writer) list(l types.List) {
	nodes := 0
	l.EachNode(func([]byte) bool { nodes++; return true })
	w.length(uint64(nodes))
	l.EachNode(func(lp []byte) bool { w.listNode(lp); return w.continues() })
}

func (w *Writer) listNode(lp types.Listpack) {
	if element := lp.SoleDisputed(); element != nil { // every server reads a plain node
		w.length(nodePlain)
		w.blob(element)
		return
	}
	w.length(nodePacked)
	w.listpack(lp)
}

func (w *Writer) set(s types.Set) {
	if s.Encoding() == types.EncodingIntset {
		w.blob(s.Bytes())
		return
	}
	w.length(uint64(s.Len()))
	s.Each(func(member []byte) bool { w.text(member); return w.continues() })
}

func (w *Writer) zset(z types.ZSet) {
	if z.Encoding() == types.EncodingListpack && !types.Listpack(z.Bytes()).Disputed() {
		w.blob(z.Bytes())
		return
	}
	w.length(uint64(z.Len()))
	// Write in descending order, as Redis does, so that a loader always inserts at the head of its
	// skiplist.
	z.Each(0, z.Len(), true, func(member []byte, score float64) bool { w.scored(member, score); return w.continues() })
}

func (w *Writer) scored(member []byte, score float64) {
	w.text(member)
	w.buf = binary.LittleEndian.AppendUint64(w.buf, math.Float64bits(score))
}

func (w *Writer) hash(h types.Hash) {
	if earliest := h.NextExpiry(); earliest != 0 {
		write := w.expiringHash(h.Len(), earliest)
		h.EachWithExpiry(func(field, value []byte, at int64) bool { write(field, value, at); return w.continues() })
		return
	}
	if h.Encoding() == types.EncodingListpack && !types.Listpack(h.Bytes()).Disputed() {
		w.blob(h.Bytes())
		return
	}
	w.length(uint64(h.Len()))
	h.Each(func(field, value []byte) bool { w.field(field, value); return w.continues() })
}

func (w *Writer) field(field, value []byte) {
	w.text(field)
	w.text(value)
}

func (w *Writer) length(n uint64) { w.buf = appendLength(w.buf, n) }

// appendLength encodes a length in the shortest form.
func appendLength(b []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(b, byte(n))
	case n < 1<<14:
		return append(b, len14|byte(n>>8), byte(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, len32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, len64), n)
}

// blob writes a length-prefixed string, which Seal may compress later.
func (w *Writer) blob(b []byte) {
	w.length(uint64(len(b)))
	if w.full != nil && len(b) > w.most { // too large to buffer: write the string in parts, uncompressed
		for len(b) > 0 {
			n := min(len(b), blobPart)
			w.buf = append(w.buf, b[:n]...)
			b = b[n:]
			w.full()
		}
		return
	}
	w.buf = appendInSteps(w.buf, b)
	w.note(len(b))
	w.relieve()
}

// blobPart is the number of bytes written at a time for a string that exceeds the Writer's buffer
// limit.
const blobPart = 256 << 10

// text writes a string. If it is the text of a small integer, it writes the integer.
func (w *Writer) text(b []byte) {
	const longest = 11 // length of the longest int32, "-2147483648"
	if len(b) <= longest {
		if v, ok := types.ParseInt(b); ok && v >= math.MinInt32 && v <= math.MaxInt32 {
			w.integer(int32(v))
			return
		}
	}
	w.blob(b)
}

func (w *Writer) integer(v int32) {
	switch {
	case v >= math.MinInt8 && v <= math.MaxInt8:
		w.buf = append(w.buf, encoded|encInt8, byte(v))
	case v >= math.MinInt16 && v <= math.MaxInt16:
		w.buf = binary.LittleEndian.AppendUint16(append(w.buf, encoded|encInt16), uint16(v))
	default:
		w.buf = binary.LittleEndian.AppendUint32(append(w.buf, encoded|encInt32), uint32(v))
	}
}
