package backend_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// pauseAt returns the pause that a master reports to proxies.
func pauseAt(t *testing.T, p *process) protocol.Pause {
	t.Helper()
	conn := p.dial(p.port)
	defer conn.Close()
	v, err := ask(t, conn, protocol.SettingsArgs()...)
	if err != nil {
		t.Fatal(err)
	}
	return protocol.ParsePause(v)
}

// The next master continues a pause, also if it has restarted meanwhile. Neither files nor a former master bring
// back one that has ended.
func TestPauseOfAGroup(t *testing.T) {
	t.Parallel()
	flags := []string{"--appendonly", "yes"}
	all := found(t, 2, 1, flags...)
	a, b := all[0], all[1]
	restart := func(p *process) *process {
		p.stop()
		p = begin(t, p.dir, append(flags, "--managed", "yes")...)
		testkit.Eventually(t, "it is loaded", func() bool { return p.fact("g 0 0 0", "loading") == "0" })
		return p
	}
	want := func(when string, p *process, paused bool) {
		t.Helper()
		if got := pauseAt(t, p); got.All != paused || got.LeftMS > 600_000 || paused != (got.LeftMS > 0) {
			t.Fatalf("%s: the pause is %+v", when, got)
		}
	}
	a.must("CLIENT PAUSE 600000 ALL")
	takesOver(t, b, 2, a)
	want("at the next master", b, true)
	b.must("CLIENT UNPAUSE")
	takesOver(t, a, 3, b)
	want("at the first master again", a, false)

	a.must("CLIENT PAUSE 600000 WRITE")
	b = restart(b)
	b.group("", fmt.Sprintf("FOLLOW g 3 127.0.0.1 %d", a.port))
	testkit.Eventually(t, "the replica has caught up", func() bool {
		return strings.Contains(b.must("INFO replication").Text, "master_link_status:up") && b.fact("g 0 0 0", "offset") == a.fact("g 0 0 0", "offset")
	})
	takesOver(t, b, 4)
	if got := pauseAt(t, b); got.LeftMS == 0 || got.All {
		t.Fatalf("at a master that has restarted as a replica: the pause is %+v", got)
	}

	b = restart(b)
	takesOver(t, b, 5)
	want("after a restart of the master", b, false)
}

// A pause keeps its length at a next master whose clock differs from the last one's.
func TestPauseIgnoresClockSkew(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{5 * time.Hour, -5 * time.Hour} {
		there := time.Now().Add(-ahead).UnixMilli()
		m := newScriptedMaster(t, emptySnapshot)
		m.locked(func() { m.hello = fmt.Sprintf("+HOLDFAST 1 run-id m data-epoch 1 clock m:%d:0\r\n", there) })
		r := begin(t, t.TempDir(), "--managed", "yes")
		testkit.Eventually(t, "it is loaded", func() bool { return r.fact("g 0 0 0", "loading") == "0" })
		r.group("", "SEAL g 1")
		r.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
		r.awaitReport("master_link_status:up")
		change := resp.AppendCommand(nil, "setting", "group.pause", fmt.Sprintf("1 %d false", there+600_000))
		records := resp.AppendCommand(resp.AppendCommand(nil, "PING", "hf:epoch:1:m"), "PING", "hf:setup:g:"+string(change))
		m.locked(func() { _, _ = m.conn.Write(records) })
		sent := len(records) + m.send("SET k v")
		m.await("the pause is acknowledged", func() bool { return m.acked == sent })
		takesOver(t, r, 2)
		if got := pauseAt(t, r); got.LeftMS < 300_000 || got.LeftMS > 900_000 {
			t.Errorf("with a clock that is %v ahead, the pause is %+v, want about 10 minutes", ahead, got)
		}
	}
}
