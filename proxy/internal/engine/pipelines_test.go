package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// In each queue, a letter names the client. It is followed by r for a read, w for a write, t for a
// transaction of three commands, or l for a local reply. The entries before the bar have been sent.
func TestOnlyPipelinesWithWritesAreAnnounced(t *testing.T) {
	for entries, want := range map[string]string{
		"| ar bw cw dt":       "",
		"ar | ar ar br":       "",
		"| ar aw bw":          " 1-2",
		"| br al ar al at br": " 2-5",
		"ar br | aw br":       " +1-1",
		"| ar bw aw":          " +3-3",
		"| aw aw bw bw":       " 1-2 3-4",
	} {
		var q fifo
		clients := map[byte]*client{'a': {}, 'b': {}, 'c': {}, 'd': {}}
		for word := range strings.FieldsSeq(entries) {
			if word == "|" {
				q.markSent(q.len())
				continue
			}
			e := entry{client: clients[word[0]], kind: map[byte]requestKind{'r': kindRead, 'l': kindLocalReply}[word[1]]}
			if word[1] == 't' {
				e.extra = &extra{lastOnly: true, replies: 3}
			}
			e.client.pending++
			q.push(e, nil)
		}
		got := protocol.Pipelines{List: appendPipelines(nil, &q, q.len())}.AppendTo(nil)
		if string(got) != "HOLDFAST PIPELINES 0"+want+"\r\n" {
			t.Errorf("%s: got %q, want %q", entries, got, want)
		}
	}
}

// A message that the next master lacks is sent again if the lost master confirmed its messages.
func TestMessageTakesEffectOnce(t *testing.T) {
	for _, command := range []string{"PUBLISH", "SPUBLISH"} {
		g := startGroup(t)
		g.a.set(func() { g.a.capa += " " + protocol.CapPipelines })
		c := connect(t, g.addr)
		c.want("OK", "SELECT", "1") // a link that is opened after the change of capabilities
		c.want("OK", "SET", "k", "1")
		g.a.set(func() { g.a.swallow = true })
		c.Send(command, "ch", "m")
		c.flush()
		testkit.Eventually(t, "executed", func() bool { return len(g.a.lines(command)) == 1 })
		g.b.takesOver(g.a)
		g.s.say(1, topology.Failover, g.a, g.b)
		g.a.kill()
		g.promote()
		if got := c.receive(); strings.HasPrefix(got, "-UNKNOWN") || len(g.b.lines(command)) != 1 {
			t.Errorf("got %q; the next master has executed %q", got, g.b.lines(command))
		}
	}
}
