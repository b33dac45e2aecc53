package backend_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
)

const secret = "a-message-that-no-file-has"

var quietLog = []string{"--appendonly", "yes", "--repl-ping-replica-period", "3600"} // a ping would move the offset

// publishAndWrite sends a random mix of messages and writes on a link. It returns the replies by number.
func publishAndWrite(c *counting, luck *rand.Rand, count int) map[uint64]string {
	replies := map[uint64]string{}
	effect := func(words ...string) { seq, reply := c.ask(words...); replies[seq] = reply }
	for range count {
		message := secret + strings.Repeat("x", luck.IntN(1<<luck.IntN(15)))
		switch luck.IntN(8) {
		case 0, 1:
			effect("INCR", "counter")
		case 2:
			c.ask("SELECT", fmt.Sprint(luck.IntN(3)))
		case 3:
			c.ask("MULTI")
			if luck.IntN(2) == 0 {
				c.ask("RPUSH", "list", "element")
			}
			c.ask("PUBLISH", "channel", message)
			effect("EXEC")
		case 4:
			effect("EVAL", "redis.call('PUBLISH','channel',ARGV[1]) return redis.call('INCR','counter')", "0", message)
		default:
			effect([]string{"PUBLISH", "SPUBLISH"}[luck.IntN(2)], "channel", message)
		}
	}
	return replies
}

func (p *process) wantNoMessagesOnDisk() {
	p.t.Helper()
	err := filepath.WalkDir(p.dir, func(name string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(name); bytes.Contains(text, []byte(secret)) {
			p.t.Errorf("%s has a message", name)
		}
		return err
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

// restart stops p, and checks that the next process has its position and data.
func (p *process) restart(flags ...string) *process {
	p.t.Helper()
	offset, digest := p.info("master_repl_offset"), p.must("DEBUG DIGEST").Text
	p.stop()
	p.wantNoMessagesOnDisk()
	next := begin(p.t, p.dir, flags...)
	testkit.Eventually(p.t, "it is loaded", func() bool { return next.info("loading") == "0" })
	if got := next.info("master_repl_offset"); got != offset || next.must("DEBUG DIGEST").Text != digest {
		p.t.Fatalf("offset %s instead of %s, or other data", got, offset)
	}
	return next
}

func (p *process) catchesUp(m *process) {
	p.t.Helper()
	p.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", m.port))
	testkit.Eventually(p.t, "the replica has all", func() bool {
		return p.info("master_repl_offset") == m.info("master_repl_offset") && p.info("master_replid") == m.info("master_replid")
	})
	if p.must("DEBUG DIGEST").Text != m.must("DEBUG DIGEST").Text {
		p.t.Fatal("the replica has other data")
	}
}

// A replica stops anywhere among messages and writes. Its master restarts, and still lets it continue.
func TestPartialResyncsOverOmittedMessages(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	luck := rand.New(rand.NewPCG(3, 6))
	follower := append([]string{"--replicaof", "127.0.0.1 1"}, quietLog...)
	m, r := begin(t, t.TempDir(), quietLog...).loaded(), begin(t, t.TempDir(), quietLog...).loaded()
	r.follows(m)
	r.rewritten()
	for round := range 8 {
		c := m.counted("aa", 2)
		publishAndWrite(c, luck, 20)
		r.catchesUp(m)
		r = r.restart(follower...)
		publishAndWrite(c, luck, 1+luck.IntN(20))
		m = m.restart(quietLog...)
		r.catchesUp(m)
		if full := m.info("sync_full"); full != "0" {
			t.Fatalf("round %d: %s full resyncs", round, full)
		}
		if round%3 == 1 {
			for _, p := range []*process{m, r} {
				p.must("BGREWRITEAOF")
				p.rewritten()
			}
		}
	}
}

// lateDisk delays each write to a file by more than the resolution of modification times.
type lateDisk struct{ aof.Disk }

type lateFile struct{ aof.File }

func (d lateDisk) Create(name string) (aof.File, error) {
	f, err := d.Disk.Create(name)
	return lateFile{f}, err
}

func (d lateDisk) Append(name string) (aof.File, int64, error) {
	f, size, err := d.Disk.Append(name)
	return lateFile{f}, size, err
}

func (f lateFile) Write(p []byte) (int, error) {
	time.Sleep(30 * time.Millisecond)
	return f.File.Write(p)
}

// An earlier release takes its position from the final snapshot only if no append-only file is newer.
func TestFinalSnapshotFollowsTheLastAppend(t *testing.T) {
	t.Parallel()
	m := beginOn(t, lateDisk{aof.OS}, t.TempDir(), append([]string{"--save", "3600 1"}, quietLog...)...).loaded()
	m.must("DEBUG AOF-FLUSH-SLEEP 500000")
	m.must("PUBLISH channel " + secret)
	m.stop()
	modified := func(pattern string) time.Time {
		names, _ := filepath.Glob(filepath.Join(m.dir, pattern))
		if len(names) != 1 {
			t.Fatalf("%s matches %q", pattern, names)
		}
		stat, err := os.Stat(names[0])
		if err != nil {
			t.Fatal(err)
		}
		return stat.ModTime()
	}
	if late := modified("appendonlydir/*.incr.aof").Sub(modified("dump.rdb")); late > 0 {
		t.Errorf("the append-only file was written %v after the snapshot", late)
	}
}

// A replica that does not know fillers gets a snapshot instead.
func TestFillerIsOnlyForReplicasThatKnowIt(t *testing.T) {
	t.Parallel()
	m := begin(t, t.TempDir(), append([]string{"--repl-diskless-sync-delay", "0"}, quietLog...)...).loaded()
	m.must("PUBLISH channel " + secret)
	before := m.info("master_repl_offset")
	m.must("PUBLISH channel " + secret)
	m.must("SET a 1")
	id, end := m.info("master_replid"), m.info("master_repl_offset")
	m = m.restart(append([]string{"--repl-diskless-sync-delay", "0"}, quietLog...)...)
	for offset, want := range map[string]string{before: "+FULLRESYNC", end: "+CONTINUE"} {
		var at int
		if _, err := fmt.Sscan(offset, &at); err != nil {
			t.Fatal(err)
		}
		w := m.wire()
		w.command(fmt.Sprintf("PSYNC %s %d", id, at+1))
		if got := w.Reply(); !strings.HasPrefix(got, want) {
			t.Errorf("from offset %s: %q, want %s", offset, got, want)
		}
	}
}

// A node that has loaded its file gives a request its own reply, or says that it does not know.
func TestRestartedNodeDeniesNoMessage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for seed := range uint64(4) {
		all := found(t, 3, 1, quietLog...)
		m, b := all[0], all[1]
		luck, c := rand.New(rand.NewPCG(seed, 7)), m.counted("aa", 2)
		since, runID := c.at, m.runID()
		answered := publishAndWrite(c, luck, 12)
		settle(t, m, b)
		b = b.restart(quietLog...)
		waiter := m.counted("cc", 2)
		waiter.post("BLPOP", "nothing", "0")
		m.blocked(1)
		b.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
		for frame := ""; !strings.Contains(frame, "hfw"); { // the blocked request can still be repeated
			frame = waiter.Reply()
		}
		for range seed {
			seq, reply := c.ask("INCR", "counter")
			answered[seq] = reply
		}
		settle(t, m, b)
		replace(t, m, b)
		missing, replies, known := b.counted("bb", 2).position("aa", 0, since, runID)
		for seq, want := range answered {
			if got, ok := replies[seq]; ok && got != want || !ok && known && seq > missing {
				t.Errorf("seed %d: request %d was answered %q, and is reported as %q", seed, seq, want, got)
			}
		}
		for seq := range replies {
			if _, ok := answered[seq]; !ok {
				t.Errorf("seed %d: request %d changed nothing, but has a reply", seed, seq)
			}
		}
	}
}

// The successor has only some of the messages at the end of the old master's stream.
func TestOldMasterRewindsOverMessages(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, c := range []struct{ restarts, writes bool }{{false, false}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, quietLog...)
			m, b := all[0], all[1]
			m.must("SET both 1")
			for range 100 {
				m.must("PUBLISH channel " + secret)
			}
			settle(t, m, b)
			replace(t, m, b)
			m.wrote("PUBLISH channel " + secret)
			lost := 0
			if c.writes {
				m.wrote("SET only old")
				lost++
			}
			if c.restarts {
				m = m.restart(quietLog...)
			}
			b.must("SET only new")
			m.followed(t, b)
			if full, files := b.info("sync_full"), lostFiles(t, m); full != "0" || len(files) != lost {
				t.Errorf("%s full resyncs, files %q", full, files)
			}
			b.must("PUBLISH channel " + secret)
			testkit.Eventually(t, "it has all", func() bool { return m.info("master_repl_offset") == b.info("master_repl_offset") })
			m.rewritten()
			m.restart(quietLog...)
		})
	}
}
