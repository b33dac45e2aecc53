package usage

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
)

// bench is a meter with a clock that the test sets.
type bench struct {
	Meter
	now time.Time
}

func newBench() *bench { return &bench{NewMeter(), time.Unix(1e9, 0)} }

func (b *bench) pass(d time.Duration) {
	b.now = b.now.Add(d)
	b.Advance(b.now)
}

func (b *bench) do(line string, missing ...string) (Result, string) {
	q, err := Parse(strings.Fields(line))
	if err != nil {
		return Result{}, err.Error()
	}
	r := Merge([]Result{b.Do(q, b.now)})
	r.Missing = missing
	b.pass(0)
	return r, strings.ReplaceAll(string(q.Reply(r, 2)), "\r\n", " ")
}

// The key becomes hot only after others have filled the table, and its busiest client has no majority.
func TestHotKeyAmongAMillion(t *testing.T) {
	b, random := newBench(), rand.New(rand.NewPCG(1, 2))
	b.do("hotkeys start metrics 1 net")
	var hot int64
	for i := range 300_000 {
		key, size, c := fmt.Sprint("key:", random.IntN(1e6)), 10, &protocol.TopClient{ID: random.Int64N(200)}
		switch {
		case i < 100_000:
			key = fmt.Sprint("early:", i%500)
		case i%20 == 0:
			if key, hot = "hot", hot+1; i%100 == 0 {
				c.ID = 777
			}
		case i%50_000 == 1:
			key, size = "large", 1e6
		}
		b.AddKey(c, 0, []byte(key), size)
		if s := b.running[0]; max(len(s.keys), len(s.uses)) > tableSize {
			t.Fatal("a table has outgrown its size")
		}
	}
	r, reply := b.do("hotkeys get")
	if k := r.Keys[0]; k.Name != "hot" || k.Requests > hot || k.Requests < hot*9/10 || k.Client.ID != 777 {
		t.Errorf("want hot with %d requests, got %+v by %+v", hot, k, k.Client)
	}
	if !strings.Contains(reply, "by-net-bytes *20 $5 large :4000000 $3 hot ") {
		t.Error(reply)
	}
}

func TestMeasurementsAreSeparateAndEndByThemselves(t *testing.T) {
	b := newBench()
	for i := range maxRunning {
		b.do(fmt.Sprint("holdfast.top start ", i, " 1000"))
		b.AddClient(&protocol.TopClient{}, 1, 1)
	}
	if _, reply := b.do("holdfast.top start more 1000"); !strings.Contains(reply, "already running") {
		t.Error(reply)
	}
	if b.pass(time.Second); b.Threshold != largeReply {
		t.Error("sampling is still on")
	}
	for i := range 2 {
		if r, _ := b.do(fmt.Sprint("holdfast.top get ", i)); r.Requests != int64(maxRunning-i) || r.Seconds != 1 {
			t.Errorf("measurement %d: %+v", i, r)
		}
	}
	if b.pass(keepFor); len(b.all) > 0 {
		t.Error("abandoned measurements are kept")
	}
}

func TestReplies(t *testing.T) {
	b := newBench()
	for i := range 2 * logSize {
		b.AddReply(largeReply, func() protocol.TopReply {
			return protocol.TopReply{Bytes: 7, Time: int64(i) * 1e6, Command: []protocol.TopText{"get"}, Client: &protocol.TopClient{Addr: "a", Name: "n"}}
		})
	}
	for _, step := range [][]string{ // the request, a part of the reply, the missing proxies
		{"hotkeys", "supports only"}, {"hotkeys get", "$-1"}, {"hotkeys stop", "$-1"}, {"hotkeys get x", "supports only"},
		{"hotkeys start metrics 2 net cpu", "METRICS 1 NET"}, {"hotkeys start metrics 1 net slots 1 1", "supports only"},
		{"hotkeys start metrics 1 net count", "supports only"}, {"hotkeys start metrics 1 net count 65 sample 1", "COUNT must be"},
		{"hotkeys start metrics 1 net sample 0", "SAMPLE must be"}, {"hotkeys start metrics 1 net duration x", "DURATION must be"},
		{"HOTKEYS START METRICS 1 NET SAMPLE 3", "+OK"}, {"hotkeys start metrics 1 net", "in progress"}, {"hotkeys reset", "in progress"},
		{"hotkeys get", "*1 *18 $15 tracking-active :1 $12 sample-ratio :3"}, {"hotkeys get", "missing-proxies *1 $1 p", "p"},
		{"hotkeys stop", "everywhere: p", "p"}, {"hotkeys get", "tracking-active :0"}, {"hotkeys reset", "+OK"}, {"hotkeys get", "$-1"},
		{"commandlog get 1 slow", "supports only"}, {"commandlog get -2 large-reply", "count must be"}, {"commandlog help", "LEN LARGE-REPLY"},
		{"commandlog get 1 large-reply", "*1 *6 :255000000 :255 :7 *1 $3 get $1 a $1 n"}, {"commandlog get -1 large-reply", "*128 "},
		{"commandlog len large-reply", "everywhere: p", "p"}, {"commandlog reset large-reply", "+OK"}, {"commandlog len large-reply", ":0"},
		{"holdfast.top start id 0", "milliseconds must be"},
	} {
		if _, reply := b.do(step[0], step[2:]...); !strings.Contains(reply, step[1]) {
			t.Errorf("%s: got %q, want %q", step[0], reply, step[1])
		}
	}
}

func TestNamesSurviveJSON(t *testing.T) {
	long := strings.Repeat("ü", 1e5)
	for _, name := range []protocol.TopText{"", "größe", "\xff\x00", "\x1b[2J", "\u202e", "\u009b", `{"base64":""}`, Shorten("x" + long)} {
		var back protocol.TopText
		text, _ := json.Marshal(name)
		if err := json.Unmarshal(text, &back); err != nil || back != name || len(text) > 500 || strings.ContainsAny(string(text), "\x1b\u202e\u009b") {
			t.Errorf("%q became %q and %q: %v", name, text, back, err)
		}
	}
	if Shorten(long+"a") == Shorten(long+"b") {
		t.Error("two long keys are counted as one")
	}
}

func TestLabelsAreBounded(t *testing.T) {
	var u Users
	for i := range 2000 {
		u.Add(fmt.Sprint("\xff", i%1000), Traffic{Commands: 1})
	}
	if sums := u.Sums(); len(sums) != maxUsers+1 || sums["\uFFFD0"].Commands != 2 || sums[otherUsers].Commands != 2*(1000-maxUsers) {
		t.Error(sums)
	}
}
