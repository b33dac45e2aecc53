package main

import (
	"log/slog"
	"sync"

	"holdfast/backend/netio/systemd"
	"holdfast/cmd/internal/successor"
)

// supervise notifies systemd when the component is ready, if the supervised directive enables that. The
// returned function notifies systemd that the component is stopping.
func supervise(p component, supervised string, log *slog.Logger) (stopping func()) {
	if supervised == "systemd" && !systemd.Waits() && !successor.Started() {
		log.Warn("systemd supervision error: NOTIFY_SOCKET not found!")
	}
	if !systemd.Supervises(supervised) {
		return func() {}
	}
	notify := func(state string) {
		if err := systemd.Notify(state); err != nil {
			log.Warn(err.Error())
		}
	}
	p.OnReady(func() { notify(systemd.Ready) })
	return sync.OnceFunc(func() { notify(systemd.Stopping) })
}
