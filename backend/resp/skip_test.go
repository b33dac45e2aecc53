package resp

import "testing"

// Skip finds the end of a reply wherever it takes over from Next, and however the rest is split.
func TestSkipReply(t *testing.T) {
	const next = ":1\r\n"
	for _, reply := range []string{"$5\r\na\r\nbc\r\n", "*3\r\n$0\r\n\r\n*1\r\n$-1\r\n+OK\r\n", "|1\r\n+a\r\n+b\r\n%1\r\n:1\r\n=2\r\n\n\n\r\n"} {
		stream := []byte(reply + next)
		for begin := 1; begin < len(reply); begin++ {
			for step := 1; step < len(stream); step++ {
				var r Replies
				if n, err := r.Next(stream[:begin]); n != 0 || err != nil {
					t.Fatalf("%q is complete: %v", stream[:begin], err)
				}
				off := 0
				for have := begin; ; have += step {
					n, done, err := r.Skip(stream[off:min(have, len(stream))])
					if off += n; done || err != nil || have > len(stream) {
						break
					}
				}
				if n, err := r.Next(stream[off:]); off != len(reply) || n != len(next) {
					t.Fatalf("%q from %d in steps of %d: skipped %d, then found %d, %v", reply, begin, step, off, n, err)
				}
			}
		}
	}
}
