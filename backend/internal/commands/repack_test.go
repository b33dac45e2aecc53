package commands

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/internal/store"
)

// Two stores run the same random requests, and only one repacks. No reply may tell them apart.
func TestRepackingChangesNoReply(t *testing.T) {
	rng := rand.New(rand.NewPCG(newSeed(t), 0))
	tidy, untidy := newRig(t), newRig(t)
	tidy.Store.RepackStreams(true)
	for _, r := range []*rig{tidy, untidy} {
		limits := &r.Store.Space().Limits
		limits.HashMaxListpackEntries, limits.SetMaxListpackEntries, limits.ZSetMaxListpackEntries = 8, 8, 8
		limits.SetMaxIntsetEntries, limits.StreamNodeMaxEntries = 10, 7
	}
	number := func(n int) string { return strconv.Itoa(rng.IntN(n)) }
	element := func() string {
		if rng.IntN(8) == 0 {
			return []string{"a", "", long, "70000", "-5000000000"}[rng.IntN(5)]
		}
		return number(14)
	}
	last, converted := 0, map[string]bool{}
	for step := range 20_000 {
		n := number(2)
		h, s, z, x := "h"+n, "s"+n, "z"+n, "x"+n
		kind := []string{"h", "s", "z", "x"}[rng.IntN(4)]
		last++
		recent := func() string { return strconv.Itoa(max(last-rng.IntN(600), 1)) }
		requests := [][]string{
			{"HSET", h, element(), element()}, {"HDEL", h, element(), element()}, {"HPERSIST", h, "FIELDS", "1", element()},
			{"HEXPIRE", h, "1000000" + number(5), "FIELDS", "1", element()}, {"HTTL", h, "FIELDS", "1", element()}, {"HGETALL", h},
			{"SADD", s, element()}, {"SREM", s, element()}, {"SMEMBERS", s},
			{"ZADD", z, number(9) + "." + number(3), element()}, {"ZREM", z, element()}, {"ZRANGE", z, "0", "-1", "WITHSCORES"},
			{"XADD", x, strconv.Itoa(last), element(), element()}, {"XADD", x, strconv.Itoa(last), "1", element(), "2", "3"},
			{"XTRIM", x, "MAXLEN", strconv.Itoa(20 + rng.IntN(30))}, {"XRANGE", x, recent(), "+"}, {"XREVRANGE", x, "+", "-"},
			{"XDEL", x},
		}
		request := requests[rng.IntN(len(requests))]
		for request[0] == "XDEL" && len(request) < 100 {
			request = append(request, recent())
		}
		if step%50 == 0 {
			request = [][]string{{"RENAME", kind + n, kind + number(2)}, {"COPY", kind + "0", kind + "1", "REPLACE"},
				{"EXPIRE", kind + n, "100000000"}, {"DEL", kind + n}}[rng.IntN(4)]
		}
		if got, want := sortedReply(tidy, request), sortedReply(untidy, request); !slices.Equal(got, want) {
			t.Fatalf("step %d: %.20q\n got %.20q\nwant %.20q", step, request, got, want)
		}
		for _, r := range []*rig{tidy, untidy} {
			r.Now += 300
			r.Store.SetNow(r.Now)
		}
		before := tidy.line("OBJECT ENCODING " + kind + n)
		tidy.Store.Tidy(1 + rng.IntN(30))
		if after := tidy.line("OBJECT ENCODING " + kind + n); after != before {
			converted[kind+" "+before+" "+after] = true
		}
	}
	if len(converted) < 4 {
		t.Errorf("only these conversions were tried: %v", converted)
	}
	tidy.do("DEL", "h0", "h1", "s0", "s1", "z0", "z1", "x0", "x1")
	for tidy.Store.Tidy(100) || tidy.Store.Rehash(100) {
	}
	keys, expires := tidy.DB.Overhead()
	if used := tidy.Store.UsedMemory(); used > int64(keys+expires) {
		t.Errorf("%d bytes are left", used)
	}
}

func sortedReply(r *rig, request []string) (elements []string) {
	reply := parse(r.t, r.do(request...))
	if request[0] != "HGETALL" && request[0] != "SMEMBERS" {
		return []string{show(reply)}
	}
	for _, e := range reply.Elems {
		elements = append(elements, e.Text)
	}
	slices.Sort(elements)
	return elements
}

func TestRepackFollowsTheKey(t *testing.T) {
	for _, c := range []struct {
		request, key string
		db           int
	}{{"RENAME k other", "other", 0}, {"MOVE k 1", "k", 1}, {"COPY k other", "other", 0}} {
		r := newRig(t)
		r.do("SADD", "k", "a", long)
		r.do("SREM", "k", long)
		r.line(c.request)
		r.DB = r.Store.DB(c.db)
		for _, want := range []string{"hashtable", "listpack"} {
			for r.Store.Tidy(100) {
			}
			if got := r.line("OBJECT ENCODING " + c.key); got != want {
				t.Errorf("%s: %s instead of %s", c.request, got, want)
			}
			r.Now += 2000
			r.Store.SetNow(r.Now)
		}
	}
}

func TestDuplicateArgumentsLeaveNoLargeEncoding(t *testing.T) {
	for _, c := range []struct {
		command, template string
		distinct          int
		want              string
	}{{"SADD", "N", 300, "intset"}, {"SADD", "mN", 70, "listpack"}, {"HSET", "N v", 70, "listpack"}, {"ZADD", "1 N", 70, "listpack"}} {
		p := &player{rig: newRig(t), key: "k"}
		limits := &p.Store.Space().Limits
		limits.HashMaxListpackEntries, limits.SetMaxListpackEntries, limits.ZSetMaxListpackEntries = 100, 100, 100
		request := []string{c.command, p.key}
		for i := range c.distinct * 9 / 5 {
			request = append(request, words(strings.Replace(c.template, "N", strconv.Itoa(i%c.distinct), 1))...)
		}
		for _, key := range []string{"new", "existing"} {
			p.do(request...)
			p.idle()
			if got := p.line("OBJECT ENCODING k"); got != c.want {
				t.Errorf("%+v, %s key: %s", c, key, got)
			}
			p.do("DEL", p.key)
			p.do(request[:4]...)
		}
	}
}

func TestHashWithoutExpiriesDropsTheirColumn(t *testing.T) {
	p := &player{rig: newRig(t)}
	p.do("HSET", "k", "a", "1", "2", "b")
	p.line("HEXPIRE k 100 FIELDS 1 a")
	for _, want := range []string{"listpackex", "listpack"} {
		p.idle()
		p.script("OBJECT ENCODING k => " + want)
		if got := sortedReply(p.rig, words("HGETALL k")); !slices.Equal(got, words("1 2 a b")) {
			t.Errorf("%s: %q", want, got)
		}
		p.line("HPERSIST k FIELDS 1 a")
	}
}

func TestStreamsKeepTheirNodesUntilAllowed(t *testing.T) {
	p := &player{rig: newRig(t), subject: &subject{add: "XADD K N-1 f V"}, key: "k"}
	for i, name := range p.fill(300) {
		if i%100 != 0 {
			p.run("XDEL K N-1", name)
		}
	}
	for _, want := range []int{3, 1} {
		p.idle()
		s, _, _ := p.DB.Stream([]byte(p.key))
		if nodes, _ := s.Nodes(); nodes != want {
			t.Errorf("%d nodes instead of %d", nodes, want)
		}
		p.Store.RepackStreams(true)
	}
}

// Deletions near the head of a long stream must keep neither its tail nor other keys from being repacked.
func TestRepackEndsBesideSteadyDeletions(t *testing.T) {
	const entries, nodeEntries = 3000, 10
	p := &player{rig: newRig(t), subject: &subject{add: "XADD K N-1 f V"}, key: "k"}
	p.Store.Space().Limits.StreamNodeMaxEntries = nodeEntries
	p.Store.RepackStreams(true)
	names := p.fill(entries)
	for i, name := range names[entries-10*nodeEntries:] {
		if i%nodeEntries != 0 {
			p.run("XDEL K N-1", name)
		}
	}
	nodes := func() int {
		s, _, _ := p.Store.DB(0).Stream([]byte(p.key))
		n, _ := s.Nodes()
		return n
	}
	p.DB = p.Store.DB(1)
	p.do("SADD", "set", "a", long)
	p.do("SREM", "set", long)
	p.DB = p.Store.DB(0)
	const steps = 100
	for step := range steps {
		p.do("XTRIM", p.key, "MINID", strconv.Itoa(step*nodeEntries+nodeEntries/2))
		p.Now += 1000
		p.Store.SetNow(p.Now)
		p.Store.Tidy(20)
	}
	if got, most := nodes(), entries/nodeEntries-steps-8; got > most {
		t.Errorf("%d nodes, want at most %d", got, most)
	}
	p.DB = p.Store.DB(1)
	p.script("OBJECT ENCODING set => listpack")
}

// Entries that are deleted behind a running repack get another one, even if no command follows.
func TestDeletionsBehindARepackAreNotForgotten(t *testing.T) {
	p := &player{rig: newRig(t), subject: &subject{add: "XADD K N-1 f V"}, key: "k"}
	p.Store.RepackStreams(true)
	p.Store.Space().Limits.StreamNodeMaxEntries = 2
	p.fill(200)
	p.script("XDEL k 2-1 199-1 => :2")
	p.Now += 1000
	p.Store.SetNow(p.Now)
	p.Store.Tidy(50)
	p.script("XDEL k 3-1 => :1")
	p.idle()
	if s, _, _ := p.DB.Stream([]byte(p.key)); s.NeedsRepack() {
		t.Error("the stream still waits for a repack")
	}
}

// A replica may not delete expired keys, and a master may not have got to them yet.
func TestRandomKeyFindsTheOnlyLiveKey(t *testing.T) {
	r := newRig(t)
	for i := range 5000 {
		r.do("SET", strconv.Itoa(i), "v", "PX", "1")
	}
	r.do("SET", "live", "v")
	r.Store.SetNow(r.Now + 10)
	for _, expiry := range []store.Expiry{store.ExpiryHide, store.ExpiryDelete} {
		r.Store.SetExpiry(expiry)
		r.script("RANDOMKEY => live")
	}
}

func TestDistinctDrawsEndWhateverIsPicked(t *testing.T) {
	r := newRig(t)
	r.Begin(nil)
	const size = 2000
	var name []byte
	r.draw(drawing{count: 300}, deck{
		size: size,
		pick: func() []byte {
			name = []byte("7")
			return name
		},
		each: func(visit func([]byte)) {
			for i := range size {
				name = []byte(strconv.Itoa(i))
				visit(name)
			}
		},
		reply: func() { r.Bulk(name) },
	})
	distinct := map[string]bool{}
	for _, e := range parse(t, r.Out).Elems {
		distinct[e.Text] = true
	}
	if len(distinct) != 300 {
		t.Errorf("%d distinct elements", len(distinct))
	}
}
