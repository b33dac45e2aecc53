package backend_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/netio/testkit"
)

// Run the full series by hand with: -cuts 100 -cuts.second 50.
var (
	cuts       = flag.Int("cuts", 10, "power cuts of a replica that confirms what is on its disk")
	secondCuts = flag.Int("cuts.second", 1, "power cuts of a node that syncs every second")
)

// loaded waits until the node has loaded its data.
func (p *process) loaded() *process {
	p.t.Helper()
	testkit.Eventually(p.t, "the data is loaded", func() bool { _, err := ask(p.t, p.data, "GET", "a"); return err == nil })
	return p
}

// rewritten waits until no rewrite runs or is scheduled.
func (p *process) rewritten() {
	p.t.Helper()
	testkit.Eventually(p.t, "the rewrite is over", func() bool {
		info := p.must("INFO persistence").Text
		return field(info, "aof_rewrite_in_progress") == "0" && field(info, "aof_rewrite_scheduled") == "0"
	})
	if got := field(p.must("INFO persistence").Text, "aof_last_bgrewrite_status"); got != "ok" {
		p.t.Errorf("the rewrite ended with %s", got)
	}
}

// abandon ends a node whose disk has crashed.
func (p *process) abandon() {
	p.end()
	p.end = nil
	<-p.done
	p.data.Close()
	p.ctl.Close()
}

// noIncrDisk takes base files, but no incremental ones.
type noIncrDisk struct{ aof.Disk }

func (d noIncrDisk) Create(name string) (aof.File, error) {
	if strings.Contains(filepath.Base(name), "incr") {
		return nil, os.ErrPermission
	}
	return d.Disk.Create(name)
}

// The first rewrite waits for a log that cannot be written, and a shutdown waits for the first rewrite.
func TestNodeExitsWhileItsFirstLogFails(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	p := beginOn(t, noIncrDisk{aof.OS}, t.TempDir())
	p.must("SET k v")
	p.must("CONFIG SET appendonly yes")
	p.end()
	p.end = nil
	defer p.data.Close()
	defer p.ctl.Close()
	select {
	case err := <-p.done:
		if err == nil {
			t.Error("the node has exited without an error, although its data is not saved")
		}
	case <-time.After(patience):
		t.Fatal("the node does not exit")
	}
}

func TestLogSurvivesARestart(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{
		"as it is":      {},
		"commands only": {"--aof-use-rdb-preamble", "no", "--aof-timestamp-enabled", "yes"},
		"always":        {"--appendfsync", "always"},
		"never synced":  {"--appendfsync", "no"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			flags := append([]string{"--appendonly", "yes"}, flags...)
			p := begin(t, dir, flags...).loaded()
			for round := range 3 {
				work(p, round)
				if round == 1 {
					forks := p.info("total_forks")
					p.must("BGREWRITEAOF")
					p.rewritten()
					if now := p.info("total_forks"); forks != "0" || now != "1" {
						t.Errorf("total_forks was %s, and is %s after one rewrite", forks, now)
					}
				}
				digest := p.must("DEBUG DIGEST").Text
				p.must("DEBUG LOADAOF")
				if got := p.must("DEBUG DIGEST").Text; got != digest {
					t.Fatalf("round %d: other data after DEBUG LOADAOF", round)
				}
				p.stop()
				if p = begin(t, dir, flags...).loaded(); p.must("DEBUG DIGEST").Text != digest {
					t.Fatalf("round %d: other data after the restart", round)
				}
			}
		})
	}
}

// An append-only file that is switched on at run time begins with a snapshot. When it is switched
// off, it stays as it is.
func TestLogSwitchedOnAndOff(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := begin(t, dir)
	work(p, 0)
	p.must("CONFIG SET appendonly yes")
	work(p, 1)
	p.rewritten()
	if got := p.must("WAITAOF 1 0 50000"); got.Elems[0].Int != 1 {
		t.Errorf("WAITAOF answered %v", got)
	}
	digest := p.must("DEBUG DIGEST").Text
	p.must("CONFIG SET appendonly no")
	p.must("SET lost x")
	p.stop()
	if q := begin(t, dir, "--appendonly", "yes").loaded(); q.must("DEBUG DIGEST").Text != digest {
		t.Error("other data after the restart")
	}
}

// A rewrite that was stopped because the file was switched off has not failed. A file that is
// switched on next gets its base at once.
func TestLogSwitchedOnAgainAndAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := begin(t, dir, "--appendonly", "yes").loaded()
	p.must("SET a 1")
	p.must("CONFIG SET rdb-key-save-delay 30000000")
	for range rewritesBeforeRest {
		p.must("CONFIG SET appendonly no")
		p.must("CONFIG SET appendonly yes")
		testkit.Eventually(t, "the next rewrite is under way", func() bool {
			return field(p.must("INFO persistence").Text, "aof_rewrite_in_progress") == "1"
		})
	}
	if got := field(p.must("INFO persistence").Text, "aof_rewrites_consecutive_failures"); got != "0" {
		t.Errorf("%s rewrites have failed", got)
	}
	p.must("CONFIG SET rdb-key-save-delay 0")
	p.rewritten()
	p.must("SET b 2")
	p.must("WAITAOF 1 0 50000")
	p.must("CONFIG SET appendonly no")
	p.must("SET lost x")
	p.stop()
	if q := begin(t, dir, "--appendonly", "yes").loaded(); q.must("DBSIZE").Int != 2 {
		t.Errorf("after the restart there are %d keys", q.must("DBSIZE").Int)
	}
}

// rewritesBeforeRest is more failures in a row than automatic rewrites allow before they pause.
const rewritesBeforeRest = 5

// A node does not end while the base of its file is not written yet, unless it is forced to.
func TestEndBeforeALogBegins(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	p.must("SET a 1")
	p.must("CONFIG SET rdb-key-save-delay 30000000")
	p.must("CONFIG SET appendonly yes")
	w := p.wire()
	w.command("SHUTDOWN NOSAVE")
	w.expect("-ERR Errors trying to SHUTDOWN. Check logs.\r\n")
	w.command("SHUTDOWN NOSAVE FORCE")
	w.ended()
	p.left()
}

// After the file was switched off no write waits for it, even while its end is still being written
// to the disk.
func TestWritesDoNotWaitForALogThatIsOff(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := begin(t, t.TempDir(), "--appendfsync", "always")
	for range 3 {
		p.must("CONFIG SET appendonly yes")
		work(p, 1)
		p.must("CONFIG SET appendonly no")
		for range 300 {
			p.must("SET a 1")
		}
	}
}

// A restarted node continues the history at the end of its file. Neither its replica nor its master
// needs a full resync.
func TestLogKeepsTheHistory(t *testing.T) {
	t.Parallel()
	for name, preamble := range map[string]string{"snapshot": "yes", "commands": "no"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flags := []string{"--appendonly", "yes", "--aof-use-rdb-preamble", preamble}
			m, r := begin(t, t.TempDir(), flags...).loaded(), begin(t, t.TempDir(), flags...).loaded()
			r.follows(m)
			work(m, 0)
			m.must("SELECT 2")
			m.must("SET in two")
			equal(t, m, r)
			r.rewritten() // rewrites the copied data
			r.must("BGREWRITEAOF")
			r.rewritten()
			m.must("SET in more")
			equal(t, m, r)

			addr := fmt.Sprint(m.port)
			r.stop()
			m.must("SET while away")
			r = begin(t, r.dir, append(flags, "--replicaof", "127.0.0.1 "+addr)...)
			r.loaded()
			r.inSync()
			equal(t, m, r)
			if got := field(m.must("INFO stats").Text, "sync_partial_ok"); got != "1" {
				t.Errorf("the restarted replica continued %s times", got)
			}

			m.stop()
			m = begin(t, m.dir, flags...).loaded()
			m.must("SET k v")
			r.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", m.port))
			r.inSync()
			equal(t, m, r)
			if got := field(m.must("INFO stats").Text, "sync_full"); got != "0" {
				t.Errorf("the restarted master sent everything %s times", got)
			}
		})
	}
}

// beat is the tick of acked's clock.
const beat = time.Millisecond

// acked records which writes were acknowledged to clients, and when. Its clock stands still while
// the machine runs nothing of this process, because the node could not have written anything in
// that time either.
type acked struct {
	clock atomic.Int64 // in beats
	mu    sync.Mutex
	words map[string]int64
}

// wait waits for that much time of the clock.
func (a *acked) wait(d time.Duration) {
	tick := time.NewTicker(beat) // drops ticks while the process does not run
	defer tick.Stop()
	for range d / beat {
		<-tick.C
		a.clock.Add(1)
	}
}

// write pushes unique elements until the node no longer replies OK.
func (a *acked) write(c *client.Conn, t *testing.T, name string) {
	for i := 0; ; i++ {
		word := name + "-" + strconv.Itoa(i)
		if _, err := c.Do(t.Context(), "RPUSH", "list", word); err != nil {
			return
		}
		a.mu.Lock()
		a.words[word] = a.clock.Load()
		a.mu.Unlock()
	}
}

// crashUnderLoad cuts the power while clients write. It returns the disk in the state after the
// crash.
func crashUnderLoad(t *testing.T, disk *disktest.Disk, a *acked, luck *rand.Rand, round int, after time.Duration, flags ...string) *disktest.Disk {
	t.Helper()
	p := beginOn(t, disk, t.TempDir(), append([]string{"--dir", "/data", "--appendonly", "yes"}, flags...)...).loaded()
	a.check(t, p, round)
	var clients sync.WaitGroup
	for i := range 4 {
		c := p.dial(p.port)
		clients.Go(func() { a.write(c, t, fmt.Sprintf("%d-%d", round, i)) })
	}
	if round%3 == 1 {
		p.must("BGREWRITEAOF")
	}
	a.wait(after)
	next := disk.Crash(luck)
	end := make(chan struct{})
	go func() { // other tests continue, since a node takes a while to end
		defer close(end)
		p.abandon()
		clients.Wait()
	}()
	t.Cleanup(func() { <-end })
	return next
}

func (p *process) elements() map[string]bool {
	found := make(map[string]bool)
	for _, v := range p.must("LRANGE list 0 -1").Elems {
		found[v.Text] = true
	}
	return found
}

// With appendfsync always, a power cut never loses an acknowledged write.
func TestPowerCutsLoseNothingAcknowledged(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	luck := rand.New(rand.NewPCG(1, 2))
	disk, a := disktest.New(), &acked{words: make(map[string]int64)}
	for round := range 100 {
		disk = crashUnderLoad(t, disk, a, luck, round, time.Duration(luck.IntN(10))*time.Millisecond, "--appendfsync", "always")
	}
	a.check(t, beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes").loaded(), 100)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.words) < 100 {
		t.Errorf("only %d writes were acknowledged", len(a.words))
	}
}

// check makes sure that a node has every acknowledged write.
func (a *acked) check(t *testing.T, p *process, round int) {
	t.Helper()
	found := p.elements()
	a.mu.Lock()
	defer a.mu.Unlock()
	for word := range a.words {
		if !found[word] {
			t.Fatalf("round %d: %s was acknowledged and is lost", round, word)
		}
	}
}

// With appendfsync everysec, a power cut loses at most the last second.
func TestPowerCutsLoseASecond(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	luck := rand.New(rand.NewPCG(3, 4))
	acks, lost, oldest := 0, 0, time.Duration(0)
	for round := range *secondCuts {
		a := &acked{words: make(map[string]int64)}
		disk := crashUnderLoad(t, disktest.New(), a, luck, round, 2*time.Second+time.Duration(luck.IntN(1000))*time.Millisecond)
		p := beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes").loaded()
		found := p.elements()
		a.mu.Lock()
		acks += len(a.words)
		old, cut := 0, a.clock.Load()
		for word, at := range a.words {
			if found[word] {
				continue
			}
			lost++
			age := time.Duration(cut-at) * beat
			oldest = max(oldest, age)
			if age > 1100*time.Millisecond { // a tenth of a second more, for the pace of the log's writes
				old++
			}
		}
		if old > 0 || len(found) == 0 {
			t.Errorf("round %d: %d elements found; %d acknowledged ones older than a second are lost", round, len(found), old)
		}
		a.mu.Unlock()
		p.stop()
	}
	t.Logf("%d power cuts: of %d writes acknowledged %d lost, the oldest %v before the cut", *secondCuts, acks, lost, oldest)
}

// Even without any sync, a write is in the file before its client gets the reply. So the end of the
// process cannot lose it.
func TestWrittenBeforeItIsAnswered(t *testing.T) {
	t.Parallel()
	for _, loops := range []string{"1", "3"} {
		t.Run(loops+" loops", func(t *testing.T) {
			t.Parallel()
			disk := disktest.New()
			p := beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes", "--appendfsync", "no", "--event-loops", loops).loaded()
			const file = "/data/appendonlydir/appendonly.aof.1.incr.aof"
			p.must("SET begin 1")
			testkit.Eventually(t, "the file has begun", func() bool { return strings.Contains(string(disk.Read(file)), "begin") })
			holds := func(word string) {
				if !strings.Contains(string(disk.Read(file)), word) {
					t.Errorf("%s was answered and is not in the file", word)
				}
			}
			var clients sync.WaitGroup
			for c := range 4 {
				conn := p.dial(p.port)
				clients.Go(func() {
					for i := range 100 {
						word := fmt.Sprintf("key-%d-%d-", c, i)
						if _, err := conn.Do(t.Context(), "SET", word, "1"); err != nil {
							t.Error(err)
							return
						}
						holds(word)
					}
				})
			}
			popper, pusher := p.dial(p.port), p.dial(p.port)
			clients.Go(func() {
				for i := range 100 {
					if v, err := popper.Do(t.Context(), "BLMOVE", "queue", "done", "LEFT", "LEFT", "60"); err != nil || v.Null {
						t.Errorf("moved %q, %v", v.Text, err)
						return
					}
					if got := strings.Count(string(disk.Read(file)), "LMOVE"); got < i+1 {
						t.Errorf("%d elements were moved, of which the file knows %d", i+1, got)
					}
				}
			})
			clients.Go(func() {
				for range 100 {
					if _, err := pusher.Do(t.Context(), "RPUSH", "queue", "element"); err != nil {
						t.Error(err)
						return
					}
				}
			})
			clients.Wait()
		})
	}
}

// With every policy, clients get an error while the disk is full. The file stays loadable, and
// writing continues when there is room.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"always", "everysec"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			disk := disktest.New()
			p := beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes", "--appendfsync", policy).loaded()
			p.must("SET a 1")
			p.must("WAITAOF 1 0 50000")
			disk.Limit(5)
			testkit.Eventually(t, "writes are refused", func() bool {
				_, err := ask(t, p.data, "SET", "b", "2")
				return err != nil && strings.HasPrefix(err.Error(), "MISCONF Errors writing to the AOF file: no space left on device")
			})
			if got := field(p.must("INFO persistence").Text, "aof_last_write_status"); got != "err" {
				t.Errorf("aof_last_write_status is %s", got)
			}
			dir, err := aof.OpenDir(aof.DirConfig{Disk: disk, Root: "/data", Dir: "appendonlydir", Name: "appendonly.aof"})
			if err != nil {
				t.Fatal(err)
			}
			if text := disk.Read("/data/appendonlydir/" + dir.Manifest().Incr[0].Name); !strings.HasSuffix(string(text), "\r\n") || strings.Contains(string(text), "\nb") {
				t.Errorf("the file ends in %q", text)
			}
			disk.Limit(-1)
			testkit.Eventually(t, "writes continue", func() bool { _, err := ask(t, p.data, "SET", "c", "3"); return err == nil })
			p.must("WAITAOF 1 0 50000")
			next := disk.Crash(nil)
			p.abandon()
			if got := beginOn(t, next, t.TempDir(), "--dir", "/data", "--appendonly", "yes").loaded().must("MGET a b c"); got.Elems[0].Text != "1" || got.Elems[1].Text != "2" || got.Elems[2].Text != "3" {
				t.Errorf("after the crash there is %v", got)
			}
		})
	}
}

// Rewrites that failed on a full disk do not put off those after it.
func TestRewritesAfterAFullDisk(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	p := beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes", "--auto-aof-rewrite-min-size", "1kb").loaded()
	p.must("WAITAOF 1 0 50000")
	p.rewritten()
	disk.Limit(5)
	testkit.Eventually(t, "writes are refused", func() bool { _, err := ask(t, p.data, "SET", "a", "1"); return err != nil })
	for range 5 { // the next would be due in 4 minutes
		p.must("BGREWRITEAOF")
		testkit.Eventually(t, "the rewrite fails", func() bool {
			info := p.must("INFO persistence").Text
			return field(info, "aof_rewrite_in_progress") == "0" && field(info, "aof_last_bgrewrite_status") == "err"
		})
	}
	disk.Limit(-1)
	testkit.Eventually(t, "writes continue", func() bool {
		_, err := ask(t, p.data, "SET", "a", strings.Repeat("x", 10_000))
		return err == nil
	})
	testkit.Eventually(t, "the file is rewritten", func() bool { return field(p.must("INFO persistence").Text, "aof_last_bgrewrite_status") == "ok" })
}

// After a failed sync, nothing in the file counts as durable before a rewrite. The next sync may
// succeed only because it has nothing to write.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	p := beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes", "--appendfsync", "always").loaded()
	p.must("SET a 1")
	disk.FailSyncs(true)
	if _, err := ask(t, p.data, "SET", "b", "2"); err == nil || !strings.HasPrefix(err.Error(), "NOACKS") {
		t.Errorf("a write that was executed but is not on disk was answered with %v", err)
	}
	disk.FailSyncs(false)
	testkit.Eventually(t, "writes continue", func() bool { _, err := ask(t, p.data, "SET", "c", "3"); return err == nil })
	next := disk.Crash(nil)
	p.abandon()
	if got := beginOn(t, next, t.TempDir(), "--dir", "/data", "--appendonly", "yes").loaded().must("MGET a b c"); got.Elems[0].Text != "1" || got.Elems[1].Text != "2" || got.Elems[2].Text != "3" {
		t.Errorf("after the crash there is %v", got)
	}
}

// A node that cannot write its loaded file again serves reads, and takes writes only after a rewrite.
func TestStartWithoutRoomToWriteAgain(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	start := func() *process {
		return beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes", "--appendfsync", "always").loaded()
	}
	p := start()
	p.must("SET a 1")
	disk = disk.Crash(nil)
	p.abandon()
	disk.Limit(0)
	p = start()
	testkit.Eventually(t, "the node reports its disk", func() bool { return p.info("aof_last_write_status") == "err" })
	if got := p.must("GET a"); got.Text != "1" {
		t.Errorf("a is %v", got)
	}
	disk.Limit(-1)
	testkit.Eventually(t, "writes continue", func() bool { _, err := ask(t, p.data, "SET", "b", "2"); return err == nil })
	if manifest := string(disk.Read("/data/appendonlydir/appendonly.aof.manifest")); strings.Contains(manifest, "seq 1 type i") || manifest == "" {
		t.Errorf("a write was acknowledged before the loaded file was replaced:\n%s", manifest)
	}
}

// evictingDisk loses the end of a file between its load and its second writing.
type evictingDisk struct{ *disktest.Disk }

func (d evictingDisk) WriteAgain(name string) error {
	data := d.Read(name)
	clear(data[len(data)/2:])
	d.Put(name, data)
	return nil
}

func TestLoadedWritesSurviveTheirEviction(t *testing.T) {
	t.Parallel()
	start := func(disk aof.Disk) *process {
		return beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes", "--appendfsync", "always").loaded()
	}
	disk := disktest.New()
	p := start(disk)
	p.must("SET a 1")
	disk = disk.Crash(nil)
	p.abandon()
	p = start(evictingDisk{disk})
	testkit.Eventually(t, "writes continue", func() bool { _, err := ask(t, p.data, "SET", "b", "2"); return err == nil })
	disk = disk.Crash(nil)
	p.abandon()
	if got := start(disk).must("MGET a b"); got.Elems[0].Text != "1" || got.Elems[1].Text != "2" {
		t.Errorf("after the crash there is %v", got)
	}
}

// One sync is enough for all clients of a batch.
func TestSyncsAreShared(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	disk.Slow(5 * time.Millisecond)
	p := beginOn(t, disk, t.TempDir(), "--dir", "/data", "--appendonly", "yes", "--appendfsync", "always").loaded()
	before := disk.Syncs()
	const clients, writes = 20, 10
	var all sync.WaitGroup
	for range clients {
		c := p.dial(p.port)
		all.Go(func() {
			for range writes {
				if _, err := c.Do(t.Context(), "INCR", "n"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if got := disk.Syncs() - before; got > clients*writes/4 {
		t.Errorf("%d syncs for %d writes of %d clients", got, clients*writes, clients)
	}
}

// Redis loads the file of a node, and a node loads the file of Redis.
func TestLogInterop(t *testing.T) {
	t.Parallel()
	for name, preamble := range map[string]string{"snapshot": "yes", "commands": "no"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			flags := []string{"--appendonly", "yes", "--aof-use-rdb-preamble", preamble}
			p := begin(t, dir, append(flags, "--aof-timestamp-enabled", "yes")...).loaded()
			p.fill()
			work(p, 0)
			p.must("BGREWRITEAOF")
			p.rewritten()
			work(p, 1)
			churn(p, 1)
			digest := p.must("DEBUG DIGEST").Text
			p.stop()
			r := redis(t, append([]string{"--dir", dir}, flags...)...).loaded()
			if got := r.must("DEBUG DIGEST").Text; got != digest {
				t.Fatal("Redis has other data than the node that wrote it")
			}
			work(r, 2)
			r.must("BGREWRITEAOF")
			r.rewritten()
			work(r, 3)
			churn(r, 3)
			digest = r.must("DEBUG DIGEST").Text
			w := r.wire()
			w.command("SHUTDOWN NOSAVE")
			w.ended()
			if got := begin(t, dir, flags...).loaded().must("DEBUG DIGEST").Text; got != digest {
				t.Error("the node has other data than the Redis that wrote it")
			}
		})
	}
}

// streams makes streams whose state cannot be derived from their entries: deleted IDs, groups and
// pending entries.
func streams(p *process) {
	for _, line := range []string{
		"XADD s 1-1 a 1 b 2", "XADD s 2-1 a 3 b 4", "XADD s 3-1 c 5", "XADD s 9-9 c 6", "XDEL s 9-9",
		"XGROUP CREATE s g 0", "XGROUP CREATECONSUMER s g idle", "XREADGROUP GROUP g one COUNT 2 STREAMS s >",
		"XACK s g 1-1", "XADD gone 5-5 x y", "XTRIM gone MAXLEN 0", "XGROUP CREATE none g $ MKSTREAM",
	} {
		p.must(line)
	}
}

// A base that consists of commands restores streams as a snapshot does, in either server.
func TestStreamsInALog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	flags := []string{"--appendonly", "yes", "--aof-use-rdb-preamble", "no"}
	p := begin(t, dir, flags...).loaded()
	streams(p)
	p.must("BGREWRITEAOF")
	p.rewritten()
	digest := p.must("DEBUG DIGEST").Text
	p.must("DEBUG LOADAOF")
	if got := p.must("DEBUG DIGEST").Text; got != digest {
		t.Error("other data after DEBUG LOADAOF")
	}
	p.stop()
	r := redis(t, append([]string{"--dir", dir}, flags...)...).loaded()
	if got := r.must("DEBUG DIGEST").Text; got != digest {
		t.Error("Redis has other data than the node that wrote it")
	}
	if got := r.must("XINFO GROUPS s").Elems[0].Elems; got[5].Int != 1 || got[7].Text != "2-1" {
		t.Errorf("the group came out as %v", got)
	}
}

func TestWaitForDisks(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m, r := begin(t, t.TempDir(), "--appendonly", "yes", "--appendfsync", "no").loaded(), begin(t, t.TempDir(), "--appendonly", "yes").loaded()
	counts := func(line string, want ...int64) {
		t.Helper()
		if got := m.must(line).Elems; got[0].Int != want[0] || got[1].Int != want[1] {
			t.Errorf("%s: %v, want %v", line, got, want)
		}
	}
	m.must("SET a 1")
	counts("WAITAOF 1 0 20", 0, 0)
	m.must("CONFIG SET appendfsync always")
	counts("WAITAOF 1 0 50000", 1, 0)
	r.follows(m)
	r.rewritten()
	m.must("SET a 2")
	counts("WAITAOF 1 1 50000", 1, 1)
	r.must("CONFIG SET appendonly no")
	m.must("SET a 3")
	counts("WAITAOF 1 1 20", 1, 0)
	for line, want := range map[string]string{
		"WAITAOF 2 0 0": "ERR value is out of range, value must between 0 and 1", "WAITAOF 0 -1 0": "ERR value is out of range, must be positive",
		"WAITAOF x 0 0": "ERR value is not an integer or out of range", "WAITAOF 0 x 0": "ERR value is out of range, must be positive",
		"WAITAOF 0 0 -1": "ERR timeout is negative", "WAITAOF 0 0 x": "ERR timeout is not an integer or out of range",
	} {
		if _, err := ask(t, m.data, strings.Fields(line)...); err == nil || err.Error() != want {
			t.Errorf("%s: %v", line, err)
		}
	}
	m.must("CONFIG SET appendonly no")
	if _, err := ask(t, m.data, "WAITAOF", "1", "0", "0"); err == nil || !strings.HasPrefix(err.Error(), "ERR WAITAOF cannot be used when numlocal is set") {
		t.Errorf("without an append-only file: %v", err)
	}
	m.must("SET a 4")
	counts("WAITAOF 0 0 0", 0, 0)
	counts("WAITAOF 0 1 20", 0, 0)
}

// The file contains the epochs of a group. A master and a replica both come back at their position
// and without a role, and continue from there.
func TestLogKeepsTheEpoch(t *testing.T) {
	t.Parallel()
	flags := []string{"--managed", "yes", "--appendonly", "yes", "--appendfsync", "always", "--repl-ping-replica-period", "3600"} // a ping would move the offset
	all := found(t, 2, 1, flags[2:]...)
	m, r := all[0], all[1]
	m.must("SET k v1")
	for _, p := range all {
		p.group("", "SEAL g 2")
	}
	r.group("", fmt.Sprintf("PROMOTE g 2 %s 2 1 %s", r.fact("g 2 2 0", "run-id"), m.fact("g 2 2 0", "incarnation")))
	m.group("", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", r.port))
	testkit.Eventually(t, "the barrier is confirmed", func() bool { return r.fact("g 2 2 0", "holders-ready") == "1" })
	testkit.Eventually(t, "the new master serves", func() bool { return r.fact("g 2 2 2", "serving") == "1" })
	r.must("SELECT 3")
	r.must("SET k v2")
	testkit.Eventually(t, "both have it", func() bool { return m.fact("g 2 2 2", "offset") == r.fact("g 2 2 2", "offset") })
	want, id := r.fact("g 2 2 2", "offset"), r.fact("g 2 2 2", "replid")
	for i, p := range all {
		p.stop()
		all[i] = begin(t, p.dir, flags...)
		testkit.Eventually(t, "it is loaded", func() bool { return all[i].fact("g 2 2 2", "loading") == "0" })
		probe := func(name string) string { return all[i].fact("g 2 2 2", name) }
		if probe("offset") != want || probe("replid") != id || probe("data-epoch") != "2" || probe("role") != "none" {
			t.Errorf("node %d came back at offset %s of %s in epoch %s as %s, want %s of %s", i, probe("offset"), probe("replid"), probe("data-epoch"), probe("role"), want, id)
		}
	}
	m, r = all[0], all[1]
	m.group("", fmt.Sprintf("PROMOTE g 3 %s 3 1 %s", m.fact("g 2 2 0", "run-id"), r.fact("g 2 2 0", "incarnation")))
	r.group("", fmt.Sprintf("FOLLOW g 3 127.0.0.1 %d", m.port))
	testkit.Eventually(t, "the barrier is confirmed", func() bool { return m.fact("g 3 3 0", "holders-ready") == "1" })
	if got := field(m.must("INFO stats").Text, "sync_full"); got != "0" {
		t.Errorf("after the restart of both, everything was sent %s times", got)
	}
}

// A node with a broken file or manifest names it in the error and does not serve.
func TestBrokenLog(t *testing.T) {
	t.Parallel()
	for want, write := range map[string]func(dir string) (name, text string){
		"Invalid AOF manifest file format": func(string) (string, string) { return "appendonly.aof.manifest", "!!!\n" },
		"appendonly.aof.1.incr.aof doesn't exist": func(string) (string, string) {
			return "appendonly.aof.manifest", "file appendonly.aof.1.incr.aof seq 1 type i\n"
		},
		"Bad file format reading the append only file appendonly": func(string) (string, string) { return "appendonly.aof", "*1\r\n$4\r\nPING\r\n!!!" },
		"Unknown command 'bla' reading the append only file":      func(string) (string, string) { return "appendonly.aof", "*1\r\n$3\r\nbla\r\n" },
		"database 99 does not exist here": func(string) (string, string) {
			return "appendonly.aof", "*2\r\n$6\r\nSELECT\r\n$2\r\n99\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n"
		},
		"Unexpected end of file reading the append only file": func(string) (string, string) { return "appendonly.aof", "*1\r\n$3\r\nse" },
	} {
		dir := t.TempDir()
		name, text := write(dir)
		at := filepath.Join(dir, "appendonlydir")
		if name == "appendonly.aof" {
			at = dir
		}
		if err := os.MkdirAll(at, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(at, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := run(t, "--dir", dir, "--appendonly", "yes", "--aof-load-truncated", "no"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A file that was cut after a unit looks complete. The node notices the missing part, because the
// next file does not continue where this one ends.
func TestHoleBetweenFiles(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--appendonly", "yes")
	testkit.Eventually(t, "it is loaded", func() bool { return p.info("loading") == "0" })
	for i := range 20 {
		p.must(fmt.Sprintf("SET filler:%d x", i))
	}
	p.must("SET before 1")
	p.must("CONFIG SET rdb-key-save-delay 30000000")
	p.must("BGREWRITEAOF")
	first, second := filepath.Join(p.dir, "appendonlydir", "appendonly.aof.1.incr.aof"), filepath.Join(p.dir, "appendonlydir", "appendonly.aof.2.incr.aof")
	testkit.Eventually(t, "another file is begun", func() bool { _, err := os.Stat(second); return err == nil })
	p.must("SET behind 1")
	p.stop()
	text, err := os.ReadFile(first)
	if err != nil {
		t.Fatal(err)
	}
	last := bytes.LastIndex(text, []byte("*3"))
	if err := os.WriteFile(first, text[:last], 0o644); err != nil {
		t.Fatal(err)
	}
	if err := run(t, "--dir", p.dir, "--appendonly", "yes"); !errors.Is(err, aof.ErrSize) {
		t.Errorf("with the size in the manifest: %v", err)
	}
	change(t, p.manifest(), withoutChecksum)
	want := fmt.Sprintf("%d bytes of the stream are missing", bytes.LastIndexByte(text, '#')-last)
	if err := run(t, "--dir", p.dir, "--appendonly", "yes"); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "appendonly.aof.2.incr.aof") {
		t.Errorf("got %v, want %q", err, want)
	}
	if err := os.WriteFile(first, text, 0o644); err != nil {
		t.Fatal(err)
	}
	p = begin(t, p.dir, "--appendonly", "yes")
	testkit.Eventually(t, "it is loaded", func() bool { return p.info("loading") == "0" })
	if p.must("GET before").Text != "1" || p.must("GET behind").Text != "1" {
		t.Error("the whole files do not load")
	}
}

// With aof-disable-auto-gc, replaced files stay and are listed as history. They are removed once
// the setting is switched off.
func TestLogKeepsReplacedFilesWhileAsked(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--appendonly", "yes", "--aof-disable-auto-gc", "yes").loaded()
	files := filepath.Join(p.dir, "appendonlydir")
	listed := func(kind string) (n int) {
		text, err := os.ReadFile(filepath.Join(files, "appendonly.aof.manifest"))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(text), " type "+kind)
	}
	there := func() int {
		entries, err := os.ReadDir(files)
		if err != nil {
			t.Fatal(err)
		}
		return len(entries) - 1 // without the manifest
	}
	for range 2 {
		p.must("SET a 1")
		p.must("BGREWRITEAOF")
		p.rewritten()
	}
	if b, i, h, n := listed("b"), listed("i"), listed("h"), there(); b != 1 || i != 1 || h != 4 || n != 6 {
		t.Errorf("%d base, %d incremental and %d history files are listed, %d there", b, i, h, n)
	}
	p.must("CONFIG SET aof-disable-auto-gc no")
	testkit.Eventually(t, "the history is gone", func() bool { return listed("h") == 0 && there() == 2 })
	p.must("BGREWRITEAOF")
	p.rewritten()
	testkit.Eventually(t, "nothing is kept any more", func() bool { return listed("h") == 0 && there() == 2 })
}

// The master's stream continues without a SELECT, so a snapshot must not make a node forget the database.
func TestRewriteBeforeTheFirstRoleKeepsTheDatabase(t *testing.T) {
	withAndWithoutLog(t, func(t *testing.T, appendOnly string) {
		flags := []string{"--managed", "yes"}
		if appendOnly == "yes" {
			flags = append(flags, "--appendonly", "yes")
		}
		all := found(t, 3, 1, flags...)
		m, r := all[0], all[1]
		m.mustAll("SELECT 3", "SET before 1")
		r.awaitCopyOf(m)
		r.must("SAVE")
		r.stop()
		m.must("SET after 1")
		r = life(t, r.dir, flags...)
		r.must("BGREWRITEAOF")
		r.rewritten()
		full := m.info("sync_full")
		r.followIn(1, m)
		r.awaitInfo("master_link_status", "up")
		written := m.offset()
		testkit.Eventually(t, "the replica catches up", func() bool { return r.offset() >= written })
		if !strings.HasPrefix(r.info("db3"), "keys=2,") || m.info("sync_full") != full {
			t.Errorf("after %s and then %s full resyncs: %s", full, m.info("sync_full"), r.must("INFO keyspace").Text)
		}
	})
}
