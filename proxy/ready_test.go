package proxy

import (
	"context"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// A proxy is ready from its first contact with a master until it is told to stop, and serves old and new
// clients during shutdown-delay.
func TestReadinessAndShutdownDelay(t *testing.T) {
	r := redistest.Start(t)
	locked, _ := startProxy(t, "--master", r.Addr, "--auth-user", "nobody", "--auth-pass", "wrong")
	testkit.Eventually(t, "a wrong password is the reason", func() bool {
		err := locked.readiness.check(locked)
		return err != nil && strings.Contains(err.Error(), "WRONGPASS")
	})

	p, addr := startProxy(t, "--master", r.Addr, "--shutdown-delay", "5m")
	testkit.Eventually(t, "ready", func() bool { return p.readiness.check(p) == nil })
	r.Freeze(t)
	if err := p.readiness.check(p); err != nil {
		t.Errorf("not ready while the master is away: %v", err)
	}
	r.Thaw(t)

	old := connect(t, addr)
	old.want("OK", "SET", "k", "v")
	stop, told := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.serve(stop) }()
	told()
	testkit.Eventually(t, "not ready", func() bool { return p.readiness.check(p) != nil })
	old.want("OK", "SET", "k", "w")
	connect(t, addr).want("w", "GET", "k")
	p.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
