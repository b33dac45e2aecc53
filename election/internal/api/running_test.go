package api

import (
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"holdfast/election/internal/group"
)

// CLIENT KILL trusts this list, so it must have every proxy that may still serve clients.
func TestProxyIsListedWhileItMayRun(t *testing.T) {
	for _, c := range []struct {
		name          string
		conn          io.Reader
		silence       int32
		atOnce, later bool
	}{
		{"stopped", strings.NewReader("*1\r\n$4\r\nQUIT\r\n"), 0, false, false},
		{"closed", strings.NewReader("*1\r\n$4\r\nPING\r\n"), 0, true, false},
		{"closed after a freeze", strings.NewReader(""), maxSilence + 1, true, false},
		{"reset", iotest.ErrReader(syscall.ECONNRESET), 0, true, false},
		{"timed out", iotest.ErrReader(syscall.ETIMEDOUT), maxSilence + 1, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r runningProxies
			w := &watcher{group: "g"}
			w.ID = "id"
			w.unanswered.Store(c.silence)
			r.follow(w, c.conn)
			listed := func() bool { return r.list("g", []group.Proxy{w.Proxy}) != nil }
			atOnce := listed()
			time.Sleep(2 * reconnectWait)
			if later := listed(); atOnce != c.atOnce || later != c.later {
				t.Errorf("%s: listed at once %v, and later %v", c.name, atOnce, later)
			}
		})
	}
}
