package commands

import (
	"strconv"
	"strings"
	"testing"
)

func TestResultsThatCouldDifferAreReplicated(t *testing.T) {
	newRig(t).steps(`
		SADD s c a b => :3 | = | sadd s
		RPUSH l c a b => :3 | = | rpush l
		MSET w_a x w_b x w_c x => OK | = | set w_a, set w_b, set w_c
		SORT s BY w_* ALPHA STORE d => :3 | DEL d; RPUSH d a b c | sortstore d
		SORT s BY none_* ALPHA DESC LIMIT 0 2 GET # GET w_* STORE d => :4 | DEL d; RPUSH d c x b x | sortstore d
		SORT l BY w_* ALPHA STORE d => :3 | DEL d; RPUSH d c a b | sortstore d
		SORT s BY none_* STORE d => :3 | = | sortstore d
		SORT s BY nosort STORE d => :3 | = | sortstore d
		ZADD g 3479099956230698 Palermo => :1 | = | zadd g
		GEOSEARCHSTORE d g FROMMEMBER Palermo BYRADIUS 1 m COUNT 1 ANY STOREDIST => :1 | DEL d; ZADD d 0 Palermo | geosearchstore d
		GEORADIUS g 13 38 200 km STORE d => :1 | DEL d; ZADD d 3479099956230698 Palermo | georadiusstore d
		GEORADIUS g 0 0 1 km STORE d => :0 | DEL d | del d
		ZADD z 1 a 1 b 1 c => :3 | = | zadd z
		ZRANGESTORE d z [b + BYLEX => :2 | = | zrangestore d
		ZADD z 2 aa => :1 | = | zadd z
		ZRANGESTORE d z + [b BYLEX REV LIMIT 1 2 => :2 | ZRANGESTORE d z 1 2 | zrangestore d
		ZRANGESTORE d z - (a BYLEX => :0 | ZRANGESTORE d z 1 0 | del d
		ZREMRANGEBYLEX z [b [b => :1 | ZREMRANGEBYRANK z 1 1 | zremrangebylex z
	`)
}

// Earlier releases leave ties in the order of the set, and their append-only files must load as they were.
func TestReplayedSortKeepsTheOrderOfTies(t *testing.T) {
	r := newRig(t)
	r.Replaying = true
	r.do("SADD", "s", "9", "10")
	r.do("SORT", "s", "BY", "none_*", "ALPHA", "STORE", "d")
	r.script("LINDEX d 0 => 9")
}

func TestLongResultIsReplicatedInParts(t *testing.T) {
	master, replica := newRig(t), newRig(t)
	for i := range 2*elementsPerEffect + 1 {
		master.do("SADD", "s", "m"+strconv.Itoa(i))
		master.do("ZADD", "g", strconv.Itoa(3479099956230698+i), strconv.Itoa(i))
	}
	for _, request := range []string{"SORT s BY w_* ALPHA STORE d", "GEORADIUS g 13 38 200 km STOREDIST d"} {
		master.line(request)
		for effect := range strings.SplitSeq(master.propagated(), "; ") {
			replica.line(effect)
		}
		if n := len(master.Effects().counts); n != 4 || master.DB.DigestOf([]byte("d"), nil) != replica.DB.DigestOf([]byte("d"), nil) {
			t.Errorf("%s is replicated as %d commands; want 4, with the same result", request, n)
		}
	}
}

func TestZeroScoreHasNoSignInAnyEncoding(t *testing.T) {
	r := newRig(t)
	r.do("ZADD", "tree", "1", strings.Repeat("long", 20))
	r.script(`
		ZADD tree -0 m => :1
		ZADD listpack -0 m => :1
		ZSCORE tree m => 0
		ZSCORE listpack m => 0
	`)
}

func TestReplayedClaimKeepsTheTimeOfItsMaster(t *testing.T) {
	r := newRig(t)
	r.Replaying = true
	r.do("XADD", "x", "1-1", "f", "v")
	r.do("XGROUP", "CREATE", "x", "g", "0")
	r.line("XCLAIM x g alice 0 1-1 TIME 1700000060000 FORCE JUSTID")
	if got := r.propagated(); !strings.Contains(got, "TIME 1700000060000") {
		t.Errorf("the entry is now %s", got)
	}
}
