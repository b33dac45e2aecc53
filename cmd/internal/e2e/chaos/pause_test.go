package chaos

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
)

// pauseMeter measures the longest time for which any one client was not served. The pause of a
// whole load would hide a proxy or a replica that hangs while the others answer.
type pauseMeter struct {
	t       *testing.T
	cancel  context.CancelFunc
	clients sync.WaitGroup

	mu      sync.Mutex
	served  map[string]time.Time // the last success of each client
	longest time.Duration
	victim  string // the client that had the longest pause
}

// startPauseMeter starts one writer and two readers at each proxy. Nobody writes the readers' keys,
// so replicas answer them.
func startPauseMeter(t *testing.T, proxies []string) *pauseMeter {
	ctx, cancel := context.WithCancel(t.Context())
	m := &pauseMeter{t: t, cancel: cancel, served: map[string]time.Time{}}
	for _, addr := range proxies {
		for _, request := range [][]string{{"SET", "pause:written", "1"}, {"GET", "pause:1"}, {"GET", "pause:2"}} {
			conn, err := client.Dial(ctx, addr, client.Options{Timeout: 2 * time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			name := fmt.Sprint(request[:2], " at ", addr)
			m.success(name)
			m.clients.Go(func() {
				defer conn.Close()
				for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
					if _, err := conn.Do(ctx, request...); err == nil {
						m.success(name)
					}
				}
			})
		}
	}
	return m
}

func (m *pauseMeter) success(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if last, ok := m.served[name]; ok && time.Since(last) > m.longest {
		m.longest, m.victim = time.Since(last), name
	}
	m.served[name] = time.Now()
}

// awaitService waits until every client has been served once more.
func (m *pauseMeter) awaitService() {
	m.t.Helper()
	since := time.Now()
	harness.Await(m.t, 15*time.Second, "every client is served", func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		for name, last := range m.served {
			if last.Before(since) {
				return fmt.Errorf("%s is not", name)
			}
		}
		return nil
	})
}

// stop returns the longest pause, and which client had it.
func (m *pauseMeter) stop() (time.Duration, string) {
	m.t.Helper()
	m.awaitService()
	m.cancel()
	m.clients.Wait()
	return m.longest.Round(time.Millisecond), m.victim
}

// withSlack widens a promised pause by -drill.slack.
func withSlack(pause time.Duration) time.Duration {
	return time.Duration(float64(pause) * *harness.DrillSlack)
}
