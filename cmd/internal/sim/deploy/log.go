package deploy

import (
	"log/slog"

	"holdfast/cmd/internal/logqueue"
	"holdfast/cmd/internal/sim/kernel"
)

// log returns a logger for one process. Its lines go to the simulation's output at once, and through the product's
// queue to the machine's disk, which may be slow.
func (m *Machine) log(name string) *slog.Logger {
	shown := kernel.Log(m.Name + " " + name)
	queue := logqueue.New(m.LogSink(), shown)
	return slog.New(slog.NewMultiHandler(shown.Handler(), slog.NewTextHandler(queue, nil)))
}
