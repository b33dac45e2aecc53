// Package dataset compares the data of nodes that share no replication stream, as a client sees it.
package dataset

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// Set holds the keys of all databases, by a name for messages.
type Set map[string]entry

type entry struct {
	digest  string
	expires int64 // as PEXPIRETIME returns it
}

// Replies of PEXPIRETIME.
const (
	persistent = -1
	absent     = -2
)

// Read returns the data of a node to which nobody writes.
func Read(ctx context.Context, addr, password string) (Set, error) {
	conn, err := client.Dial(ctx, addr, client.Options{Password: password})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	keyspace, err := conn.Do(ctx, "INFO", "keyspace")
	s := Set{}
	for field := range resp.ParseInfo(keyspace.Text) {
		if db, ok := strings.CutPrefix(field, "db"); ok && err == nil {
			err = s.readDatabase(ctx, conn, db)
		}
	}
	return s, err
}

func (s Set) readDatabase(ctx context.Context, conn *client.Conn, db string) error {
	if _, err := conn.Do(ctx, "SELECT", db); err != nil {
		return err
	}
	keys, err := conn.Do(ctx, "KEYS", "*")
	if err != nil {
		return err
	}
	conn.Send(append([]string{"DEBUG", "DIGEST-VALUE"}, keys.Strings()...)...)
	for _, key := range keys.Strings() {
		conn.Send("PEXPIRETIME", key)
	}
	digests, err := conn.Receive(ctx)
	if err != nil {
		return err
	}
	for i, key := range keys.Strings() {
		expires, err := conn.Receive(ctx)
		if err != nil {
			return err
		}
		if expires.Int != absent {
			s[fmt.Sprintf("%q in database %s", key, db)] = entry{digests.Elems[i].Text, expires.Int}
		}
	}
	return nil
}

// Compare returns the first difference of s from want. It ignores keys that have expired by now, because the two were
// not read at the same time.
func (s Set) Compare(want Set, now time.Time) error {
	all := maps.Clone(s)
	maps.Copy(all, want)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch got, wanted := s[key].at(now), want[key].at(now); {
		case got == wanted:
		case got == entry{}:
			return fmt.Errorf("it lacks the key %s", key)
		case wanted == entry{}:
			return fmt.Errorf("it has the additional key %s", key)
		case got.expires != wanted.expires:
			return fmt.Errorf("the key %s expires at %d instead of %d", key, got.expires, wanted.expires)
		default:
			return fmt.Errorf("the key %s has another value", key)
		}
	}
	return nil
}

// at returns e, or the zero entry if it has expired.
func (e entry) at(now time.Time) entry {
	if e.expires != persistent && e.expires <= now.UnixMilli() {
		return entry{}
	}
	return e
}
