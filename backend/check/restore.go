package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store/types"
)

// Restore reads a snapshot file and calls send with the requests that load it into a server: a SELECT per
// database, a RESTORE per key, and one FUNCTION RESTORE. The requests replace existing keys and functions.
// Their arguments are valid only during the call. Restore stops if send returns an error.
//
// Restore ignores the ACL users and configuration settings that Holdfast stores in a snapshot.
func Restore(name string, p Progress, send func(words ...[]byte) error) (keys int, err error) {
	return restore(name, p, send, func(string) {})
}

// Rehearse reads a snapshot file as Restore does, but sends nothing. It calls warn for everything that
// Restore would leave out or change.
func Rehearse(ctx context.Context, name string, p Progress, warn func(string)) (keys int, err error) {
	return restore(name, p, func(...[]byte) error { return ctx.Err() }, warn)
}

func restore(name string, p Progress, send func(words ...[]byte) error, warn func(string)) (keys int, err error) {
	file, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	snapshot := io.NewSectionReader(file, 0, size)
	var in io.Reader = snapshot
	if p != nil {
		p.File(name, snapshot.Size())
		in = io.TeeReader(snapshot, p)
	}
	db := -1
	var payload []byte
	var refused error
	info, at, err := rdb.Keys(in, types.DefaultLimits(), func(k *Key) (err error) {
		if payload, err = k.AppendDump(payload[:0]); err != nil {
			return err
		}
		if k.DB != db {
			db = k.DB
			refused = send([]byte("SELECT"), strconv.AppendInt(nil, int64(db), 10))
		}
		expire, how := int64(0), [][]byte{[]byte("REPLACE")}
		if k.Expires() {
			expire, how = k.Expire, append(how, []byte("ABSTTL"))
		}
		if refused == nil {
			keys++
			refused = send(append([][]byte{[]byte("RESTORE"), k.Name, strconv.AppendInt(nil, expire, 10), payload}, how...)...)
		}
		return refused
	})
	for _, warning := range info.Warnings {
		warn(warning)
	}
	if refused != nil {
		return keys, refused
	}
	if err := readError(snapshot, name, at, err); err != nil || len(info.Functions) == 0 {
		return keys, err
	}
	return keys, send([]byte("FUNCTION"), []byte("RESTORE"), rdb.AppendFunctions(nil, info.Functions), []byte("REPLACE"))
}

// readError explains why a snapshot cannot be restored, given that reading it ended at offset at with err.
func readError(snapshot *io.SectionReader, name string, at int64, err error) error {
	switch {
	case errors.Is(err, rdb.ErrUnsupported):
		return fmt.Errorf("%s contains unsupported data: %w", name, err)
	case err != nil:
		return fmt.Errorf("%s is damaged after %d bytes: %w. Take another copy of the file, or an older backup", name, at, err)
	case !endsAt(snapshot, at):
		return fmt.Errorf("%s has %d bytes after the end of its snapshot, which a restore would leave out. "+
			"If it is an append-only file, start a separate node with it, and take a snapshot there", name, snapshot.Size()-at)
	}
	return nil
}

// transferMark matches the delimiter of a diskless transfer, which `redis-cli --rdb -` writes after the snapshot.
var transferMark = regexp.MustCompile(`^[0-9a-f]{40}$`)

// endsAt reports whether no data follows an offset.
func endsAt(snapshot *io.SectionReader, offset int64) bool {
	rest, err := io.ReadAll(io.NewSectionReader(snapshot, offset, 64))
	return err == nil && (len(rest) == 0 || transferMark.Match(rest))
}
