package check

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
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
	in, _, file, err := open(name, p)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	db := -1
	var refused error
	info, at, err := rdb.Dumps(in, func(d rdb.Dumped) error {
		if d.DB != db {
			db = d.DB
			refused = send([]byte("SELECT"), strconv.AppendInt(nil, int64(db), 10))
		}
		expire, how := int64(0), [][]byte{[]byte("REPLACE")}
		if d.Expire != store.NoExpire {
			expire, how = d.Expire, append(how, []byte("ABSTTL"))
		}
		if refused == nil {
			keys++
			refused = send(append([][]byte{[]byte("RESTORE"), d.Key, strconv.AppendInt(nil, expire, 10), d.Payload}, how...)...)
		}
		return refused
	})
	for _, warning := range info.Warnings {
		warn(warning)
	}
	switch {
	case refused != nil:
		return keys, refused
	case errors.Is(err, rdb.ErrUnsupported):
		return keys, fmt.Errorf("%s contains unsupported data: %w", name, err)
	case err != nil:
		return keys, fmt.Errorf("%s is damaged after %d bytes: %w. Take another copy of the file, or an older backup", name, at, err)
	case len(info.Functions) > 0:
		return keys, send([]byte("FUNCTION"), []byte("RESTORE"), rdb.AppendFunctions(nil, info.Functions), []byte("REPLACE"))
	}
	return keys, nil
}
