package backend_test

import (
	"flag"
	"fmt"
	"testing"

	"holdfast/backend/netio/testkit"
)

var largeKeyMB = flag.Int("large-key-mb", 1, "size of each key in TestLargeKeysAreSavedWhileWrittenTo")

// Every consumer of snapshots gets large keys as they were at its start, while commands, a
// transaction, a script or the master's stream change them. The changes are relative, so one that is
// in the snapshot and again in what follows it would show.
func TestLargeKeysAreSavedWhileWrittenTo(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	master, replica := begin(t, t.TempDir(), "--appendonly", "yes", "--auto-aof-rewrite-percentage", "0"), begin(t, t.TempDir())
	master.loaded().must("DEBUG POPULATE 100")
	for range *largeKeyMB {
		growLargeKeys(master, 1000)
	}
	during := func(p *process, start func()) {
		testkit.Eventually(t, "no snapshot is taken", p.savesNothing)
		p.must("CONFIG SET rdb-key-save-delay 30000000")
		start()
		testkit.Eventually(t, "the snapshot has begun", func() bool { return p.persistence("current_save_keys_total") != "0" })
		growLargeKeys(master, 10)
		for _, line := range []string{"LPOP queue 20", "MULTI", "ZPOPMIN ranks 20", "BITFIELD text INCRBY u8 4000000 1", "EXEC"} {
			master.must(line)
		}
		equal(t, master, p)
		p.must("CONFIG SET rdb-key-save-delay 0")
		testkit.Eventually(t, "the snapshot is over", p.savesNothing)
	}

	during(master, func() { replica.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", master.port)) })
	replica.inSync()
	equal(t, master, replica)
	if n := fullSyncs([]*process{master, replica}); n != 1 {
		t.Errorf("%d full resyncs", n)
	}

	want := master.must("DEBUG DIGEST").Text
	during(replica, func() { replica.must("BGSAVE") })
	replica.must("REPLICAOF NO ONE")
	if replica.must("DEBUG RELOAD NOSAVE"); replica.must("DEBUG DIGEST").Text != want {
		t.Error("BGSAVE has saved other data than that of its start")
	}

	for _, preamble := range []string{"yes", "no"} {
		master.must("CONFIG SET aof-use-rdb-preamble " + preamble)
		during(master, func() { master.must("BGREWRITEAOF") })
		want, status := master.must("DEBUG DIGEST").Text, master.persistence("aof_last_bgrewrite_status")
		if master.must("DEBUG LOADAOF"); master.must("DEBUG DIGEST").Text != want || status != "ok" {
			t.Errorf("preamble %s: the rewrite has failed (%s), or the file has other data", preamble, status)
		}
	}
}

// growLargeKeys adds n kilobytes to a key of each type.
func growLargeKeys(p *process, n int) {
	const script = `for i = 1, ARGV[1] do
		local v = redis.call('INCR', 'n') .. string.rep('v', 1000)
		redis.call('APPEND', 'text', v)
		redis.call('RPUSH', 'queue', v)
		redis.call('HINCRBY', 'counts', v, 1)
		redis.call('SADD', 'members', v)
		redis.call('ZINCRBY', 'ranks', i, v)
		redis.call('XADD', 'events', '*', 'f', v)
	end`
	if _, err := p.data.Do(p.t.Context(), "EVAL", script, "0", fmt.Sprint(n)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *process) persistence(name string) string {
	return field(p.must("INFO persistence").Text, name)
}

func (p *process) savesNothing() bool {
	return p.persistence("current_save_keys_total") == "0" && p.persistence("rdb_bgsave_in_progress") == "0" &&
		p.persistence("aof_rewrite_in_progress") == "0"
}
