package archives

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

var record = flag.Bool("archives.record", false, "write what the archives contain to testdata; use it with -program and a release")

// contents describes all that a node stores, with one line for each key. The lines are sorted.
type contents []string

// probeKey exists for a moment while `holdfast up` tests that the group takes writes.
const probeKey = "holdfast:up:probe"

// setupQueries ask for what the archives store beside their keys.
var setupQueries = []string{
	"FUNCTION LIST WITHCODE",
	"SCRIPT EXISTS 59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9",
	"ACL GETUSER app",
	"CONFIG GET slowlog-max-len",
}

// recorded returns the contents that a release has found in an archive. With -archives.record, it first replaces them
// by the result of read.
func recorded(t *testing.T, name string, read func() contents) contents {
	t.Helper()
	file := "testdata/" + name + ".txt"
	if *record {
		harness.Must(t, os.WriteFile(file, []byte(strings.Join(read(), "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(file)
	harness.Must(t, err)
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

// withString returns the contents with one more string in database 0.
func (c contents) withString(key, value string) contents {
	return append(slices.Clone(c), keyLine(0, key, "string", -1, []string{value}))
}

// compare returns an error that lists the differences between c and the contents of a node.
func (c contents) compare(ctx context.Context, node string, login client.Options) error {
	got, err := readContents(ctx, node, login)
	if err != nil {
		return err
	}
	var differences []error
	for _, line := range c {
		if !slices.Contains(got, line) {
			differences = append(differences, errors.New("missing: "+line))
		}
	}
	for _, line := range got {
		if !slices.Contains(c, line) {
			differences = append(differences, errors.New("unexpected: "+line))
		}
	}
	return errors.Join(differences...)
}

func readContents(ctx context.Context, node string, login client.Options) (contents, error) {
	conn, err := client.Dial(ctx, node, login)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	r := reader{ctx: ctx, conn: conn}
	var all contents
	for _, query := range setupQueries {
		all = append(all, query+": "+summary(words(r.do(strings.Fields(query)...))))
	}
	for db := range 16 {
		r.do("SELECT", strconv.Itoa(db))
		for _, key := range words(r.do("KEYS", "*")) {
			if key == probeKey {
				continue
			}
			kind := r.do("TYPE", key).Text
			all = append(all, keyLine(db, key, kind, r.do("PEXPIRETIME", key).Int, r.value(kind, key)))
		}
	}
	slices.Sort(all)
	return all, r.err
}

// A reader sends commands until one fails.
type reader struct {
	ctx  context.Context
	conn *client.Conn
	err  error
}

func (r *reader) do(args ...string) (reply resp.Value) {
	if r.err == nil {
		reply, r.err = r.conn.Do(r.ctx, args...)
	}
	return reply
}

// value returns the whole value of a key, in a form that does not depend on its encoding.
func (r *reader) value(kind, key string) []string {
	switch kind {
	case "list":
		return words(r.do("LRANGE", key, "0", "-1"))
	case "set":
		return slices.Sorted(slices.Values(words(r.do("SMEMBERS", key))))
	case "zset":
		return words(r.do("ZRANGE", key, "0", "-1", "WITHSCORES"))
	case "hash":
		return r.hash(key)
	case "stream":
		return r.stream(key)
	}
	return words(r.do("GET", key))
}

// hash returns each field with its value and its expiry time.
func (r *reader) hash(key string) (all []string) {
	fields := slices.Sorted(slices.Values(words(r.do("HKEYS", key))))
	values := words(r.do(append([]string{"HMGET", key}, fields...)...))
	expiries := words(r.do(append([]string{"HPEXPIRETIME", key, "FIELDS", strconv.Itoa(len(fields))}, fields...)...))
	if r.err != nil {
		return nil
	}
	for i, field := range fields {
		all = append(all, field, values[i], expiries[i])
	}
	return all
}

// stream returns the entries, and each consumer group with its pending entries. It omits a group's entries-read and
// lag, which the first build wrote only to its snapshots.
func (r *reader) stream(key string) []string {
	all := words(r.do("XRANGE", key, "-", "+"))
	for _, group := range r.do("XINFO", "GROUPS", key).Elems {
		name := group.Elems[1].Text
		group.Elems = group.Elems[:8] // up to last-delivered-id
		all = slices.Concat(all, words(group), words(r.do("XPENDING", key, name)))
	}
	return all
}

// words returns the strings and integers of a reply, in their order.
func words(reply resp.Value) (all []string) {
	switch {
	case reply.Null:
		return nil
	case reply.Kind == ':':
		return []string{strconv.FormatInt(reply.Int, 10)}
	case reply.Kind != '*':
		return []string{reply.Text}
	}
	for _, element := range reply.Elems {
		all = append(all, words(element)...)
	}
	return all
}

func keyLine(db int, key, kind string, expiry int64, value []string) string {
	return fmt.Sprintf("db%d %s (%s, expiry %d): %s", db, key, kind, expiry, summary(value))
}

// summary quotes a short value, and returns the digest of a long one.
func summary(value []string) string {
	text := fmt.Sprintf("%+q", value)
	if len(text) <= 80 {
		return text
	}
	digest := sha256.Sum256([]byte(text))
	return fmt.Sprintf("length %d, SHA-256 %x", len(value), digest[:8])
}
