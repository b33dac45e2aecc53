package replycache

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

// play runs the steps of one link through a Keeper, and returns what a replica would report. The steps are
// a notice, "small", "large KEY", "huge KEY", "script KEY" (large, and may write) and "write KEY". The key
// * stands for all keys.
func play(t *testing.T, steps string) string {
	var k Keeper
	var replica Cache
	seq := uint64(0)
	add := func(s *KeySet, key string) {
		if s != nil && key == "*" {
			s.AddAll()
		} else if s != nil && key != "" {
			s.Add(0, []byte(key))
		}
	}
	for step := range strings.SplitSeq(steps, ", ") {
		kind, arg, _ := strings.Cut(step, " ")
		if kind == "notice" || kind == "off" {
			var n protocol.Pipelines
			if n.Parse([]byte("HOLDFAST PIPELINES "+arg+"\r\n")) == 0 {
				t.Fatalf("%s is invalid", step)
			}
			k.Announce(n, seq, kind == "notice")
			continue
		}
		seq++
		reply := []byte("+" + kind + strings.Repeat(" ", map[string]int{"large": 3000, "script": 3000, "huge": maxReply}[kind]))
		switch {
		case kind == "write":
			add(k.Changes(), arg)
			replica.Add(&Request{Link: "a", Seq: seq}, at(seq))
			replica.AddOvertaken(k.Overtake(seq))
		case k.Wants(seq) && !k.KeepSmall(seq, reply):
			add(&k.Look(seq).KeySet, arg)
			if k.Look(seq).MayWrite = kind == "script"; !k.HasRoom(len(reply)) {
				reply = nil
			}
			k.KeepLarge(seq, reply)
		}
	}
	var all []string
	for _, r := range replica.OvertakenAfter("a", 0) {
		all = append(all, fmt.Sprint(r.Seq, strings.TrimSpace(string(r.Text))))
	}
	return strings.Join(all, " ")
}

func TestWriteCarriesTheRepliesThatItOvertakes(t *testing.T) {
	for steps, want := range map[string]string{
		"notice 0, small, write a":                                             "",
		"notice 0 1-3, write a, write b, small":                                "",
		"notice 0 1-4, small, small, write a, write a":                         "1+small 2+small",
		"notice 0 2-3, small, small, write a":                                  "2+small",
		"notice 0 1-2 3-4, write a, small, write a, write a":                   "",
		"notice 0, small, small, notice 1 +1-1, write a":                       "2+small",
		"notice 0 1-2, script a, write b":                                      "1+script",
		"notice 0 1-2, large a, write b":                                       "1R",
		"notice 0 1-2, large a, write a":                                       "1R 1+large",
		"notice 0 1-4, large a, write b, write a, write a":                     "1R 1+large",
		"notice 0 1-2, large a, write *":                                       "1R 1+large",
		"notice 0 1-2, large *, write b":                                       "1R 1+large",
		"notice 0 1-2, large *, write":                                         "1R",
		"notice 0 1-3, huge a, write b, write a":                               "1R 1L",
		"notice 0 1-2, large a, write b, write a":                              "1R",
		"notice 0 1-2, large a, write b, notice 1 +1-1, write a":               "1R",
		"notice 0 1-2, large a, write b, off 0 +1-2, small, write a":           "1R 1+large",
		"off 0 1-2, small, write a":                                            "",
		"notice 0 1-2 3-4, large a, write b, large c, write a":                 "1R 3R",
		"notice 0, large a, small, notice 0 1-2 +3-3, small, write a, write a": "3+small 1R 2+small 1+large",
	} {
		if got := play(t, steps); got != want {
			t.Errorf("%s: got %q, want %q", steps, got, want)
		}
	}
}

func TestReportsAreBoundedAndDisplaceNoWrite(t *testing.T) {
	var k Keeper
	k.Announce(protocol.Pipelines{}, 0, true)
	for seq := uint64(1); k.Wants(seq); seq++ {
		if k.KeepSmall(seq, make([]byte, 1000)); seq > maxKept/1000 {
			t.Fatal("the Keeper has no bound")
		}
	}
	var c Cache
	for seq := uint64(1); seq <= 100; seq++ {
		for link := range 8 {
			c.Add(&Request{Link: fmt.Sprint(link), Seq: seq, Reply: []byte("+OK")}, at(seq))
			c.AddOvertaken(k.reports.live()[:60000])
		}
	}
	if _, o := c.outcome("0", 1, at(0)); o != executed || c.overtakenBytes > maxOvertakenBytes {
		t.Errorf("outcome %d, %d bytes", o, c.overtakenBytes)
	}
}
