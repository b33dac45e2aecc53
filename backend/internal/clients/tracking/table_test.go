package tracking

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestReadersOfAKey(t *testing.T) {
	table := NewTable()
	two, five, nine := table.Join(2), table.Join(5), table.Join(9)
	for _, c := range []*Client{five, two, nine, two} {
		table.Remember([]byte("a"), c)
	}
	table.Remember([]byte("b"), two)
	if s := table.Stats(); s.Keys != 2 || s.Items != 4 {
		t.Errorf("remembers %+v", s)
	}
	if got := table.Changed([]byte("a"), 5, false); !slices.Equal(got, []*Client{two, five, nine}) {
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
	c := table.Join(1)
	const keys = 3 * maxEvictions
	for i := range keys {
		table.Remember(fmt.Append(nil, i), c)
	}
	evicted := 0
	limit := func(n int) {
		table.Limit(n, func(key []byte, readers []*Client) {
			evicted++
			if len(key) == 0 || !slices.Equal(readers, []*Client{c}) {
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

// Reads, changes and departures go on while a sweep runs. It keeps the reads of the other clients, and leaves a table
// that is about as large as one that has only those.
func TestSweepForgetsClientsThatHaveLeft(t *testing.T) {
	for seed := range uint64(20) {
		random, table := rand.New(rand.NewPCG(seed, 0)), NewTable()
		clients, read := make([]*Client, 2+random.IntN(20)), map[string]map[*Client]bool{}
		for id := range clients {
			clients[id] = table.Join(int64(id))
		}
		keys := 1 + random.IntN(5000)
		for range 5000 {
			key, id := fmt.Sprint(random.IntN(keys)), random.IntN(len(clients))
			switch n := random.IntN(100); {
			case n == 0:
				table.Leave(clients[id])
				clients[id] = table.Join(int64(id))
			case n < 10:
				table.Sweep(10)
			case n < 20:
				table.Changed([]byte(key), 0, false)
				delete(read, key)
			case read[key] == nil:
				read[key] = map[*Client]bool{}
				fallthrough
			default:
				table.Remember([]byte(key), clients[id])
				read[key][clients[id]] = true
			}
		}
		for _, c := range clients[1:] {
			table.Leave(c)
		}
		for table.Sweep(100) {
		}
		size, fresh := table.Bytes(), NewTable()
		for key, readers := range read {
			told := table.Changed([]byte(key), 0, false)
			if readers[clients[0]] {
				fresh.Remember([]byte(key), clients[0])
				if !slices.Contains(told, clients[0]) {
					t.Fatalf("seed %d: the sweep has dropped a read of %s", seed, key)
				}
			}
		}
		if size > 2*fresh.Bytes()+500 {
			t.Errorf("seed %d: %d bytes, and %d in a fresh table", seed, size, fresh.Bytes())
		}
		if r := table.reads; r.items != 0 || r.entryBytes != 0 {
			t.Errorf("seed %d: the empty table counts %d items and %d bytes", seed, r.items, r.entryBytes)
		}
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
