package accesslog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"holdfast/backend/resp"
)

func ignore() {}

func sharedLog() *Log {
	l := New(ignore)
	l.Join(ignore).Leave()
	return l
}

func read(l *Log, key string) {
	r := Recorder{Log: l}
	r.Add(0, 3, []byte(key), 7)
	r.Flush()
}

func arguments(message []byte) [][]byte {
	args, _, _ := new(resp.Requests).Next(message)
	return args[2:]
}

func deliver(from, to *Peer) {
	for m := from.Message(); m != nil; m = from.Message() {
		to.Receive(Copy(arguments(m)[0]))
	}
}

func arrived(l *Log) (keys []string) {
	for r := l.Local.Report(); r != nil; r = l.Local.Report() {
		records := r.Records()
		_, key, _, _ := records.Next()
		keys = append(keys, string(key))
	}
	return keys
}

// The nodes form a ring, so every report has two ways, and their connections break with messages in flight.
func TestEachReportArrivesOnce(t *testing.T) {
	logs := [...]*Log{sharedLog(), sharedLog(), sharedLog(), sharedLog()}
	var links [len(logs)][2]*Peer
	var want [len(logs)][]string
	connect := func(i int) { links[i] = [2]*Peer{logs[i].Join(ignore), logs[(i+1)%len(logs)].Join(ignore)} }
	for i := range logs {
		connect(i)
	}
	r := rand.New(rand.NewPCG(1, 2))
	for step := range 3000 {
		switch i, end, what := r.IntN(len(logs)), r.IntN(2), r.IntN(10); {
		case what > 2 || step > 2500:
			deliver(links[i][end], links[i][1-end])
		case what > 0:
			key := fmt.Sprintf("%04d", step)
			read(logs[i], key)
			for j := range logs {
				if j != i {
					want[j] = append(want[j], key)
				}
			}
		default:
			for _, p := range links[i] {
				p.Message()
				p.Leave()
			}
			connect(i)
		}
	}
	for i, l := range logs {
		if got := slices.Sorted(slices.Values(arrived(l))); !slices.Equal(got, want[i]) {
			t.Errorf("node %d got %v, want %v", i, got, want[i])
		}
	}
}

func TestLogIsBounded(t *testing.T) {
	l := New(ignore)
	frozen, key := l.Join(ignore), string(make([]byte, 1<<20))
	for range maxSize/len(key) + 2 {
		read(l, key)
	}
	if l.size > maxSize || l.size < maxSize/2 {
		t.Errorf("%d bytes wait for a frozen peer", l.size)
	}
	if frozen.Leave(); l.size > keptSize {
		t.Errorf("%d bytes stay without a peer", l.size)
	}
}

func TestChangesHastenTheReport(t *testing.T) {
	r := Recorder{Log: sharedLog(), MaxChanges: 10}
	r.Add(0, 0, nil, 0)
	for i, changes := range []int{0, 9, 1} {
		if r.EndCommand(changes, true); r.Pending() != (i < 2) {
			t.Errorf("pending after command %d: %v", i, r.Pending())
		}
	}
}

func TestOldMessages(t *testing.T) {
	replica, master := sharedLog(), sharedLog()
	read(replica, "before")
	p := replica.JoinOld(ignore)
	read(replica, "k")
	words := arguments(p.Message())
	master.ReceiveOld(42, words)
	if r := master.entries[0].report; r.Time() != 42 || !r.Old() || replica.entries[0].report.Old() {
		t.Errorf("time %d, old: %v", r.Time(), r.Old())
	}
	if got := fmt.Sprintf("%s %s", words, arrived(master)); got != "[3 7 k] [k]" {
		t.Error(got)
	}
}

func TestOldMessagesAreBounded(t *testing.T) {
	records, p, now := bytes.Repeat(Records{}.add(0, []byte("k"), 0), 5000), new(Peer), time.Now()
	for _, c := range []struct {
		pause time.Duration
		keys  int
	}{{0, 4096}, {0, 0}, {time.Second / 2, 2048}, {time.Hour, 4096}} {
		now = now.Add(c.pause)
		out := p.oldMessages(records, now)
		if keys, commands := bytes.Count(out, []byte("k")), bytes.Count(out, []byte("READS")); keys != c.keys || commands != keys/oldKeysAtOnce {
			t.Errorf("after %v: %d keys in %d commands", c.pause, keys, commands)
		}
	}
}

func TestLargeCommandIsReportedOnlyIfNotRepeated(t *testing.T) {
	for changes, want := range []int{3, 0} {
		r := Recorder{Log: sharedLog()}
		for range 5 {
			r.Add(0, 0, make([]byte, reportSize), 0)
		}
		if r.EndCommand(changes, true); len(r.Log.entries) != want {
			t.Errorf("%d reports after %d changes", len(r.Log.entries), changes)
		}
	}
}

func FuzzRecords(f *testing.F) {
	whole := Records{}.add(300, []byte("key"), 1)
	for n := range whole {
		f.Add([]byte(whole[:n+1]))
	}
	f.Add(bytes.Repeat([]byte{0xff}, 30))
	f.Fuzz(func(t *testing.T, b []byte) {
		for r := Records(b); len(r) > 0; {
			if db, _, _, _ := r.Next(); db < 0 {
				t.Fatal(db)
			}
		}
	})
}
