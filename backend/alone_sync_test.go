package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/netio/testkit"
)

// awaitRecord waits for a record that says whether every reply waits for a sync.
func (p *process) awaitRecord(synced bool) {
	p.t.Helper()
	testkit.Eventually(p.t, "the record is stored", func() bool {
		text, err := os.ReadFile(filepath.Join(p.dir, aof.AloneFile))
		return err == nil && strings.Contains(string(text), `"synced"`) == synced
	})
}

// loneMaster returns a master that was promoted without holders, and its disk.
func loneMaster(t *testing.T) (*process, *disktest.Disk) {
	disk := disktest.New()
	m := managedOn(t, disk, t.TempDir(), "--appendonly", "yes", "--write-acks-timeout", "0").serveAlone()
	m.awaitRecord(true)
	return m, disk
}

// hang makes the disk's syncs wait, at the latest until the test ends.
func hang(t *testing.T, disk *disktest.Disk) (release func()) {
	release = sync.OnceFunc(disk.Hold())
	t.Cleanup(release)
	return release
}

func TestNothingShowsAWriteBeforeALoneMasterHasSyncedIt(t *testing.T) {
	t.Parallel()
	m, disk := loneMaster(t)
	replica := managedOn(t, aof.OS, t.TempDir())
	replica.followIn(1, m)
	m.must("SET other v")
	replica.awaitCopyOf(m)
	subscriber, blocked := m.counted("aa", 2), m.wire()
	subscriber.ask("HOLDFAST", "CURSORS")
	subscriber.ask("SUBSCRIBE", "news")
	blocked.command("BLPOP list 0")
	m.awaitInfo("blocked_clients", "1")

	release := hang(t, disk)
	waiting := map[*wire]string{blocked: "job", subscriber.wire: "text"}
	send := func(p *process, request, reply string) {
		w := p.wire()
		w.command(request)
		w.silent()
		waiting[w] = reply
	}
	send(m, "PUBLISH news text", ":1")
	send(m, "RPUSH list job", ":1")
	send(m, "SET k value", "+OK")
	send(m, "GET k", "value")
	send(m, "DBSIZE", ":2")
	testkit.Eventually(t, "the replica has the writes", func() bool { return replica.offset() >= m.offset() })
	send(replica, "GET k", "value")
	blocked.silent()
	subscriber.silent()
	m.must("GET other")

	release()
	for w, reply := range waiting {
		w.Through(reply)
	}
}

func TestALoneMasterSyncsOnceForManyClients(t *testing.T) {
	t.Parallel()
	m, disk := loneMaster(t)
	release, before := hang(t, disk), disk.Syncs()
	var clients []*wire
	for i := range 50 {
		clients = append(clients, m.wire())
		clients[i].command(fmt.Sprintf("SET k%d v", i))
	}
	testkit.Eventually(t, "all writes have run", func() bool { return m.info("rdb_changes_since_last_save") == "50" })
	release()
	for _, w := range clients {
		w.expect("+OK\r\n")
	}
	if syncs := disk.Syncs() - before; syncs > 3 {
		t.Errorf("50 writes took %d syncs", syncs)
	}
}

func TestALoneMasterThatNeedNotSync(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*process){
		"appendfsync no": func(m *process) { m.must("CONFIG SET appendfsync no"); m.awaitRecord(false) },
		"waived":         func(m *process) { m.group("", "PROBE g 1 1 1 NOSYNC"); m.awaitRecord(false) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, disk := loneMaster(t)
			end(m)
			hang(t, disk)
			m.must("SET k w")
		})
	}
}

// The record that promises syncs can be replaced only after the next sync.
func TestALoneMasterSyncsWhileItsRecordSaysSo(t *testing.T) {
	t.Parallel()
	m, disk := loneMaster(t)
	release, first, second := hang(t, disk), m.wire(), m.wire()
	first.command("SET k v")
	first.silent()
	m.must("CONFIG SET appendfsync no")
	second.command("SET k w")
	first.silent()
	second.silent()
	release()
	first.expect("+OK\r\n")
	second.expect("+OK\r\n")
}

// A write waits for a hanging sync until a replica has it. When the group is lowered again, it waits for the sync.
func TestAHolderTakesThePlaceOfTheSync(t *testing.T) {
	t.Parallel()
	m, disk := loneMaster(t)
	replica := managedOn(t, aof.OS, t.TempDir())
	replica.followIn(1, m)
	replica.awaitCopyOf(m)
	release, w := hang(t, disk), m.wire()
	w.command("SET k v")
	w.silent()
	m.group("", "HOLDERS g 1 2 1 "+replica.incarnation())
	testkit.Eventually(t, "the replica is a holder", func() bool { return m.fact("g 1 1 2", "holders-version") == "2" })
	w.expect("+OK\r\n")
	m.must("SET k w")
	replica.must("GET k")

	replica.stop()
	w.command("SET k x")
	w.silent()
	m.degrade(3)
	m.lease(3, time.Hour)
	w.silent()
	release()
	w.expect("+OK\r\n")
}

func TestAFailedSyncOfALoneMaster(t *testing.T) {
	t.Parallel()
	m, disk := loneMaster(t)
	disk.FailSyncs(true)
	if _, err := ask(t, m.data, "SET", "k", "v"); err == nil || !strings.HasPrefix(err.Error(), "NOACKS") {
		t.Fatalf("a write that was not synced: %v", err)
	}
	m.must("GET k")
	disk.FailSyncs(false)
	testkit.Eventually(t, "writes continue", func() bool { _, err := ask(t, m.data, "SET", "k", "w"); return err == nil })
	m.awaitRecord(true)
	hang(t, disk)
	w := m.wire()
	w.command("SET k x")
	w.silent()
}
