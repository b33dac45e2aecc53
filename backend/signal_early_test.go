package backend_test

import (
	"log/slog"
	"syscall"
	"testing"

	"holdfast/backend"
	"holdfast/conf"
)

// A supervisor may die just after it has started a node.
func TestSignalBeforeTheStartSavesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := begin(t, dir)
	p.must("SET k v")
	p.must("SAVE")
	p.abandon()

	settings, err := conf.New[conf.NodeConfig](append(flagsFor(t, dir), "--shutdown-on-sigterm", "save")...)
	if err != nil {
		t.Fatal(err)
	}
	n, err := backend.New(settings, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	n.Signal(syscall.SIGTERM)
	_ = n.Run(t.Context()) // it may report that the load was cancelled
	if got := begin(t, dir).loaded().must("GET k").Text; got != "v" {
		t.Errorf("the snapshot has %q, want v", got)
	}
}
