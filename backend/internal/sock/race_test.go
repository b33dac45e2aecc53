//go:build race

package sock

import "testing"

func TestMessagesOrderMemoryAccesses(t *testing.T) {
	for _, request := range [][][]byte{{{1}}, {{}, {1}}} {
		c, peer := pair(t)
		shared := 0
		go func() {
			buf := make([]byte, 1)
			_, _ = peer.Read(buf)
			shared++
			_, _ = peer.Write(buf)
		}()
		shared++
		_, err := c.Writev(request)
		must(t, err)
		_, err = c.Read(make([]byte, 1))
		must(t, err)
		if shared != 2 {
			t.Errorf("%d increments, want 2", shared)
		}
	}
}
