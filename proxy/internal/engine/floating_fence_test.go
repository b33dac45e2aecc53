package engine

import (
	"testing"

	"holdfast/backend/protocol"
)

// A grant can lose its admission while a new client waits for another query, which gives up after half a second.
func TestAnotherQuerysTimeoutDoesNotEndTheWaitForTheFence(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--master", startNode(t, "run-a", "master").addr)
	connect(t, addr).want("PONG", "PING")
	waiting := p.sumLoops(func(l *loop) (n int) {
		for c := range l.clients.Values {
			key := c.queues.key
			key.grant, c.access.queryUnanswered = protocol.Grant{Holder: "a"}, true
			if waits, handled := l.queueSetFor(key).awaitsFence(c); waits && !handled {
				n++
			}
		}
		return n
	})
	if waiting != 1 {
		t.Error("the client does not wait for the master")
	}
}
