package commands

import (
	"runtime/debug"
	"testing"
)

// The data is outside the Go heap, which is therefore small and would be collected very often.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}
