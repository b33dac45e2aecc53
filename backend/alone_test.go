package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// serveAlone makes the node the serving master of epoch 1, without holders.
func (p *process) serveAlone() *process {
	p.t.Helper()
	p.group("", "SEAL g 1")
	p.group("", "PROMOTE g 1 "+p.fact("g 1 1 0", "run-id")+" 1 0")
	testkit.Eventually(p.t, "the holders are ready", func() bool { return p.fact("g 1 1 0", "holders-ready") == "1" })
	testkit.Eventually(p.t, "it serves", func() bool { return p.fact("g 1 1 1", "serving") == "1" })
	p.lease(1, time.Hour)
	return p
}

// What a master that has acknowledged writes alone can prove after a crash.
func TestRecordOfAMasterThatWasAlone(t *testing.T) {
	t.Parallel()
	flags := []string{"--managed", "yes", "--appendonly", "yes"}
	remove := func(name string) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	set := func(name string, value any) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			edit(t, filepath.Join(dir, aof.AloneFile), func(text map[string]any, _ datadir.Mark) { text[name] = value })
		}
	}
	for name, c := range map[string]struct {
		command string                         // before the crash
		change  func(t *testing.T, dir string) // after it
		flags   []string
		want    protocol.Alone
	}{
		"a crash":                         {want: protocol.Alone{Epoch: 1, HoldersVersion: 1, Complete: true}},
		"a restart of the machine":        {change: set("cache", "another boot"), want: protocol.Alone{Epoch: 1, HoldersVersion: 1, Complete: true}},
		"a restart without syncs":         {command: "CONFIG SET appendfsync no", change: set("cache", "another boot"), want: protocol.Alone{Epoch: 1, HoldersVersion: 1}},
		"a restart with suspended syncs":  {command: "CONFIG SET no-appendfsync-on-rewrite yes", change: set("cache", "another boot"), want: protocol.Alone{Epoch: 1, HoldersVersion: 1}},
		"a copy of the directory":         {change: set("inode", 1)},
		"a file that ends too early":      {change: set("offset", 1<<30)},
		"only a snapshot":                 {command: "SAVE", change: remove("appendonlydir")},
		"a start without the file":        {command: "SAVE", flags: []string{"--appendonly", "no"}},
		"the file was turned off earlier": {command: "CONFIG SET appendonly no"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := life(t, t.TempDir(), flags...).serveAlone()
			testkit.Eventually(t, "the record is stored", func() bool { _, err := os.Stat(filepath.Join(m.dir, aof.AloneFile)); return err == nil })
			m.must("SET k v")
			if c.command != "" {
				m.must(c.command)
			}
			if c.want.Epoch > 0 {
				m.awaitRecord(c.want.Complete)
			}
			dir := crashed(t, m.dir)
			if c.change != nil {
				c.change(t, dir)
			}
			next := life(t, dir, slices.Concat(flags, c.flags)...)
			next.group("", "HELLO 1 CAPA "+protocol.CapProgress)
			sealed, err := protocol.ParseSealReply(next.group("", "SEAL g 2"))
			if err != nil || sealed.Alone != c.want {
				t.Errorf("it reports %+v (%v), want %+v", sealed.Alone, err, c.want)
			}
			if _, err := os.Stat(filepath.Join(dir, aof.AloneFile)); (err == nil) != (c.want.Epoch > 0) {
				t.Errorf("the record: %v", err)
			}
		})
	}
}

// A file without its base does not load, so the master is not ready to be alone before the base is written.
func TestAMasterWaitsForItsBaseFileBeforeItIsAlone(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	m := beginOn(t, disk, t.TempDir(), "--managed", "yes").loadedAsMember().serveAlone()
	release := disk.Hold()
	m.must("CONFIG SET appendonly yes")
	m.group("", "HOLDERS g 1 2 0")
	testkit.Eventually(t, "the rewrite waits for the disk", func() bool { return disk.Holding() > 0 })
	ready := func() bool { return m.fact("g 1 1 1", "holders-ready") == "1" }
	if ready() {
		t.Error("the holders are ready without a base file")
	}
	release()
	testkit.Eventually(t, "the holders are ready", ready)
}

// However far the file's writer lags, a crash right after the reply loses nothing.
func TestAMasterThatIsAloneWritesBeforeItReplies(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"everysec", "no"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			m := life(t, t.TempDir(), "--managed", "yes", "--appendonly", "yes", "--appendfsync", policy).serveAlone()
			m.must("DEBUG AOF-FLUSH-SLEEP 100000")
			for _, write := range []string{"SET first v", "EVAL redis.call('SET','second','v') 0", "RPUSH third v"} {
				m.must(write)
				if lag := field(m.must("INFO persistence").Text, "aof_buffer_length"); lag != "0" {
					t.Errorf("%s bytes were not in the file after the reply to %s", lag, write)
				}
			}
		})
	}
}

// A write that waited for a replica is not acknowledged alone if the file has failed meanwhile.
func TestLoweringReleasesNoWriteThatTheFileLacks(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	m := beginOn(t, disk, t.TempDir(), "--managed", "yes", "--appendonly", "yes", "--write-acks-timeout", "0").loadedAsMember().serveAlone()
	m.group("", "HOLDERS g 1 2 1 "+strings.Repeat("a", 40))
	m.must("DEBUG AOF-FLUSH-SLEEP 200000")
	disk.Limit(0)
	writer := testkit.DialRaw(t, m.addr())
	writer.Send("SET k v\r\n")
	testkit.Eventually(t, "the file fails", func() bool { return field(m.must("INFO persistence").Text, "aof_last_write_status") == "err" })
	m.degrade(3)
	writer.Expect("-")
	disk.Limit(1 << 20)
}

// A write that does not reach the file is not acknowledged, and keeps neither reads nor messages waiting.
func TestAMasterThatIsAloneHasAFullDisk(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	m := beginOn(t, disk, t.TempDir(), "--managed", "yes", "--appendonly", "yes").loadedAsMember().serveAlone()
	disk.Limit(0)
	if _, err := ask(t, m.data, "SET", "k", "v"); err == nil || !strings.HasPrefix(err.Error(), "NOACKS") && !strings.HasPrefix(err.Error(), "MISCONF") {
		t.Fatalf("a write to a full disk: %v", err)
	}
	for _, request := range [][]string{{"GET", "k"}, {"DBSIZE"}, {"PUBLISH", "news", "text"}} {
		testkit.Eventually(t, request[0]+" is answered", func() bool { _, err := ask(t, m.data, request...); return err == nil })
	}
	m.must("DEBUG AOF-FLUSH-SLEEP 100000")
	disk.Limit(1 << 20)
	testkit.Eventually(t, "writes continue", func() bool { _, err := ask(t, m.data, "SET", "k", "w"); return err == nil })
	if lag := field(m.must("INFO persistence").Text, "aof_buffer_length"); lag != "0" {
		t.Errorf("%s bytes were not in the file after the first reply", lag)
	}
}

// Reads stop waiting for a file that has failed. No reply that acknowledges a write may pass with them.
func TestAFullDiskLetsNoAcknowledgementPass(t *testing.T) {
	t.Parallel()
	afterFailure := func(commands ...string) func(*testing.T, *process, func()) string {
		return func(t *testing.T, m *process, fill func()) string {
			w := m.wire()
			fill()
			m.wire().command("SET k v")
			awaitFailure(t, m)
			m.mustAll("CONFIG SET auto-aof-rewrite-percentage 50", "SCRIPT LOAD return", "EVAL return 0") // these promise nothing
			w.command(commands...)
			for range commands[1:] {
				w.Reply()
			}
			return w.Reply()
		}
	}
	for name, request := range map[string]func(t *testing.T, m *process, fill func()) (reply string){
		"behind a write that is in the file": func(t *testing.T, m *process, fill func()) string {
			m.group("", "HOLDERS g 1 2 1 "+strings.Repeat("a", 40)) // replies wait for a replica that never comes
			w := m.wire()
			w.command("SET written v")
			w.silent()
			fill()
			w.command("SET k v")
			awaitFailure(t, m)
			m.degrade(3)
			w.Reply()
			return w.Reply()
		},
		"asked for by a proxy": func(t *testing.T, m *process, fill func()) string {
			lost, other := m.counted("aa", 2), m.counted("bb", 2)
			lost.ask("SET", "written", "v")
			fill()
			lost.post("SET", "k", "v")
			awaitFailure(t, m)
			_, replies, _ := other.position("aa", 1, lost.at, field(m.must("INFO server").Text, "run_id"))
			return replies[2]
		},
		"FLUSHALL": func(t *testing.T, m *process, fill func()) string {
			w := m.wire()
			m.must("SET k v")
			pipe := snapshot.TempFile(m.dir) // the reply waits for a snapshot, and that for a reader of this pipe
			if err := syscall.Mkfifo(pipe, 0o600); err != nil {
				t.Fatal(err)
			}
			fill()
			w.command("FLUSHALL")
			awaitFailure(t, m)
			_, _ = os.ReadFile(pipe)
			return w.Reply()
		},
		"ACL":                 afterFailure("ACL SETUSER alice on"),
		"CONFIG SET":          afterFailure("CONFIG SET maxmemory 1gb"),
		"repeated CONFIG SET": afterFailure("CONFIG SET maxmemory 1gb", "CONFIG SET maxmemory 1gb"),
		"reset":               afterFailure("CONFIG SET maxmemory 1gb", "HOLDFAST CONFIG RESET maxmemory"),
		"MIGRATE": func(t *testing.T, m *process, fill func()) string {
			target, w := beginOn(t, disktest.New(), t.TempDir()), m.wire()
			target.must("CLIENT PAUSE 60000 WRITE")
			m.must("SET moved v")
			w.command(fmt.Sprintf("MIGRATE 127.0.0.1 %d moved 0 60000", target.port))
			w.silent()
			fill()
			m.wire().command("SET k v")
			awaitFailure(t, m)
			target.must("CLIENT UNPAUSE")
			return w.Reply()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk := disktest.New()
			m := beginOn(t, disk, t.TempDir(), "--managed", "yes", "--appendonly", "yes", "--save", "3600 1").loadedAsMember().serveAlone()
			if reply := request(t, m, func() { disk.Limit(0) }); reply != "" && !strings.HasPrefix(reply, "-NOACKS") {
				t.Errorf("a write that the file lacks is answered %q", reply)
			}
			disk.Limit(1 << 20)
		})
	}
}

func awaitFailure(t *testing.T, m *process) {
	t.Helper()
	testkit.Eventually(t, "the file fails", func() bool { return field(m.must("INFO persistence").Text, "aof_last_write_status") == "err" })
}
