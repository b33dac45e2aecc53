package harness

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// Fill creates the given number of keys with 200-byte values, using Lua scripts that write 20,000 keys
// each.
func (c *Cluster) Fill(keys int) {
	c.T.Helper()
	const script = "for i = 1, tonumber(ARGV[1]) do redis.call('set', KEYS[1] .. ':' .. i, string.rep('x', 200)) end"
	const unit = 20_000
	for from := 0; from < keys; from += unit {
		MustDo(c.T, c.Proxy(), "EVAL", script, "1", fmt.Sprintf("fill:%d", from), strconv.Itoa(min(unit, keys-from)))
	}
}

// contents is the data in database 0 of a node, by key.
type contents map[string]item

type item struct {
	value   string
	expires int64 // as PEXPIRETIME has returned it
}

func (it item) String() string { return fmt.Sprintf("%.200q (PEXPIRETIME %d)", it.value, it.expires) }

// dropExpired removes the keys that have expired by now. A node that was read a moment later may lack them.
func (c contents) dropExpired(now time.Time) {
	const never = -1 // a key that has expired while it was read has -2
	maps.DeleteFunc(c, func(_ string, it item) bool { return it.expires != never && it.expires <= now.UnixMilli() })
}

// contentsOf reads a node. It retries, because a master closes its connections when it is demoted.
func contentsOf(t *testing.T, addr string) (all contents) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	Await(t, 20*time.Second, addr+" is read", func() (err error) {
		all, err = readNode(ctx, addr)
		return err
	})
	return all
}

func readNode(ctx context.Context, addr string) (all contents, err error) {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// ask sends one request for each key, pipelined, and returns the replies. Once err is set, it
	// stops reading replies and returns zero values.
	ask := func(keys []string, request func(i int) []string) []resp.Value {
		all := make([]resp.Value, 0, len(keys))
		for chunk := range slices.Chunk(keys, 500) {
			at := len(all)
			for i := range chunk {
				conn.Send(request(at + i)...)
			}
			for range chunk {
				var v resp.Value
				if err == nil {
					v, err = conn.Receive(ctx)
				}
				all = append(all, v)
			}
		}
		return all
	}
	keys := strings.Fields(Joined(ask([]string{"*"}, func(int) []string { return []string{"KEYS", "*"} })[0]))
	kinds := ask(keys, func(i int) []string { return []string{"TYPE", keys[i]} })
	values := ask(keys, func(i int) []string { return readAll(kinds[i].Text, keys[i]) })
	expiries := ask(keys, func(i int) []string { return []string{"PEXPIRETIME", keys[i]} })
	all = make(contents)
	for i, key := range keys {
		v := values[i]
		if kinds[i].Text == "hash" { // keep each value tied to its field through the sort
			for j := 1; j < len(v.Elems); j += 2 {
				v.Elems[j].Text = v.Elems[j-1].Text + "=" + v.Elems[j].Text
			}
		}
		if kinds[i].Text == "hash" || kinds[i].Text == "set" { // these types are unordered, so sort them for comparison
			slices.SortFunc(v.Elems, func(a, b resp.Value) int { return strings.Compare(a.Text, b.Text) })
		}
		all[key] = item{Flatten(v), expiries[i].Int}
	}
	return all, err
}

// readAll returns the command that reads the whole value of a key.
func readAll(kind, key string) []string {
	switch kind {
	case "list":
		return []string{"LRANGE", key, "0", "-1"}
	case "set":
		return []string{"SMEMBERS", key}
	case "hash":
		return []string{"HGETALL", key}
	case "stream":
		return []string{"XRANGE", key, "-", "+"}
	case "zset":
		return []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}
	}
	return []string{"GET", key}
}
