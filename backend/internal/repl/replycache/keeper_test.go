package replycache

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
)

// play runs the steps of one link through a Keeper, and returns what a replica would report. The steps are
// a notice, "write", and the replies "small", "large" and "huge". "spend" uses up the allowance, and "wait" lets a
// second pass.
func play(t *testing.T, steps string) string {
	k := Keeper{Allowance: new(Allowance)}
	var replica Cache
	seq := uint64(0)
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
		if kind == "spend" {
			k.Allowance.spend(maxKept)
			continue
		}
		if kind == "wait" {
			k.Allowance.Refill(time.Second)
			continue
		}
		seq++
		reply := []byte("+" + kind + strings.Repeat(" ", map[string]int{"small": 2000, "large": 3000, "huge": maxReply}[kind]))
		switch {
		case kind == "write":
			replica.Add(&Request{Link: "a", Seq: seq}, at(seq))
			replica.AddOvertaken(k.Overtake(seq))
		case !k.Wants(seq):
		case k.Copies(seq, len(reply), false):
			k.Keep(seq, reply)
		default:
			k.Keep(seq, []byte(protocol.ReplyLost))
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
		"notice 0, small, write":                                         "",
		"notice 0 1-3, write, write, small":                              "",
		"notice 0 1-4, small, small, write, write":                       "1+small 2+small",
		"notice 0 2-3, small, small, write":                              "2+small",
		"notice 0 1-2 3-4, write, small, write, write":                   "",
		"notice 0, small, small, notice 1 +1-1, write":                   "2+small",
		"notice 0 1-3, large, write, write":                              "1+large",
		"notice 0 1-3, huge, small, write":                               "1L 2+small",
		"spend, notice 0 1-4, small, large, small, write":                "1+small 2L 3+small",
		"spend, notice 0 1-4, large, write, wait, large, write":          "1L 3+large",
		"off 0 1-2, small, write":                                        "",
		"notice 0, large, small, notice 0 1-2 +3-3, small, write, write": "3+small 1L 2+small",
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
		if k.Keep(seq, make([]byte, 1000)); seq > 2*maxKept/1000 {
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
