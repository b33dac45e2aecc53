package rdb

import (
	"bytes"
	"fmt"
	"io"

	"holdfast/backend/internal/store"
)

// HeadSize is how many bytes of a snapshot UsedMemory needs.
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
	const most = 1 << 56 // callers compute with the result
	return min(max(l.info.UsedMemory, 0), most)
}

// Verify reads a snapshot without keeping its data, and checks its structure, types, databases and
// checksum. scratch is an empty store that is configured like the one to load into.
//
// If watch denies the memory to examine a value, only the checksum covers the rest. Verify does not
// detect duplicate keys or members, so a load can still fail.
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
		return fmt.Errorf("key %.64q: %w", l.name, err)
	}
	return nil
}

// verifyValue builds only those values whose structure cannot be checked element by element.
func (l *loader) verifyValue(kind byte) error {
	text := func() error { _, err := l.text(); return err }
	switch kind {
	case typeString:
		return text()
	case typeList, typeSet:
		return l.verifyElements(text)
	case typeHash:
		return l.verifyElements(text, text)
	case typeZSet2:
		return l.verifyElements(text, func() error { _, err := l.binaryScore(); return err })
	case typeQuicklist2:
		return l.verifyElements(func() error { return l.skipLengths(1) }, text)
	}
	it, err := l.item(kind)
	it.drop(l.into)
	return err
}

// verifyElements reads a count and then that many elements, each of which consists of fields.
func (l *loader) verifyElements(fields ...func() error) error {
	n, err := l.count()
	for i := 0; i < n*len(fields) && err == nil; i++ {
		err = fields[i%len(fields)]()
	}
	return err
}

// skipToChecksum reads the rest of the source, whose last bytes are the checksum.
func (l *loader) skipToChecksum() error {
	const checksumSize = 8
	for {
		ahead, err := l.in.Peek(readAhead)
		if err != nil && err != io.EOF {
			return l.cut(err)
		}
		if _, err := l.full(max(len(ahead)-checksumSize, 0)); err != nil {
			return err
		}
		if err == io.EOF {
			return l.checksum()
		}
	}
}
