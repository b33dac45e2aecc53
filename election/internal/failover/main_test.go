package failover

import (
	"runtime/debug"
	"testing"
)

// The model allocates quickly and keeps little. At the default pace, garbage collection takes most of its time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}
