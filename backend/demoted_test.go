package backend_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
)

// A demoted master closes its clients' connections only after the group has named the next master.
// Earlier, the sentinels would send the clients back. It keeps the connections of proxies.
func TestDemotedMasterClosesItsClients(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, next := all[0], all[1]
	subscriber, blocked, proxy, idle := m.dial(m.port), m.dial(m.port), m.dial(m.port), m.dial(m.port)
	ask(t, subscriber, "SUBSCRIBE", "news")
	ask(t, proxy, "HOLDFAST", "HELLO", "1", "PROXY")
	ask(t, idle, "PING")
	unblocked := make(chan error, 1)
	go func() {
		_, err := blocked.Do(t.Context(), "BLPOP", "nothing", "0")
		unblocked <- err
	}()
	testkit.Eventually(t, "a client is blocked", func() bool { return strings.Contains(m.must("INFO clients").Text, "blocked_clients:1\r\n") })

	incarnation := m.group("", "SEAL g 2").Pairs()["incarnation"].Text
	if err := <-unblocked; err == nil || !strings.HasPrefix(err.Error(), "UNBLOCKED ") {
		t.Errorf("the blocked client got %v", err)
	}
	runID := next.group("", "SEAL g 2").Pairs()["run-id"].Text
	next.group("", fmt.Sprintf("PROMOTE g 2 %s 2 1 %s", runID, incarnation))
	m.group("", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", next.port))
	m.group("", "PROBE g 1 2 1") // still the holders of epoch 1, so the new master does not serve yet
	if _, err := ask(t, m.data, "SET", "k", "v"); err == nil || !strings.HasPrefix(err.Error(), "READONLY ") {
		t.Errorf("a write before the others know got %v", err)
	}

	m.group("", "PROBE g 1 2 2")
	for name, c := range map[string]*client.Conn{"a client": m.data, "an idle one": idle, "a subscriber": subscriber, "one that was blocked": blocked} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		if v, err := c.Receive(ctx); !errors.Is(err, io.EOF) {
			t.Errorf("%s was not disconnected: %v, %v", name, v, err)
		}
		cancel()
	}
	if v, err := ask(t, proxy, "HOLDFAST", "EPOCH"); err != nil {
		t.Errorf("the proxy got %v, %v", v, err)
	}
	again := m.dial(m.port)
	m.group("", "PROBE g 1 2 3")
	if _, err := ask(t, again, "GET", "k"); err != nil {
		t.Errorf("one that came back to read got %v", err)
	}
}

// A request that the network delays until its node is master again must not run: the proxy has
// meanwhile repeated it at the other master.
func TestLateRequestOfAnEarlierEpochDoesNotRun(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	first, second := all[0], all[1]
	link := func(id string) *client.Conn {
		c := first.dial(first.port)
		ask(t, c, "HOLDFAST", "HELLO", "1", "PROXY")
		ask(t, c, "HOLDFAST", "LINK", id)
		return c
	}
	switchOver := func(from, to *process, epoch int) {
		seal := fmt.Sprint("SEAL g ", epoch)
		incarnation := from.group("", seal).Pairs()["incarnation"].Text
		runID := to.group("", seal).Pairs()["run-id"].Text
		to.group("", fmt.Sprintf("PROMOTE g %d %s %d 1 %s", epoch, runID, epoch, incarnation))
		from.group("", fmt.Sprintf("FOLLOW g %d 127.0.0.1 %d", epoch, to.port))
		probe := fmt.Sprintf("g %d %d ", epoch, epoch)
		testkit.Eventually(t, "the barrier is confirmed", func() bool { return to.fact(probe+"0", "holders-ready") == "1" })
		testkit.Eventually(t, "the new master serves", func() bool { return to.fact(fmt.Sprint(probe, epoch), "serving") == "1" })
	}
	old := link("aa")
	slow := first.dial(first.port) // its handshake spans the change of master
	ask(t, slow, "HOLDFAST", "HELLO", "1", "PROXY")
	switchOver(first, second, 2)
	ask(t, slow, "HOLDFAST", "LINK", "cc")
	recent := link("bb")
	switchOver(second, first, 3)

	for _, c := range []struct {
		conn *client.Conn
		key  string
		want int64
	}{{old, "late", 0}, {slow, "late-link", 0}, {recent, "timely", 1}} {
		v, err := c.conn.Do(t.Context(), "SET", c.key, "v")
		for err == nil && v.Text != "OK" { // skip the frames that only proxies understand
			v, err = c.conn.Receive(t.Context())
		}
		if got, err := ask(t, first.dial(first.port), "EXISTS", c.key); err != nil || got.Int != c.want {
			t.Errorf("EXISTS %s = %d, %v; want %d", c.key, got.Int, err, c.want)
		}
	}
}
