package engine

// These tests show that what clients have left behind neither hides newer entries nor keeps memory.

import (
	"strings"
	"testing"

	"holdfast/backend/dense"
	"holdfast/backend/netio/redistest"
	"holdfast/proxy/internal/nodeconn"
)

func sessionWithPassword(password string) sessionKey {
	return sessionKey{cred: nodeconn.Credentials{User: "u", Pass: password, Login: true}}
}

// startProxyWithClient returns a proxy that has an event loop in use.
func startProxyWithClient(t *testing.T) *Proxy {
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	connect(t, addr).want("PONG", "PING")
	return p
}

func TestAnyLoginGetsPastAnOldPassword(t *testing.T) {
	t.Parallel()
	p := startProxyWithClient(t)
	p.sumLoops(func(l *loop) int {
		l.queueSetFor(sessionWithPassword("old")).sessions++
		l.queueSetFor(sessionWithPassword("new")).sessions++
		return 0
	})
	for range 100 {
		if p.AnyLogin().Pass == "new" {
			return
		}
	}
	t.Error("only the old password is offered")
}

func TestOldLoginsDoNotKeepTheRoomOfUnusedSets(t *testing.T) {
	t.Parallel()
	p := startProxyWithClient(t)
	kept := p.sumLoops(func(l *loop) int {
		for i := range maxUnusedLogins {
			l.queueSetFor(sessionWithPassword(itoa(i)))
		}
		for range 100 {
			l.queueSetFor(sessionWithPassword("new"))
			l.limitUnusedSets()
			if l.queueSets.Has(sessionWithPassword("new")) {
				return 1
			}
		}
		return 0
	})
	if kept == 0 {
		t.Error("the set of the new password is always closed")
	}
}

func TestShortFirstNamesDoNotHideLongOnes(t *testing.T) {
	const short, long, length = 100, 10_000, 1000
	var names dense.Set[string]
	for i := range short {
		names.Add(itoa(i))
	}
	for i := range long {
		names.Add(strings.Repeat("x", length) + itoa(i))
	}
	if got := namesBytes(names.Map); got < long*length/2 || got > long*length*2 {
		t.Errorf("names of %d bytes count as %d", long*length, got)
	}
}

func TestIdleProxyTrimsItsQueues(t *testing.T) {
	t.Parallel()
	p := startProxyWithClient(t)
	trimmed := p.sumLoops(func(l *loop) int {
		pool := l.queueSetFor(sessionWithPassword("p")).pools[0]
		subscriptions := pool.newNodeQueue()
		pool.broadcast = &broadcast{nq: subscriptions}
		defer func() { pool.broadcast = nil }()
		for range 5 {
			pool.master.fifo.grow()
			subscriptions.fifo.grow()
		}
		l.closeIdle()
		if len(pool.master.fifo.ring) > minRing || len(subscriptions.fifo.ring) > minRing {
			return 0
		}
		return 1
	})
	if trimmed == 0 {
		t.Error("an empty queue keeps its largest size")
	}
}
