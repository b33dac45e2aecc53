package tracking

import (
	"fmt"
	"slices"
	"testing"
)

func TestReadersOfAKey(t *testing.T) {
	table := NewTable()
	for _, id := range []int64{5, 2, 9, 2} {
		table.Remember([]byte("a"), id)
	}
	table.Remember([]byte("b"), 2)
	if s := table.Stats(); s.Keys != 2 || s.Items != 4 {
		t.Errorf("remembers %+v", s)
	}
	if got := table.Changed([]byte("a"), 5, false); !slices.Equal(got, []int64{2, 5, 9}) {
		t.Errorf("a change of a concerns %v", got)
	}
	if got := table.Changed([]byte("a"), 5, false); got != nil {
		t.Errorf("a second change concerns %v", got)
	}
	table.Clear()
	if s := table.Stats(); s.Keys != 0 || s.Items != 0 {
		t.Errorf("cleared, it remembers %+v", s)
	}
}

func TestLimitOfTheTable(t *testing.T) {
	table := NewTable()
	const keys = 3 * maxEvictions
	for i := range keys {
		table.Remember(fmt.Append(nil, i), 1)
	}
	evicted := 0
	limit := func(n int) {
		table.Limit(n, func(key []byte, readers []int64) {
			evicted++
			if len(key) == 0 || !slices.Equal(readers, []int64{1}) {
				t.Errorf("%q of %v", key, readers)
			}
		})
	}
	if limit(0); evicted != 0 {
		t.Errorf("evicted %d keys without a limit", evicted)
	}
	if limit(1); evicted != maxEvictions {
		t.Errorf("evicted %d keys at a time", evicted)
	}
	if limit(keys - maxEvictions - 7); evicted != maxEvictions+7 || table.Stats().Items != table.Stats().Keys {
		t.Errorf("evicted %d keys; left %+v", evicted, table.Stats())
	}
}

// A client in BCAST mode hears once of each key below its prefixes; with NOLOOP not of its
// own changes, but of keys that expired when it read them.
func TestBroadcast(t *testing.T) {
	table := NewTable()
	all, own := table.Join(1), table.Join(2)
	own.NoLoop = true
	if !table.AddPrefix(all, "") || !table.AddPrefix(own, "user:") || table.AddPrefix(own, "user:") {
		t.Error("does not tell new prefixes from known ones")
	}
	for _, key := range []string{"user:2", "user:1", "other", "user:1"} {
		table.Changed([]byte(key), 2, false)
	}
	table.Changed([]byte("user:3"), 2, true)
	table.Changed([]byte("user:4"), 1, false)
	heard := func() map[int64]string {
		out := make(map[int64]string)
		table.Broadcast(func(c *Client, keys [][]byte) { out[c.ID] += fmt.Sprintf("%s", keys) })
		return out
	}
	if got := heard(); got[1] != "[other user:1 user:2 user:3 user:4]" || got[2] != "[user:3 user:4]" {
		t.Errorf("told %v", got)
	}
	if got := heard(); len(got) > 0 {
		t.Errorf("told again: %v", got)
	}
	table.Leave(all)
	if s := table.Stats(); s.Prefixes != 1 || s.Clients != 1 || table.Empty() {
		t.Errorf("after the first left: %+v", s)
	}
	if table.Leave(own); !table.Empty() {
		t.Error("not empty")
	}
}

func TestWhichReadsAreRemembered(t *testing.T) {
	for _, c := range []struct {
		client Client
		want   bool
	}{
		{Client{}, true},
		{Client{Mode: Mode{BCast: true}}, false},
		{Client{Mode: Mode{OptIn: true}}, false},
		{Client{Mode: Mode{OptIn: true}, Caching: true}, true},
		{Client{Mode: Mode{OptOut: true}}, true},
		{Client{Mode: Mode{OptOut: true}, Caching: true}, false},
	} {
		if got := c.client.Remembers(); got != c.want {
			t.Errorf("%+v: %v", c.client, got)
		}
	}
}
