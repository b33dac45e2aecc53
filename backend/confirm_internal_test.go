package backend

import (
	"io"
	"log/slog"
	"testing"

	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// atRest returns a node that was made but not started. Only the test uses it.
func atRest(t testing.TB, flags ...string) *Node {
	t.Helper()
	settings, err := conf.New[conf.NodeConfig](append([]string{"--dir", t.TempDir(), "--save", ""}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(settings, slog.New(slog.NewTextHandler(io.Discard, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// While a loop still has to close the clients of an old history, no write counts as confirmed,
// whatever the new history confirms.
func TestNothingIsConfirmedWhileClientsAreDropped(t *testing.T) {
	n := atRest(t)
	n.SharedRole.Store(&role.State{Kind: role.Replica})
	n.gate.readable.Store(100)
	n.gate.dropping.Store(1)
	if got := n.gate.confirmed(); got != 0 {
		t.Errorf("%d is confirmed", got)
	}
	n.gate.dropping.Store(0)
	if got := n.gate.confirmed(); got != 100 {
		t.Errorf("%d is confirmed when they are closed, want 100", got)
	}
}
