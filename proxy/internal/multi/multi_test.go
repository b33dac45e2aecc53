package multi

import (
	"strings"
	"testing"
)

func TestExec(t *testing.T) {
	const ok, denied, results = "+OK\r\n", "-NOPERM no\r\n", "*2\r\n:1\r\n:2\r\n"
	var x Exec // one for all rows, since a resent transaction must forget the replies to the attempt before
	for _, c := range []struct {
		name    string
		replies []string
		want    string // the beginning of the client's reply
		stuck   bool
	}{
		{"first rejection named", []string{ok, "-OOM full\r\n", denied, Aborted}, AbortedBecause + "OOM full\r\n", false},
		{"no reason", []string{ok, Queued, Queued, Aborted}, Aborted, false},
		{"MULTI denied", []string{denied, denied, ":2\r\n", "-ERR EXEC without MULTI\r\n"}, "-UNKNOWN outcome of EXEC", false},
		{"executed", []string{ok, Queued, Queued, results}, results, false},
		{"everything denied", []string{denied, denied, denied, denied}, denied, false},
		{"only EXEC denied", []string{ok, Queued, Queued, denied}, denied, true},
	} {
		var reply []byte
		var stuck bool
		for i, frame := range c.replies {
			reply, stuck = x.Reply([]byte(frame), int32(len(c.replies)-1-i), int32(len(c.replies)))
		}
		if !strings.HasPrefix(string(reply), c.want) || stuck != c.stuck {
			t.Errorf("%s: reply %q, stuck %t", c.name, reply, stuck)
		}
	}
}

func TestWatch(t *testing.T) {
	for story, want := range map[string]Watch{
		"lose":                    Off,
		"first":                   Pending,
		"first denied":            Off,
		"first ok":                On,
		"first lose ok":           On,
		"first ok again":          On,
		"first ok lose":           Lost,
		"first ok lose again":     Lost,
		"first ok lose end first": Pending,
		"first denied first ok":   On,
	} {
		var w Watch
		for event := range strings.FieldsSeq(story) {
			switch event {
			case "first", "again":
				if w.Send() != (event == "first") {
					t.Errorf("%s: Send is wrong about %q", story, event)
				}
			case "end":
				w.End()
			case "lose":
				w.Lose()
			default:
				w.Answer(event == "ok")
			}
		}
		if w != want {
			t.Errorf("%s: state %d, want %d", story, w, want)
		}
	}
}
