package health

import "testing"

// Time without looks, as in a process that was frozen, makes no request a long one.
func TestWatcherCountsLooks(t *testing.T) {
	var w RequestWatcher
	for i, c := range []struct {
		link          string
		number        uint64
		changed, long bool
	}{
		{"a", 1, false, false}, {"a", 2, false, false}, {"", 0, false, false}, {"b", 3, false, false}, // short ones
		{"a", 3, false, false}, {"a", 3, false, false}, {"a", 3, false, false}, {"a", 3, false, false}, {"a", 3, true, true}, {"a", 3, false, true},
		{"b", 4, true, false},
	} {
		if got := w.Look(c.link, c.number); got != c.changed {
			t.Fatalf("look %d: changed %v, %+v", i, got, w)
		}
		want := "*2\r\n$0\r\n\r\n:0\r\n"
		if c.long {
			want = "*2\r\n$1\r\na\r\n:3\r\n"
		}
		if got := w.Message().AppendTo(nil); string(got) != want {
			t.Errorf("look %d: tells the proxy %q", i, got)
		}
	}
	for range 2 * longLooks {
		if w.Look("", 0) {
			t.Fatal("an idle node reports a request")
		}
	}
}
