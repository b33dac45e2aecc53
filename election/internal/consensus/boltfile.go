package consensus

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// boltFile is raft.db. It has the format of package raft-boltdb, with which earlier releases read and
// write it. That package takes one transaction, and so two fsyncs, for each value; a vote has three.
type boltFile struct{ *bbolt.DB }

var (
	logBucket   = []byte("logs") // entries in MessagePack, by big-endian index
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
	values = map[string][]byte{}
	err = f.each(valueBucket, func(key, value []byte) error {
		values[string(key)] = bytes.Clone(value)
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	err = f.each(logBucket, func(key, value []byte) error {
		e := new(raft.Log)
		if err := codec.NewDecoderBytes(bytes.Clone(value), msgpack).Decode(e); err != nil {
			return fmt.Errorf("entry %#x: %w", key, err)
		}
		entries = append(entries, e)
		return nil
	})
	return values, entries, err
}

func (f boltFile) each(bucket []byte, visit func(key, value []byte) error) error {
	return f.View(func(tx *bbolt.Tx) error {
		if b := tx.Bucket(bucket); b != nil {
			return b.ForEach(visit)
		}
		return nil
	})
}

// write implements disk.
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
	for key, value := range values {
		if err := b.Put([]byte(key), value); err != nil {
			return err
		}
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
	return log.Put(bigEndian(c.entry.Index), encoded)
}
