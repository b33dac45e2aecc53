package backend_test

import (
	"strings"
	"testing"
	"time"
)

// A proxy sends writes only to what it takes for the master. A replica that acknowledged one would lose it.
func TestWritableReplicaRefusesAProxysWrites(t *testing.T) {
	t.Parallel()
	m, r := begin(t, t.TempDir()), begin(t, t.TempDir(), "--replica-read-only", "no")
	r.follows(m)
	r.must("SET own x")
	w := r.wire()
	w.command("HOLDFAST HELLO 1 PROXY", "SET lost x")
	_ = w.SetReadDeadline(time.Now().Add(patience))
	for got, buf := "", make([]byte, 1024); !strings.Contains(got, "READONLY"); {
		n, err := w.Read(buf)
		if got += string(buf[:n]); err != nil {
			t.Fatalf("a proxy got %q: %v", got, err)
		}
	}
	if r.must("EXISTS lost").Int != 0 {
		t.Error("the write was applied")
	}
}
