package compat

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// contents is all data of a server, in a form that does not depend on its version or its encodings.
// The map's keys name a key, a hash field, a part of a stream or a library.
type contents map[string]item

type item struct {
	value   string
	expires int64 // Unix time in milliseconds, or -1
}

// differing returns the names of the items that differ. Expiry times may differ by slack milliseconds.
func (c contents) differing(other contents, slack int64) []string {
	both := maps.Clone(c)
	maps.Copy(both, other)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(name string) bool {
		a, b := c[name], other[name]
		return a.value == b.value && max(a.expires-b.expires, b.expires-a.expires) <= slack
	})
}

// compare returns an error that describes the items in which got differs.
func (c contents) compare(got contents, slack int64) error {
	var all []error
	for _, name := range c.differing(got, slack) {
		all = append(all, fmt.Errorf("%s: got %v, want %v", name, got[name], c[name]))
	}
	return errors.Join(all...)
}

func (i item) String() string {
	if i == (item{}) {
		return "nothing"
	}
	return fmt.Sprintf("%.300s (expiry %d)", i.value, i.expires)
}

// readContents reads all databases. It leaves the connection in database 0 and RESP2.
func readContents(server *rawConn) contents {
	c := contents{}
	server.ask("HELLO", "2")
	used := server.ask("INFO", "keyspace").Text
	for db := 15; db >= 0; db-- {
		if db > 0 && !strings.Contains(used, fmt.Sprintf("db%d:", db)) {
			continue
		}
		server.ask("SELECT", strconv.Itoa(db))
		for _, key := range server.ask("KEYS", "*").Strings() {
			c.readKey(server, fmt.Sprintf("database %d, key %q", db, key), key)
		}
	}
	for _, library := range server.ask("FUNCTION", "LIST", "WITHCODE").Elems {
		p := library.Pairs()
		c["library "+p["library_name"].Text] = item{p["library_code"].Text, -1}
	}
	return c
}

func (c contents) readKey(server *rawConn, name, key string) {
	var values []string
	kind := server.ask("TYPE", key).Text
	switch kind {
	case "string":
		values = []string{withoutCachedCount(server.ask("GET", key).Text)}
	case "list":
		values = server.ask("LRANGE", key, "0", "-1").Strings()
	case "set":
		values = slices.Sorted(slices.Values(server.ask("SMEMBERS", key).Strings()))
	case "zset":
		values = server.ask("ZRANGE", key, "0", "-1", "WITHSCORES").Strings()
		for i := 1; i < len(values); i += 2 {
			score, _ := strconv.ParseFloat(values[i], 64)
			values[i] = fmt.Sprint(score + 0) // -0 becomes 0: Redis keeps the sign only in some encodings
		}
	case "hash":
		if c.readFields(server, name, key) == 0 { // all fields have expired
			return
		}
	case "stream":
		c.readStream(name, server.ask("XINFO", "STREAM", key, "FULL", "COUNT", "0").Pairs())
	}
	c[name] = item{fmt.Sprintf("%s %q", kind, values), server.ask("PEXPIRETIME", key).Int}
}

// withoutCachedCount removes the cached result of PFCOUNT from a HyperLogLog.
func withoutCachedCount(value string) string {
	if strings.HasPrefix(value, "HYLL") && len(value) >= 16 {
		return value[:8] + value[16:]
	}
	return value
}

func (c contents) readFields(server *rawConn, name, key string) int {
	fields := server.ask("HGETALL", key).Pairs()
	for field, value := range fields {
		it := item{strconv.Quote(value.Text), -1}
		if times := server.ask("HPEXPIRETIME", key, "FIELDS", "1", field).Elems; len(times) > 0 { // an error at older servers
			it.expires = times[0].Int
		}
		c[fmt.Sprintf("%s, field %q", name, field)] = it
	}
	return len(fields)
}

func (c contents) readStream(name string, info map[string]resp.Value) {
	for _, part := range []string{"entries", "last-generated-id", "max-deleted-entry-id", "entries-added"} {
		c[name+", "+part] = item{printed(info[part]), -1}
	}
	for _, g := range info["groups"].Elems {
		group := g.Pairs()
		name := fmt.Sprintf("%s, group %q", name, group["name"].Text)
		c[name] = item{group["last-delivered-id"].Text, -1}
		for _, pending := range group["pending"].Elems {
			c[name+", pending "+pending.Elems[0].Text] = item{printed(pending.Elems[1]), -1}
			c[name+", deliveries of "+pending.Elems[0].Text] = item{printed(pending.Elems[3]), -1}
		}
		for _, consumer := range group["consumers"].Elems {
			c[name+", consumer "+printed(consumer.Pairs()["name"])] = item{"exists", -1}
		}
	}
}

// printed returns a reply as text.
func printed(v resp.Value) string {
	switch {
	case v.Null:
		return "nil"
	case v.Kind == ':':
		return strconv.FormatInt(v.Int, 10)
	case v.Kind != '*':
		return strconv.Quote(v.Text)
	}
	var elems []string
	for _, e := range v.Elems {
		elems = append(elems, printed(e))
	}
	return fmt.Sprint(elems)
}
