package rdb

import (
	"bytes"
	"io"

	"holdfast/backend/internal/store"
)

// HeadSize is the number of bytes from the start of a snapshot that UsedMemory needs to find the
// used-mem field.
const HeadSize = 128

// UsedMemory returns how much memory the data took on the server that wrote a snapshot, or 0 if head,
// the beginning of the snapshot, does not say.
func UsedMemory(head []byte) int64 {
	l := loader{reader: newReader(bytes.NewReader(head), HeadSize)}
	for err := l.header(); err == nil && l.info.UsedMemory == 0; err = l.aux() {
		if op, err := l.byte(); err != nil || op != opAux {
			break
		}
	}
	const most = 1 << 56 // keeps the callers' arithmetic from overflowing
	return min(max(l.info.UsedMemory, 0), most)
}

// Verify reads a snapshot without keeping its data, and checks its structure, types, databases and
// checksum. scratch is an empty store that is configured like the one to load into.
//
// If watch.Take refuses the memory needed to examine a value, the rest of the snapshot is verified
// only by its checksum. Verify does not detect duplicate keys or members, so a load can still fail.
func Verify(in io.Reader, scratch *store.Store, watch Watch) (Info, error) {
	l := newLoader(in, scratch)
	l.watch, l.verifying = watch, true
	err := l.load()
	if l.denied != nil {
		err = l.skipToChecksum()
	}
	if err == nil {
		err = l.atEnd()
	}
	return l.info, err
}

// verifyKey reads one key with its value and discards them.
func (l *loader) verifyKey(kind byte) error {
	b, err := l.text()
	if err != nil {
		return err
	}
	l.name = append(l.name[:0], b...)
	if err := l.verifyValue(kind); err != nil {
		return l.keyError(err)
	}
	return nil
}

// verifyValue reads and discards a value of the given RDB type. Simple types are checked element by
// element; the others are built in memory and then freed.
func (l *loader) verifyValue(kind byte) error {
	text := l.skipText
	switch kind {
	case typeString:
		return text()
	case typeList, typeSet:
		return l.skipElements(text)
	case typeHash:
		return l.skipElements(text, text)
	case typeZSet2:
		return l.skipElements(text, func() error { _, err := l.binaryScore(); return err })
	case typeQuicklist2:
		return l.skipElements(func() error { return l.skipLengths(1) }, text)
	}
	it, err := l.item(kind)
	it.drop(l.into)
	return err
}

// skipElements reads a count and then that many elements. It reads each element by calling the given
// functions in order.
func (l *loader) skipElements(fields ...func() error) error {
	n, err := l.count()
	for i := 0; i < n*len(fields) && err == nil; i++ {
		err = fields[i%len(fields)]()
	}
	return err
}

// skipToChecksum reads the rest of the source, which ends with opEnd and the checksum. Without that marker,
// a snapshot that is cut after eight zeros would pass as one that has no checksum.
func (l *loader) skipToChecksum() error {
	const endSize = 1 + 8
	for {
		ahead, err := l.in.Peek(readAhead)
		if err != nil && err != io.EOF {
			return l.cut(err)
		}
		if _, err := l.full(max(len(ahead)-endSize, 0)); err != nil {
			return err
		}
		if err == io.EOF {
			break
		}
	}
	if op, err := l.byte(); err != nil || op != opEnd {
		return l.cut(io.ErrUnexpectedEOF)
	}
	return l.checksum()
}
