package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// proxyWire returns a connection that has introduced itself as a proxy's.
func (p *process) proxyWire() *wire {
	w := p.wire()
	w.command("HOLDFAST HELLO 1 PROXY")
	w.Reply()
	return w
}

func TestHeadIsTheEndOfTheStream(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m := all[0]
	all[1].stop()
	m.wire().command("SET unconfirmed 1")
	testkit.Eventually(t, "the write is executed", func() bool { return strings.Contains(m.must("INFO keyspace").Text, "keys=1") })
	end := m.must("HOLDFAST EPOCH").Elems[1].Int
	if head := m.must("HOLDFAST HEAD").Elems; head[0].Int != 1 || head[1].Int < end {
		t.Errorf("HEAD is %v, and the stream has reached %d", head, end)
	}
	m.group("", "SEAL g 2")
	w := m.proxyWire()
	w.command("HOLDFAST HEAD")
	w.Through("+hfx\r\n+READONLY\r\n")
}

func TestReachDelaysLaterRequests(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, replica := all[0], all[1]
	round := 0
	// On a busy machine the write may take longer than the replica waits.
	testkit.Eventually(t, "a read has waited for a write", func() bool {
		round++
		value := fmt.Sprint(round, strings.Repeat("x", 1000))
		w := replica.proxyWire()
		w.command(fmt.Sprint("HOLDFAST REACH 1 ", m.must("HOLDFAST HEAD").Elems[1].Int+int64(len(value))), "GET k")
		w.Through("+OK\r\n")
		m.must("SET k " + value)
		reply := w.Reply()
		for strings.Contains(reply, "+hfp") || strings.Contains(reply, "+hfa") {
			reply = w.Reply()
		}
		if !strings.Contains(reply, value) && !strings.Contains(reply, "+LAGGING") {
			t.Fatalf("GET has not waited: %.40q", reply)
		}
		return strings.Contains(reply, value)
	})
}

func TestReachRefusesLaterRequests(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	for _, c := range []struct {
		node     *process
		position string
	}{{all[1], "1 999999999"}, {all[1], "0 0"}, {all[1], "2 0"}, {all[0], "1 0"}} {
		w := c.node.proxyWire()
		w.command("HOLDFAST REACH "+c.position, "GET k", "GET k")
		w.Through("+hfx\r\n+LAGGING\r\n")
		w.Through("+hfx\r\n+LAGGING\r\n")
	}
	w := all[1].proxyWire()
	w.command("HOLDFAST REACH 1 -1")
	w.Through("-ERR HOLDFAST REACH epoch offset")
}
