package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// boltFile reads and writes raft.db. It keeps the file format of package raft-boltdb, which earlier
// releases use. That package is too slow: it takes one transaction, and so two fsyncs, for each value,
// and casting a vote stores three values.
type boltFile struct{ *bbolt.DB }

var (
	logBucket   = []byte("logs") // entries (see decodeEntry), by big-endian index
	valueBucket = []byte("conf")

	msgpack = newMsgpack()
)

// newMsgpack returns a codec that encodes times as raft-boltdb does.
func newMsgpack() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.TimeNotBuiltin = true
	return h
}

// logChange stores one entry or, if entry is nil, deletes the entries from first to last.
type logChange struct {
	entry       *raft.Log
	first, last uint64
}

func bigEndian(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// read returns everything in the file.
func (f boltFile) read() (values map[string][]byte, entries []*raft.Log, err error) {
	if err := f.View(func(tx *bbolt.Tx) error { return verifyValues(tx.Bucket(valueBucket), tx.ID()) }); err != nil {
		return nil, nil, err
	}
	values = map[string][]byte{}
	err = f.each(valueBucket, func(key, value []byte) error {
		if k := string(key); (k == termKey || k == voteTermKey) && len(value) != 8 {
			return fmt.Errorf("%s is not a number: the stored raft term must be 8 bytes long", key)
		}
		values[string(key)] = bytes.Clone(value)
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	delete(values, string(checksumKey))
	err = f.each(logBucket, func(key, value []byte) error {
		e, err := decodeEntry(key, bytes.Clone(value))
		if err != nil {
			return fmt.Errorf("entry %#x: %w", key, err)
		}
		entries = append(entries, e)
		return nil
	})
	return values, entries, err
}

// decodeEntry decodes and verifies an entry: MessagePack, followed by a checksum. Earlier releases write no checksum, and
// ignore one.
func decodeEntry(key, value []byte) (*raft.Log, error) {
	e, decoder := new(raft.Log), codec.NewDecoderBytes(value, msgpack)
	if err := decoder.Decode(e); err != nil {
		return nil, err
	}
	switch end := decoder.NumBytesRead(); {
	case end < len(value) && !bytes.Equal(value[end:], checksum(value[:end])):
		return nil, errors.New("wrong checksum")
	case !bytes.Equal(key, bigEndian(e.Index)):
		return nil, errors.New("wrong index")
	}
	switch e.Type { // raft panics at a type or a configuration that it cannot decode
	case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		return e, nil
	case raft.LogConfiguration:
		return e, codec.NewDecoderBytes(e.Data, msgpack).Decode(new(raft.Configuration))
	}
	if decoder.NumBytesRead() < len(value) { // the checksum confirms the type
		return nil, errNewerFormat
	}
	return nil, fmt.Errorf("unknown type %d of raft log entry", e.Type)
}

func checksum(b []byte) []byte { return binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(b)) }

func (f boltFile) each(bucket []byte, visit func(key, value []byte) error) error {
	return f.View(func(tx *bbolt.Tx) error {
		if b := tx.Bucket(bucket); b != nil {
			return b.ForEach(visit)
		}
		return nil
	})
}

// write stores the values and applies the log changes in one transaction. It implements the disk
// interface.
func (f boltFile) write(values map[string][]byte, changes []logChange) error {
	return f.Update(func(tx *bbolt.Tx) error {
		if err := putValues(tx, values); err != nil {
			return err
		}
		log, err := tx.CreateBucketIfNotExists(logBucket)
		for i := 0; i < len(changes) && err == nil; i++ {
			err = changes[i].applyTo(log)
		}
		return err
	})
}

func putValues(tx *bbolt.Tx, values map[string][]byte) error {
	b, err := tx.CreateBucketIfNotExists(valueBucket)
	if err != nil {
		return err
	}
	if err := verifyValues(b, tx.ID()-1); err != nil { // damage since the start must not get a valid checksum
		return err
	}
	for key, value := range values {
		if err := b.Put([]byte(key), value); err != nil {
			return err
		}
	}
	return b.Put(checksumKey, valuesChecksum(b, tx.ID()))
}

// checksumKey holds the ID of the last transaction, and a checksum of the other values: raft accepts nothing after its
// term or vote. Releases up to 0.4.0 change the values but not this key, so it counts only in that transaction.
var checksumKey = []byte("HoldfastChecksum")

func valuesChecksum(b *bbolt.Bucket, txID int) []byte {
	var all []byte
	c := b.Cursor()
	for key, value := c.First(); key != nil; key, value = c.Next() {
		if !bytes.Equal(key, checksumKey) {
			all = fmt.Appendf(all, "%s %d %s", key, len(value), value)
		}
	}
	return append(bigEndian(uint64(txID)), checksum(all)...)
}

func verifyValues(b *bbolt.Bucket, txID int) error {
	if b == nil {
		return nil
	}
	if stored := b.Get(checksumKey); bytes.HasPrefix(stored, bigEndian(uint64(txID))) && !bytes.Equal(stored, valuesChecksum(b, txID)) {
		return errors.New("the term and the vote have a wrong checksum")
	}
	return nil
}

func (c logChange) applyTo(log *bbolt.Bucket) (err error) {
	if c.entry == nil {
		for i := c.first; i <= c.last && err == nil; i++ {
			err = log.Delete(bigEndian(i))
		}
		return err
	}
	var encoded []byte
	if err := codec.NewEncoderBytes(&encoded, msgpack).Encode(c.entry); err != nil {
		return err
	}
	return log.Put(bigEndian(c.entry.Index), append(encoded, checksum(encoded)...))
}
