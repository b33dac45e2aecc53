package commands

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// newQueueRig returns a rig with a stream s of the entries 1-0 to 6-0. The first five are pending in
// group a, and the first four in group b.
func newQueueRig(t *testing.T) *rig {
	r := newRig(t)
	for i := 1; i <= 6; i++ {
		r.do("XADD", "s", itoa(i), "f", "v")
	}
	r.line("XGROUP CREATE s a 0")
	r.line("XGROUP CREATE s b 0")
	r.line("XREADGROUP GROUP a c COUNT 5 STREAMS s >")
	r.line("XREADGROUP GROUP b c COUNT 4 STREAMS s >")
	return r
}

func TestStreamDeleteWithReferences(t *testing.T) {
	newQueueRig(t).steps(`
		XDELEX s IDS 3 1 1 0-5 => [:1 :-1 :-1] | XDEL s 1-0 | xdel s
		XDELEX s DELREF IDS 1 1 => [:-1] | XACK s a 1-0; XACK s b 1-0 |
		XDELEX s IDS 3 1 2 6 ACKED => [:-1 :2 :2] | |
		XACKDEL s a ACKED IDS 3 2 5 6 => [:2 :2 :-1] | XACK s a 2-0 5-0 |
		XACKDEL s b ACKED IDS 1 2 => [:1] | XACK s b 2-0; XDEL s 2-0 | xdel s
		XACKDEL s b DELREF IDS 1 3 => [:1] | XACK s a 3-0; XACK s b 3-0; XDEL s 3-0 | xdel s
		XACKDEL s a KEEPREF IDS 1 4 => [:1] | XACK s a 4-0; XDEL s 4-0 | xdel s
		XACKDEL s b IDS 1 4 => [:1] | XACK s b 4-0 |
		XACKDEL s none IDS 2 5 x => [:-1 :-1] | |
		XDELEX none IDS 1 5 => [:-1] | |
		XDELEX s IDS 2 5 x => -ERR Invalid stream ID specified as stream command argument | |
		XDELEX s IDS 0 5 => -ERR Number of IDs must be a positive integer | |
		XDELEX s IDS 1 5 6 => -ERR syntax error | |
		XDELEX s ACKED DELREF IDS 1 5 => -ERR syntax error | |
		XLEN s => :2 | |
	`)
}

func TestStreamTrimWithReferences(t *testing.T) {
	newQueueRig(t).steps(`
		XTRIM s MAXLEN 0 ACKED => :0 | |
		XACK s a 1 3 5 => :3 | = |
		XACK s b 1 3 => :2 | = |
		XTRIM s MAXLEN ~ 0 LIMIT 5 ACKED => :0 | |
		XTRIM s ACKED MAXLEN 0 => :2 | XTRIM s MAXLEN 5; XDEL s 3-0; XSETID s 6-0 MAXDELETEDID 0-1 | xtrim s
		XADD s DELREF MINID ~ 3 7-* f v => 7-0 | XADD s 7-0 f v; XTRIM s MAXLEN 4; XACK s a 2-0; XACK s b 2-0 | xadd s, xtrim s
		XTRIM s MAXLEN 3 KEEPREF => :1 | XTRIM s MAXLEN 3 | xtrim s
		XADD s KEEPREF MAXLEN ~ 1 8-* f v => 8-0 | XADD s MAXLEN = 4 8-0 f v | xadd s
		XADD s ACKED 9 f v => 9-0 | XADD s 9 f v | xadd s
		XPENDING s b => [:1 4-0 4-0 [[c 1]]] | |
		XTRIM s MAXLEN 0 ACKED DELREF => -ERR syntax error | |
		XADD new ACKED MAXLEN 0 1 f v => 1-0 | XADD new 1-0 f v; XTRIM new MAXLEN 0 | xadd new, xtrim new
	`)
}

func TestStreamReadsLastEntry(t *testing.T) {
	r := newQueueRig(t)
	r.CanWait = true
	r.script(`
		XREAD COUNT 3 STREAMS s none + + => [[s [[6-0 [f v]]]]]
		XDEL s 6 => :1
		XREAD BLOCK 0 STREAMS s + => [[s [[5-0 [f v]]]]]
		XTRIM s MAXLEN 0 => :5
		XREAD STREAMS s + => nil-array
		XREAD BLOCK 0 STREAMS s + => waits
	`)
	if got := r.line("XREADGROUP GROUP a c STREAMS s +"); !strings.HasPrefix(got, "-ERR The + ID is meaningless") {
		t.Errorf("XREADGROUP from + answers %s", got)
	}
}

// Redis replicates a duplicate of an idempotent XADD too, and leaves its ID as "*".
func TestStreamFollowsIdempotentProducers(t *testing.T) {
	r := newRig(t)
	r.script("XADD s IDMP p 1 * f v => -" + errIdempotentAdd)
	r.Replaying = true
	r.script(`
		XADD s IDMP p 1 1-0 f v => 1-0
		XADD s IDMPAUTO p 2-0 f w => 2-0
		XADD s IDMP p 1 MAXLEN 0 * f v => nil
		XADD s IDMPAUTO p * f w => nil
		XLEN s => :2
	`)
}

// referenceRequest returns a stream request that often has an option for references.
func (g *streamGenerator) referenceRequest() []string {
	key, refs, ids := g.key("x"), g.pick("", "KEEPREF", "DELREF", "ACKED", "ACKED"), g.streamIDs()
	ids = fmt.Sprint("IDS ", len(strings.Fields(ids)), " ", ids)
	g.lastMs += g.IntN(2)
	switch g.IntN(12) {
	case 0:
		return split("XDELEX", key, refs, ids)
	case 1:
		return split("XACKDEL", key, g.group(), ids, refs)
	case 2:
		return split("XTRIM", key, g.trimming(), refs)
	case 3, 4, 5, 6:
		return split("XADD", key, refs, g.trimming(), itoa(g.lastMs/4)+"-*", "f v")
	case 7, 8, 9:
		return split("XREADGROUP GROUP g0 c COUNT 2", g.pick("", "NOACK"), "STREAMS", key, ">")
	case 10:
		return split("XGROUP CREATE", key, "g0 0")
	}
	return g.streamRequest(split)
}

func TestStreamReferencesReplicateInOldCommands(t *testing.T) {
	r, replica := newRig(t), newRig(t)
	limits := r.Store.Space().Limits
	limits.StreamNodeMaxEntries = 3
	r.Store.SetLimits(limits)
	replica.Store.SetLimits(limits)
	newer := regexp.MustCompile(`XDELEX|XACKDEL|KEEPREF|DELREF|ACKED`)
	g := &streamGenerator{generator: &generator{rand.New(rand.NewPCG(newSeed(t), 1)), false}}
	for i := range few(requests) {
		request := g.referenceRequest()
		if i%200 == 199 {
			sameStreams(t, r, replica)
			if r.Store.Digest() != replica.Store.Digest() {
				t.Fatalf("the digests differ after request %d", i)
			}
			request, g.lastMs = split("DEL x0 x1 x2 x3"), 0
		}
		if !arityOK(request) {
			continue
		}
		r.do(request...)
		if effects := r.propagated(); newer.MatchString(effects) {
			t.Fatalf("%q is replicated as %s", request, effects)
		}
		r.follow(t, replica)
	}
}
