package health

import "testing"

// Time without looks, as in a process that was frozen, makes no request a long one.
func TestWatcherCountsLooks(t *testing.T) {
	var links RequestLinks
	a, b := links.Add("a"), links.Add("b")
	var w RequestWatcher
	for i, c := range []struct {
		request uint64
		changed bool
		long    string
	}{
		{a + 1, false, ""}, {a + 2, false, ""}, {b + 1, false, ""}, {0, false, ""}, // short ones
		{a + 3, false, ""}, {a + 3, false, ""}, {a + 3, false, ""}, {a + 3, false, ""}, {a + 3, true, "a"}, {a + 3, false, "a"},
		{b + 2, true, ""},
	} {
		if got := w.Look(c.request, &links); got != c.changed || w.long() != (c.long != "") || w.long() && (w.link != c.long || w.seq != 3) {
			t.Fatalf("look %d: changed %v, %+v", i, got, w)
		}
		want := "*2\r\n$0\r\n\r\n:0\r\n"
		if c.long != "" {
			want = "*2\r\n$1\r\na\r\n:3\r\n"
		}
		if got := w.Message().AppendTo(nil); string(got) != want {
			t.Errorf("look %d: tells the proxy %q", i, got)
		}
	}
	links.Remove(b)
	for range 2 * longLooks {
		if w.Look(b+9, &links); w.long() {
			t.Fatal("names a link that has ended")
		}
	}
}
