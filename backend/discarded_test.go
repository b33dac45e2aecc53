package backend_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// replace makes b the master of epoch 2 instead of m. m does not know that and continues, but its
// holders have sealed.
func replace(t *testing.T, m, b *process) {
	t.Helper()
	holder := m.fact("g 1 1 0", "incarnation")
	b.group("", "SEAL g 2")
	b.group("", fmt.Sprintf("PROMOTE g 2 %s 2 0 %s", b.fact("g 1 2 0", "run-id"), holder))
	testkit.Eventually(t, "the new master serves", func() bool { return b.fact("g 1 2 2", "serving") == "1" })
	b.group("", fmt.Sprintf("PROBE g 1 2 2 %s 3600000", b.fact("g 1 2 2", "nonce"))) // a lease
}

// wrote sends a write that nobody confirms, and waits until it is executed.
func (p *process) wrote(line string) {
	p.t.Helper()
	before := p.fact("g 1 1 1", "offset")
	p.wire().command(line)
	testkit.Eventually(p.t, "the write is executed", func() bool { return p.fact("g 1 1 1", "offset") != before })
}

func (p *process) info(field string) string {
	p.t.Helper()
	value, ok := resp.ParseInfo(p.must("INFO everything").Text)[field]
	if !ok {
		p.t.Fatalf("INFO has no field %s", field)
	}
	return value
}

// lostWrites reads a lost file of a node. It returns the head, and the commands with their
// databases.
func lostWrites(t *testing.T, p *process, name string) (head string, writes []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		if line[0] != '#' {
			break
		}
		head += string(line)
	}
	err = aof.Units(bytes.NewReader(text), 0, func(u *aof.Unit) error {
		for _, c := range u.Commands {
			writes = append(writes, fmt.Sprintf("%d:%s", c.DB, bytes.Join(c.Args, []byte(" "))))
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%s cannot be loaded: %v", name, err)
	}
	return head, writes
}

func lostFiles(t *testing.T, p *process) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(p.dir, "*lost*"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range files {
		files[i] = filepath.Base(files[i])
	}
	return files
}

func (p *process) followed(t *testing.T, m *process) {
	t.Helper()
	p.group("", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", m.port))
	testkit.Eventually(t, "the old master has followed", func() bool {
		return p.fact("g 1 2 2", "data-epoch") == "2" && p.fact("g 1 2 2", "link") == "up" &&
			p.must("DEBUG DIGEST").Text == m.must("DEBUG DIGEST").Text
	})
}

// An old master that continues has written what its successor does not have. It saves exactly these
// writes before a full resync replaces its data.
func TestOldMasterSavesDiscardedWrites(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	m.must("SET both 1")
	m.must("SELECT 3")
	m.must("RPUSH list a b")
	m.must("SELECT 0")
	testkit.Eventually(t, "the replica has all", func() bool { return b.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset") })
	replace(t, m, b)
	m.wrote("SET only old") // in database 0, although the stream had 3 selected
	m.wrote("INCR counter")
	m.wire().command("MULTI", "SELECT 5", "SET in five", "INCR counter", "EXEC")
	testkit.Eventually(t, "the transaction is executed", func() bool { return strings.Contains(m.must("INFO keyspace").Text, "db5") })
	b.must("SET only new")

	m.followed(t, b)
	want := []string{"0:SET only old", "0:INCR counter", "5:SET in five", "5:INCR counter"}
	head, got := lostWrites(t, m, "lost-1.aof")
	if !slices.Equal(got, want) {
		t.Errorf("the lost file has %q, want %q", got, want)
	}
	if !strings.Contains(head, "epoch=1 ") || !strings.Contains(head, "complete=yes") {
		t.Errorf("the file says of itself:\n%s", head)
	}
	if files := lostFiles(t, m); len(files) != 1 {
		t.Errorf("files %q", files)
	}
	for field, want := range map[string]string{"lost_writes_total": "3", "lost_acked_writes_total": "0", "lost_file": "lost-1.aof"} {
		if got := m.info(field); got != want {
			t.Errorf("%s is %q, want %q", field, got, want)
		}
	}
	if got := m.must("GET only").Text; got != "new" {
		t.Errorf("the old master has %q", got)
	}
	if full := b.info("sync_full"); full != "1" {
		t.Errorf("%s full resyncs", full)
	}
}

// With write-acks 0 an old master may lose writes whose clients have got their replies. It counts
// them.
func TestDiscardedAnsweredWritesAreCounted(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 0)
	m, b := all[0], all[1]
	m.lease(1, time.Hour)
	m.must("SET both 1")
	testkit.Eventually(t, "the replica has all", func() bool { return b.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset") })
	replace(t, m, b)
	m.must("SET only old")
	m.must("SET only older")
	m.followed(t, b)
	if got := m.info("lost_acked_writes_total"); got != "2" {
		t.Errorf("lost_acked_writes_total is %s", got)
	}
}

// It also counts them after a restart, because its file says which replicas had to confirm.
func TestAnsweredWritesAreCountedAfterARestart(t *testing.T) {
	t.Parallel()
	for acks, want := range map[int]string{0: "2", 1: "0"} {
		t.Run(fmt.Sprint("write-acks ", acks), func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, acks, "--appendonly", "yes")
			m, b := all[0], all[1]
			if acks == 0 {
				m.lease(1, time.Hour)
			}
			m.must("SET both 1")
			testkit.Eventually(t, "the replica has all", func() bool { return b.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset") })
			replace(t, m, b)
			m.wrote("SET only old")
			m.wrote("SET only older")
			m.stop()
			m = begin(t, m.dir, "--appendonly", "yes")
			testkit.Eventually(t, "it is loaded", func() bool { return m.fact("g 0 0 0", "loading") == "0" })
			m.followed(t, b)
			if writes, acked := m.info("lost_writes_total"), m.info("lost_acked_writes_total"); writes != "2" || acked != want {
				t.Errorf("%s writes are given up, %s of them were answered, want 2 and %s", writes, acked, want)
			}
		})
	}
}

// The stream of an old master may be longer than the history of its successor, but without changes
// of data. Then the old master saves nothing, and a partial resync is still possible.
func TestOldMasterThatLostNothingGoesOn(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	m.must("SET both 1")
	testkit.Eventually(t, "the replica has all", func() bool { return b.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset") })
	replace(t, m, b)
	b.must("SET only new")
	m.followed(t, b)
	if files := lostFiles(t, m); len(files) != 0 {
		t.Errorf("files %q", files)
	}
	if full, part := b.info("sync_full"), b.info("sync_partial_ok"); full != "0" || part != "1" {
		t.Errorf("%s full and %s partial resyncs", full, part)
	}
}

// Records and keepalives at the end of a stream that no replica has got do not cause a full resync.
// A write does.
func TestOldMasterRewindsOverRecords(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags     []string
		more      string
		full, own string // full resyncs; writes that the old master counts as discarded
	}{
		"in memory":              {own: "0", full: "0"},
		"with appendonly":        {flags: []string{"--appendonly", "yes"}, own: "0", full: "0"},
		"with a write behind it": {more: "SET only old", own: "1", full: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, c.flags...)
			m, b := all[0], all[1]
			m.must("SET both 1")
			testkit.Eventually(t, "the replica has all", func() bool { return b.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset") })
			replace(t, m, b)
			at, strong := m.fact("g 1 1 1", "offset"), m.wire()
			strong.command("HOLDFAST HELLO 1 PROXY STRONG")
			strong.command("GET both") // writes a record into the stream, and waits in vain
			testkit.Eventually(t, "a record is in the old master's stream", func() bool { return m.fact("g 1 1 1", "offset") != at })
			if c.more != "" {
				m.wrote(c.more)
			}
			b.must("SET only new")
			m.followed(t, b)
			if full := b.info("sync_full"); full != c.full {
				t.Errorf("%s full resyncs, want %s", full, c.full)
			}
			if got := m.info("lost_writes_total"); got != c.own {
				t.Errorf("%s writes are given up, want %s", got, c.own)
			}
			testkit.Eventually(t, "what the new master has is shown", func() bool { return m.must("GET only").Text == "new" })
			b.must("SET later 1")
			testkit.Eventually(t, "replication continues", func() bool { return m.must("GET later").Text == "1" })
		})
	}
}

// The backup or a standby may need the earlier stream if the old master is promoted again.
func TestRewindKeepsTheEarlierStream(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	old, m := all[0], all[1]
	old.must("SET both 1")
	old.node.Heartbeat()
	settle(t, old, m)
	replace(t, old, m)
	want := map[string]string{
		"master_replid2":                 old.info("master_replid"),
		"repl_backlog_first_byte_offset": old.info("repl_backlog_first_byte_offset"),
	}
	old.node.Heartbeat()
	old.followed(t, m)
	want["holdfast_last_write_offset"] = m.info("holdfast_last_write_offset")
	for field, value := range want {
		if got := old.info(field); got != value {
			t.Errorf("%s is %s, want %s", field, got, value)
		}
	}
}

// The rest of the former epoch follows the rewind without a SELECT.
func TestRewindReturnsToItsDatabase(t *testing.T) {
	t.Parallel()
	all := found(t, 3, 1)
	m, chosen, ahead := all[0], all[1], all[2]
	m.must("SELECT 3")
	m.must("SET both 1")
	settle(t, m, chosen)
	replace(t, m, chosen)
	m.must("SET later 1")
	ahead.group("", "SEAL g 3")
	ahead.group("", fmt.Sprintf("PROMOTE g 3 %s 3 0", ahead.fact("g 1 3 0", "run-id")))
	chosen.group("", fmt.Sprintf("FOLLOW g 3 127.0.0.1 %d", ahead.port))
	testkit.Eventually(t, "it has followed", func() bool { return chosen.fact("g 1 3 3", "data-epoch") == "3" })
	if got := chosen.info("db3"); !strings.HasPrefix(got, "keys=2,") || ahead.info("sync_full") != "0" {
		t.Errorf("database 3 has %s after %s full resyncs", got, ahead.info("sync_full"))
	}
}

// If the backlog does not reach back to the point where the histories part, the name of the file
// and its content say so.
func TestTooSmallABacklogIsSaid(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, "--repl-backlog-size", "16kb")
	m, b := all[0], all[1]
	replace(t, m, b)
	for i := range 60 {
		m.wrote(fmt.Sprintf("SET key:%d %s", i, strings.Repeat("x", 1000)))
	}
	m.followed(t, b)
	head, got := lostWrites(t, m, "lost-1-incomplete.aof")
	if !strings.Contains(head, "complete=no") || !strings.Contains(head, "NOT ALL OF THEM ARE HERE") {
		t.Errorf("the file says of itself:\n%s", head)
	}
	if len(got) == 0 || len(got) >= 60 || !strings.HasPrefix(got[len(got)-1], "0:SET key:59 ") {
		t.Errorf("%d writes, the last is %.20q", len(got), got[max(0, len(got)-1)])
	}
}

// A killed master that restarts with its append-only file cuts the file where its successor began.
// It saves what it has cut off, and gets only what it lacks.
func TestRestartedMasterCutsItsFile(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string]string{"snapshot as base": "yes", "commands as base": "no"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, "--appendonly", "yes", "--aof-use-rdb-preamble", flags, "--repl-ping-replica-period", "3600") // a ping would move the offset
			m, b := all[0], all[1]
			m.must("SET both 1")
			m.must("BGREWRITEAOF")
			testkit.Eventually(t, "the file is rewritten", func() bool { return m.info("aof_rewrite_in_progress") == "0" && m.info("aof_rewrites") == "1" })
			m.must("SELECT 3")
			m.must("RPUSH list a b")
			m.must("SELECT 0")
			if _, err := ask(t, m.data, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function{function_name='f', callback=function() return 1 end, flags={'no-writes'}}"); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the replica has all", func() bool { return b.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset") })
			replace(t, m, b)
			m.wrote("SET only old")
			m.wrote("INCR counter")
			m.stop()
			b.must("SET only new")

			m = begin(t, m.dir, "--appendonly", "yes", "--aof-use-rdb-preamble", flags)
			testkit.Eventually(t, "it is loaded", func() bool { return m.fact("g 0 0 0", "loading") == "0" })
			m.followed(t, b)
			if full, part := b.info("sync_full"), b.info("sync_partial_ok"); full != "0" || part != "1" {
				t.Errorf("%s full and %s partial resyncs", full, part)
			}
			_, got := lostWrites(t, m, "lost-1.aof")
			if want := []string{"0:SET only old", "0:INCR counter"}; !slices.Equal(got, want) {
				t.Errorf("the lost file has %q, want %q", got, want)
			}
			if got := m.info("lost_writes_total"); got != "2" {
				t.Errorf("lost_writes_total is %s", got)
			}
			if v := m.must("FCALL_RO f 0"); v.Int != 1 {
				t.Errorf("the function answers %v", v)
			}
			b.must("SET later 1")
			testkit.Eventually(t, "replication continues", func() bool { return m.must("GET later").Text == "1" })

			// The file has the same data as the memory, also for the next start.
			digest := m.must("DEBUG DIGEST").Text
			offset := m.fact("g 1 2 2", "offset")
			m.stop()
			m = begin(t, m.dir, "--appendonly", "yes")
			testkit.Eventually(t, "it is loaded", func() bool { return m.fact("g 0 0 0", "loading") == "0" })
			if m.must("DEBUG DIGEST").Text != digest || m.fact("g 1 2 2", "offset") != offset || m.fact("g 1 2 2", "data-epoch") != "2" {
				t.Errorf("after another restart: offset %s of %s, epoch %s", m.fact("g 1 2 2", "offset"), offset, m.fact("g 1 2 2", "data-epoch"))
			}
			m.followed(t, b)
			if files := lostFiles(t, m); len(files) != 1 {
				t.Errorf("files %q", files)
			}
		})
	}
}

// A node that cannot write the lost file discards nothing.
func TestNothingIsDiscardedThatCannotBeSaved(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	replace(t, m, b)
	m.wrote("SET only old")
	// A directory takes the place of the temporary file.
	if err := os.MkdirAll(filepath.Join(m.dir, "temp-lost-1.aof", "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	m.group("", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", b.port))
	testkit.Eventually(t, "it has tried more than once", func() bool { return b.info("sync_full") >= "2" })
	if m.fact("g 1 2 2", "data-epoch") != "1" {
		t.Fatal("it gave up what it could not keep")
	}
	if err := os.RemoveAll(filepath.Join(m.dir, "temp-lost-1.aof")); err != nil {
		t.Fatal(err)
	}
	m.followed(t, b)
	if _, err := os.Stat(filepath.Join(m.dir, "lost-1.aof")); errors.Is(err, fs.ErrNotExist) {
		t.Error("there is no lost file")
	}
}
