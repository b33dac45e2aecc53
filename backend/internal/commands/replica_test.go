package commands

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/internal/format/keyhash"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// copies is a master and a replica with other encodings and another clock.
type copies struct {
	t               *testing.T
	master, replica *rig
	recent          [][]string // the writes since the last comparison
}

func newCopies(t *testing.T) *copies {
	c := &copies{t: t, master: newRig(t), replica: newReplicaRig(t, 1)}
	c.master.Store.Space().Limits.StreamNodeMaxEntries = 3
	hooks := &c.master.Store.Hooks
	hooks.Expired = func(db int, key []byte) { c.replay(db, [][]byte{[]byte("DEL"), key}) }
	hooks.Evicted = hooks.Expired
	hooks.FieldsExpired = func(db int, key []byte, names [][]byte, _ bool) {
		c.replay(db, append([][]byte{[]byte("HDEL"), key}, names...))
	}
	return c
}

func newReplicaRig(t *testing.T, limit int) *rig {
	r := newRig(t)
	r.letPass(1e9)
	r.Replaying, r.Options.HLLSparseMax = true, limit
	r.Store.SetExpiry(store.ExpiryIgnore)
	r.Store.Space().Limits = types.Limits{HashMaxListpackEntries: limit, HashMaxListpackValue: limit, SetMaxIntsetEntries: limit,
		SetMaxListpackEntries: limit, SetMaxListpackValue: limit, ZSetMaxListpackEntries: limit, ZSetMaxListpackValue: limit,
		ListMaxListpackSize: limit, StreamNodeMaxEntries: limit}
	return r
}

func (c *copies) replay(db int, args [][]byte) {
	var request []string
	for _, arg := range args {
		request = append(request, string(arg))
	}
	c.replica.selectDB(db)
	if reply := c.replica.do(request...); reply[0] == '-' {
		c.t.Fatalf("the replica refuses %.60q after %.60q: %s", request, c.recent, reply)
	}
}

func (c *copies) run(request []string) {
	c.recent = append(c.recent, request)
	switch c.master.do(request...); {
	case c.master.Effects().Replace():
		c.master.Effects().Each(func(args [][]byte) { c.replay(0, args) })
	case c.master.Dirty() > 0:
		c.replay(0, c.master.Args)
	}
}

// reload replaces the replica by one that has loaded its snapshot.
func (c *copies) reload(asCommands bool, limit int) {
	c.recent = append(c.recent, []string{fmt.Sprint("reload, as commands: ", asCommands)})
	file := c.replica.snapshotAtOnce(asCommands)
	c.replica.Store.Close()
	if c.replica = newReplicaRig(c.t, limit); asCommands {
		c.replica.replayBase(file)
	} else if _, err := rdb.LoadWhole(bytes.NewReader(file), c.replica.Store, rdb.Watch{}); err != nil {
		c.t.Fatal(err)
	}
}

// sums returns the sum of each key as it was before meanwhile.
func (r *rig) sums(meanwhile func()) map[string]uint64 {
	sums := map[string]uint64{}
	walk, err := r.Store.StartWalk(keyhash.NewEncoder(func(db int, key []byte, sum uint64) { sums[itoa(db)+" "+string(key)] += sum }).Entry)
	if err == nil {
		meanwhile()
		_, err = walk.Step(math.MaxInt)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return sums
}

func (c *copies) compare(meanwhile func()) {
	before := len(c.recent)
	got, want := c.replica.sums(func() {}), c.master.sums(meanwhile)
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want)) {
		if got[key] != want[key] {
			c.t.Fatalf("%q differs after %.60q", key, c.recent)
		}
	}
	c.recent = c.recent[before:]
}

// unsteadyRequest returns a request whose effect depends on the clock, on chance or on an encoding.
func (g *streamGenerator) unsteadyRequest(master *rig) []string {
	key, ms, refs := g.key(g.pick("k", "h", "l", "s", "x", "z")), itoa(g.IntN(300)), g.pick("KEEPREF", "DELREF", "ACKED")
	k, x, most := g.key("k"), g.key("x"), "9223372036854775807"
	choices := [][]any{
		{"PEXPIRE", key, ms}, {"SET", k, "1 PX", ms}, {"GETEX", k, "PX", ms}, {"SPOP", g.key("s"), g.pick("", "2", "50")},
		{"RESTORE", key[:1] + "0", g.pick("0", ms), []string{parse(master.t, master.do("DUMP", key)).Text}, "REPLACE"},
		{"PFADD", k, g.members(0)}, {"PFCOUNT", k}, {"PFMERGE", g.keys("k")}, {"DEL", k}, {"PFDEBUG TODENSE", k},
		{"BITOP", g.pick("DIFF", "DIFF1", "ANDOR", "ONE"), k, g.keys("k")}, {"ZADD", g.key("z"), g.pick("-0", "0.1", "1e300"), g.member()},
		{"XADD", x, refs, g.trimming(), g.nextID(), "f v"}, {"XTRIM", x, g.trimming(), refs}, {"XDELEX", x, refs, "IDS 1", g.streamID()},
		{"XACKDEL", x, g.group(), refs, "IDS 1", g.streamID()}, {"XCLAIM", x, g.group(), "c0 0", g.streamIDs(), "FORCE RETRYCOUNT", most},
		{"XGROUP SETID", x, g.group(), "0 ENTRIESREAD", most}, {"XSETID", x, g.nextID(), "ENTRIESADDED", most},
	}
	return split(choices[g.IntN(len(choices))]...)
}

func TestReplicaHasTheSumsOfItsMaster(t *testing.T) {
	g := &streamGenerator{generator: &generator{Rand: rand.New(rand.NewPCG(newSeed(t), 0))}}
	c := newCopies(t)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(c.master.rows)), func(name string) bool {
		return name == "pfselftest" || strings.Contains(name, "rand") // reads that can take long
	})
	sources := []func() []string{g.request, g.request, func() []string { return g.mistyped(names) },
		func() []string { return g.streamRequest(split) }, func() []string { return g.geoRequest(split) },
		func() []string { return g.sortRequest(split) }, func() []string { return words(g.shortLivedFields()) }}
	for round := range few(requests) / 50 {
		g.wide, g.lastMs = g.IntN(4) == 0, 0
		source := sources[round%len(sources)]
		for range 50 {
			c.compare(func() {
				c.master.letPass(g.Int64N(5))
				for _, request := range [][]string{source(), source(), source(), g.unsteadyRequest(c.master)} {
					c.run(request)
				}
			})
		}
		c.master.Store.Evict()
		c.reload(g.IntN(2) == 0, 1<<g.IntN(10))
	}
	c.compare(func() {})
}

func TestReplicaFollowsUnusualWrites(t *testing.T) {
	for _, requests := range []string{
		"APPEND k x; PFADD k d", "SETRANGE k 0 x", "SETBIT k 0 1", "BITFIELD k SET u8 0 0",
		"BITOP NOT d k", "BITOP XOR k k k", "BITOP DIFF d k k", "RPUSH l k; SORT l BY nosort GET * STORE d",
		"XSETID x 1 ENTRIESADDED MAX; XADD x 2 f v",
		"XGROUP SETID x g 0 ENTRIESREAD MAX; XREADGROUP GROUP g c STREAMS x >",
		"XCLAIM x g c 0 1 FORCE RETRYCOUNT MAX; XCLAIM x g c 0 1",
	} {
		c := newCopies(t)
		for request := range strings.SplitSeq("PFADD k a b c; EXPIRE k 9; XADD x 1 f v; XGROUP CREATE x g 0;"+requests, ";") {
			c.run(words(strings.Replace(request, "MAX", "9223372036854775807", 1)))
		}
		c.reload(true, 1)
		c.compare(func() {})
	}
}
