package repl

import (
	"bytes"
	"strings"
	"testing"
)

func TestTruncatedBacklog(t *testing.T) {
	const first, size = 100, 3 * minChunk
	for _, kept := range []int{0, 1, minChunk, minChunk + 1, size} {
		b := NewBacklog(2*size, first)
		write := func(s string, n int) { b.AppendString(strings.Repeat(s, n)); b.Publish() }
		write("a", size)
		dropped := b.Reader(first, nil)
		inUse, _ := dropped.Peek(nil, b.End())
		b.truncate(first + uint64(kept))
		write("b", size)

		r := b.Reader(first, nil)
		if got, _ := r.Peek(nil, b.End()); string(bytes.Join(got, nil)) != strings.Repeat("a", kept)+strings.Repeat("b", size) {
			t.Errorf("%d bytes kept: a new reader gets another stream", kept)
		}
		r.Close()
		write("c", 10*size)
		if !dropped.dropped() || string(bytes.Join(inUse, nil)) != strings.Repeat("a", size) {
			t.Errorf("%d bytes kept: an earlier reader sees the new stream", kept)
		}
	}
}
