package aof

import (
	"fmt"
	"strconv"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

// itemsPerCommand is the maximum number of collection elements per command when a rewrite encodes the
// data as commands (AOF_REWRITE_ITEMS_PER_CMD in Redis).
const itemsPerCommand = 64

// Writer encodes a snapshot as the commands that recreate the data, for a base file without an RDB
// preamble. The caller collects the encoded bytes with Take.
type Writer struct {
	buf  []byte
	db   int
	most int    // size of buf in bytes above which the full callback runs, even in the middle of a value
	full func() // callback that drains buf; nil if there is no limit
}

// NewWriter returns a Writer that has encoded nothing.
func NewWriter() *Writer { return &Writer{db: -1} }

// Take returns the bytes encoded since the last Take. The Writer uses spare, which may be nil, as its
// next buffer.
func (w *Writer) Take(spare []byte) []byte {
	out := w.buf
	w.buf = spare[:0]
	return out
}

// Limit sets a callback that the Writer calls whenever its buffer exceeds the given number of bytes,
// even in the middle of a value. The callback must drain the buffer with Take.
func (w *Writer) Limit(bytes int, full func()) { w.most, w.full = bytes, full }

// part is the size in bytes of the chunks in which the Writer encodes a large value. The caller can
// drain the buffer after each chunk.
const part = 256 << 10

// bulk appends an argument of a command. It appends a very long one in parts.
func (w *Writer) bulk(word []byte) {
	if w.full == nil || len(word) <= w.most {
		w.buf = resp.AppendBulk(w.buf, word)
	} else {
		w.buf = append(strconv.AppendInt(append(w.buf, '$'), int64(len(word)), 10), "\r\n"...)
		for len(word) > 0 {
			n := min(len(word), part)
			w.buf = append(w.buf, word[:n]...)
			word = word[n:]
			w.full()
		}
		w.buf = append(w.buf, "\r\n"...)
	}
	w.relieve()
}

// relieve calls the w.full callback to drain the buffer if the buffer exceeds its limit.
func (w *Writer) relieve() {
	if w.full != nil && len(w.buf) > min(w.most, part) {
		w.full()
	}
}

// Pending returns how many bytes wait for Take.
func (w *Writer) Pending() int { return len(w.buf) }

// Prepend inserts text before all bytes encoded so far. It must be called before the first Take.
func (w *Writer) Prepend(text []byte) { w.buf = append(text, w.buf...) }

// Entry encodes one key. It is a store.Sink.
func (w *Writer) Entry(db int, key []byte, v store.Value, expire int64) error {
	w.selectDB(db)
	if err := w.value(key, &v); err != nil {
		return err
	}
	w.expire(key, expire)
	return nil
}

func (w *Writer) selectDB(db int) {
	if db != w.db {
		w.db = db
		w.command("SELECT", strconv.AppendInt(nil, int64(db), 10))
	}
}

func (w *Writer) expire(key []byte, expire int64) {
	if expire != store.NoExpire {
		w.command("PEXPIREAT", key, strconv.AppendInt(nil, expire, 10))
	}
}

func (w *Writer) value(key []byte, v *store.Value) error {
	switch v.Type {
	case store.String:
		w.command("SET", key, v.Bytes)
	case store.List:
		w.list(key, v.List())
	case store.Set:
		set := v.Set()
		s := w.series("SADD", key, set.Len())
		set.Each(func(member []byte) bool { s.add(member); return true })
	case store.ZSet:
		z := v.ZSet()
		s := w.series("ZADD", key, z.Len())
		z.Each(0, z.Len(), false, func(member []byte, score float64) bool { s.addScored(member, score); return true })
	case store.Hash:
		h := v.Hash()
		write := w.hash(key, h.Len(), h.NextExpiry() != 0)
		h.EachWithExpiry(func(field, value []byte, at int64) bool { write(field, value, at); return true })
	case store.Stream:
		s := v.Stream()
		w.stream(key, s.Image())
	case store.Damaged: // a corrupt value that RESTORE stored undecoded; only its raw payload is available
		payload, err := rdb.AppendDump(nil, *v)
		if err != nil {
			return err
		}
		w.command("RESTORE", key, []byte("0"), payload)
	default:
		return fmt.Errorf("aof: cannot write a value of type %s", v.Type)
	}
	return nil
}

func (w *Writer) list(key []byte, l types.List) {
	s := w.series("RPUSH", key, l.Len())
	l.Each(0, l.Len(), types.Tail, func(element []byte) bool { s.add(element); return true })
}

// hash returns the function that writes each field of a hash. If some fields expire, every field gets
// commands of its own, so that one pass over the hash suffices.
func (w *Writer) hash(key []byte, fields int, expiring bool) func(field, value []byte, at int64) {
	if !expiring {
		s := w.series("HMSET", key, fields)
		return func(field, value []byte, _ int64) { s.element(field, value) }
	}
	return func(field, value []byte, at int64) {
		w.command("HMSET", key, field, value)
		if at != 0 {
			w.command("HPEXPIREAT", key, number(uint64(at)), []byte("FIELDS"), []byte("1"), field)
		}
	}
}

func (w *Writer) command(name string, args ...[]byte) {
	w.buf = resp.AppendBulkString(resp.AppendArray(w.buf, 1+len(args)), name)
	for _, a := range args {
		w.bulk(a)
	}
}

// series splits a collection's elements over several commands of bounded size.
type series struct {
	w     *Writer
	name  string
	key   []byte
	left  int // elements that are still to be written
	inCmd int // elements left to write in the current command
}

func (w *Writer) series(name string, key []byte, count int) *series {
	return &series{w: w, name: name, key: key, left: count}
}

func (s *series) add(word []byte) { s.element(word) }

func (s *series) addScored(member []byte, score float64) {
	var digits [64]byte
	s.element(types.AppendDouble(digits[:0], score), member)
}

func (s *series) element(words ...[]byte) {
	if s.inCmd == 0 {
		s.begin(words)
	}
	for _, word := range words {
		s.w.bulk(word)
	}
	s.inCmd--
}

// begin writes the header of the next command in the series. The longer the first element, the fewer
// elements the command gets, because loading holds each whole command in memory in addition to the
// data.
func (s *series) begin(first [][]byte) {
	size := 1
	for _, word := range first {
		size += len(word)
	}
	s.inCmd = min(s.left, itemsPerCommand, 1+part/size)
	s.left -= s.inCmd
	s.w.buf = resp.AppendArray(s.w.buf, 2+s.inCmd*len(first))
	s.w.buf = resp.AppendBulkString(s.w.buf, s.name)
	s.w.buf = resp.AppendBulk(s.w.buf, s.key)
}
