package standby

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
)

// ledger has a client at every machine, also at the standby's. Each write appends a unique entry to one list, and
// raises a counter. If two sites took writes at once, they would acknowledge the same place in the list.
type ledger struct {
	t       *testing.T
	entries atomic.Int64
	stop    func() // waits for the writes that are under way

	mu       sync.Mutex
	places   map[string]int // of the acknowledged entries, from 1
	refused  map[string]bool
	errors   map[string]int // other than refusals
	accepted map[*site]int
	last     time.Time     // of the latest acknowledgement
	pause    time.Duration // the longest time between two
}

func startLedger(t *testing.T, sites ...*site) *ledger {
	l := &ledger{t: t, places: map[string]int{}, refused: map[string]bool{}, errors: map[string]int{}, accepted: map[*site]int{}, last: time.Now()}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, s := range sites {
		s.each(func(m *machine) { clients.Go(func() { l.runClient(ctx, m) }) })
	}
	l.stop = func() { cancel(); clients.Wait() }
	t.Cleanup(l.stop)
	return l
}

func (l *ledger) runClient(ctx context.Context, m *machine) {
	for ; ctx.Err() == nil; harness.Sleep(50) {
		conn, err := m.site.dial(ctx, m.endpoint())
		if err != nil {
			continue
		}
		for ; ctx.Err() == nil && conn.Broken() == nil; harness.Sleep(sized(10, 1)) {
			l.write(conn, m.site)
		}
		conn.Close()
	}
}

func (l *ledger) write(conn *client.Conn, at *site) {
	const script = "redis.call('incr', KEYS[2]) return redis.call('rpush', KEYS[1], ARGV[1])"
	entry := fmt.Sprint(at, ":", l.entries.Add(1))
	reply, err := conn.Do(l.t.Context(), "EVAL", script, "2", "journal", "counter", entry)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil:
		l.places[entry] = int(reply.Int)
		l.accepted[at]++
		l.pause, l.last = max(l.pause, time.Since(l.last)), time.Now()
	case strings.Contains(err.Error(), "READONLY"):
		l.refused[entry] = true
	default:
		l.errors[err.Error()]++
	}
}

func (l *ledger) acceptedAt(s *site) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.accepted[s]
}

// awaitWrites waits until a site has acknowledged some more writes.
func (l *ledger) awaitWrites(s *site) {
	l.t.Helper()
	want := l.acceptedAt(s) + sized(30, 300)
	s.await("writes are acknowledged", func() error {
		if missing := want - l.acceptedAt(s); missing > 0 {
			return fmt.Errorf("%d are missing", missing)
		}
		return nil
	})
}

// journal returns the site's list, which nobody must be writing to.
func (s *site) journal() []string {
	s.t.Helper()
	entries := strings.Fields(harness.Joined(s.do("LRANGE", "journal", "0", "-1")))
	if counter := s.do("GET", "counter").Text; counter != strconv.Itoa(len(entries)) {
		s.t.Fatalf("%s has %d entries, but its counter is %q", s, len(entries), counter)
	}
	return entries
}

// audit stops the clients. The primary must have each acknowledged entry in its place, none twice, and no refused one.
func (l *ledger) audit(primary *site) {
	l.t.Helper()
	l.stop()
	found := map[string]int{}
	for i, entry := range primary.journal() {
		if found[entry] != 0 || l.refused[entry] {
			l.t.Fatalf("%s is at %d; earlier place: %d, refused: %v", entry, i+1, found[entry], l.refused[entry])
		}
		found[entry] = i + 1
	}
	for entry, place := range l.places {
		if found[entry] != place {
			l.t.Fatalf("%s was acknowledged at %d, but is at %d", entry, place, found[entry])
		}
	}
	l.t.Logf("%d writes acknowledged, %d refused; longest pause %.2f s; other errors: %v", len(l.places), len(l.refused), l.pause.Seconds(), l.errors)
}
