package rdb

import (
	"io"

	"holdfast/backend/internal/store"
)

// ReadHeader reads a snapshot's metadata and reports whether the snapshot is empty. It reads no keys
// and verifies no checksum. Info.ScanOrder is set if the snapshot has one.
func ReadHeader(in io.Reader) (info Info, empty bool, err error) {
	scratch, err := store.New(1)
	if err != nil {
		return Info{}, false, err
	}
	defer scratch.Close()
	initial := scratch.ScanOrder()
	l := newLoader(in, scratch)
	var op byte
	for err = l.header(); err == nil; err = l.aux() {
		if op, err = l.byte(); err != nil || op != opAux {
			break
		}
	}
	if order := scratch.ScanOrder(); order != initial {
		l.info.ScanOrder = order.Secret()
	}
	return l.info, op == opEnd, err
}
