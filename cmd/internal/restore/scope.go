package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// Scope selects the keys that a restore covers. The zero value covers all keys of all databases.
type Scope struct {
	OneDB   bool // only database DB
	DB      int
	Pattern string // only keys that match this pattern, as in SCAN; empty means all
}

// Whole reports whether the scope covers all keys of all databases.
func (s Scope) Whole() bool { return !s.OneDB && s.Pattern == "" }

// Has reports whether the scope covers a key of a database.
func (s Scope) Has(db int, key []byte) bool { return s.hasDB(db) && matches([]byte(s.Pattern), key) }

func (s Scope) hasDB(db int) bool { return !s.OneDB || db == s.DB }

// hasAllNames reports whether the scope consists of whole databases.
func (s Scope) hasAllNames() bool { return s.Pattern == "" || s.Pattern == "*" }

// matches decides for the keys of both the snapshot and the server, so that no difference between two
// implementations of patterns can delete a key that is then not restored.
func matches(pattern, key []byte) bool {
	return len(pattern) == 0 || string(pattern) == "*" || command.Match(pattern, key, false)
}

// serverPattern returns a pattern for SCAN that every server reads alike, and that matches at least the scope.
func (s Scope) serverPattern() string {
	if i := strings.IndexAny(s.Pattern, `*?[\`); i >= 0 {
		return s.Pattern[:i] + "*"
	}
	return s.Pattern + "*"
}

// phrase returns the words that follow "keys" in a message.
func (s Scope) phrase() (text string) {
	if s.Pattern != "" {
		text = fmt.Sprintf(" matching %q", s.Pattern)
	}
	if s.OneDB {
		text += fmt.Sprintf(" in database %d", s.DB)
	}
	return text
}

// keyCounts maps databases to numbers of keys.
type keyCounts map[int]int64

func (c keyCounts) total() (n int64) {
	for _, keys := range c {
		n += keys
	}
	return n
}

func (c keyCounts) databases() []int { return slices.Sorted(maps.Keys(c)) }

// databaseSizes returns the sizes of the scope's databases that have keys.
func (j *job) databaseSizes(ctx context.Context) (keyCounts, error) {
	info, err := j.link.info(ctx, "keyspace")
	sizes := keyCounts{}
	for name := range info {
		if db, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil && j.hasDB(db) && info.Sub(name).Int("keys") > 0 {
			sizes[db] = info.Sub(name).Int("keys")
		}
	}
	return sizes, err
}

// countScope returns how many keys the server has in the scope.
func (j *job) countScope(ctx context.Context) (keyCounts, error) {
	if j.hasAllNames() {
		return j.databaseSizes(ctx)
	}
	counts := keyCounts{}
	err := j.scan(ctx, "Counting the server's keys", nil, func(db int, keys []string, _ []resp.Value) error {
		counts[db] += int64(len(keys))
		return nil
	})
	return counts, err
}

func (j *job) countExisting(ctx context.Context) (err error) {
	j.existing, err = j.countScope(ctx)
	return err
}

// scan walks the server's keys in the scope. For each portion of them, request may add requests to a batch,
// which travels with the next SCAN, and handle receives their replies. A key may come more than once.
func (j *job) scan(ctx context.Context, stage string, request func(b *batch, keys []string), handle func(db int, keys []string, replies []resp.Value) error) error {
	sizes, err := j.databaseSizes(ctx)
	if err != nil {
		return err
	}
	j.progress.begin(stage, inKeys, 0)
	for _, db := range sizes.databases() {
		var keys []string
		for cursor, more := "0", true; more || len(keys) > 0; {
			b := batch{db: db}
			if len(keys) > 0 && request != nil {
				request(&b, keys)
			}
			own := b.count
			if more {
				b.add("SCAN", cursor, "MATCH", j.serverPattern(), "COUNT", "2000")
			}
			replies, err := j.link.exchange(ctx, &b)
			if err == nil && len(keys) > 0 {
				err = handle(db, keys, replies[:own])
				j.progress.add(len(keys))
			}
			if keys = nil; err == nil && more {
				cursor, keys, err = j.scanned(replies[own])
				more = cursor != "0"
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// scanned returns the cursor in a reply to SCAN, and the keys that are in the scope.
func (s Scope) scanned(v resp.Value) (cursor string, keys []string, err error) {
	if len(v.Elems) != 2 {
		return "", nil, fmt.Errorf("SCAN: %s", v.Text)
	}
	pattern := []byte(s.Pattern)
	return v.Elems[0].Text, slices.DeleteFunc(v.Elems[1].Strings(), func(key string) bool { return !matches(pattern, []byte(key)) }), nil
}
