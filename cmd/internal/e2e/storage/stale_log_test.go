package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// saveAndKill sets a key and leaves a snapshot that has it.
func (k *killable) saveAndKill(key, value string) {
	k.t.Helper()
	harness.MustDo(k.t, k.addr(), "SET", key, value)
	harness.MustDo(k.t, k.addr(), "SAVE")
	k.kill()
}

// killDuringFirstBase turns appendonly on and kills the node while it writes the base.
func (k *killable) killDuringFirstBase() {
	k.t.Helper()
	k.launch("--appendonly yes --rdb-key-save-delay 600000000")
	harness.Await(k.t, 20*time.Second, "the node writes the base", func() error {
		_, err := os.Stat(filepath.Join(k.dir, "appendonlydir", "temp-rewriteaof-bg.aof"))
		return err
	})
	k.kill()
}

// startWith starts the node with appendonly, and checks the value of a key.
func (k *killable) startWith(key, want string) {
	k.t.Helper()
	k.start("--appendonly yes")
	if got := harness.MustDo(k.t, k.addr(), "GET", key); got != want {
		k.t.Fatalf("%s is %q, want %q", key, got, want)
	}
}

// onlyFile returns the one path in the node's dir that matches a pattern.
func (k *killable) onlyFile(pattern string) string {
	k.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(k.dir, pattern))
	if len(paths) != 1 {
		k.t.Fatalf("%s matches %v, want one file", pattern, paths)
	}
	return paths[0]
}

func TestTurningAppendOnlyOnLoadsTheLatestData(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, preamble := range []string{"yes", "no"} {
		k := newKillable(t, "--appendfsync always --aof-use-rdb-preamble "+preamble)
		k.start("")
		k.saveAndKill("k", "only a snapshot")
		k.killDuringFirstBase()
		k.startWith("k", "only a snapshot")
		k.saveAndKill("k", "stale")

		k.start("")
		k.saveAndKill("k", "later")
		k.killDuringFirstBase()
		k.startWith("k", "later")
		harness.MustDo(t, k.addr(), "SET", "k", "only in the log")
		k.kill()
		k.startWith("k", "only in the log")

		kept := newKillable(t, "")
		if err := os.Rename(k.onlyFile("unused-*"), filepath.Join(kept.dir, "appendonlydir")); err != nil {
			t.Fatal(err)
		}
		kept.startWith("k", "stale")
	}
}

// The master does not repeat SELECT for a replica that continues from its snapshot.
func TestFirstAppendOnlyFileOfAReplicaKeepsTheDatabase(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--sentinels 1 --restart-after 100ms")
	c.AwaitHealthy()
	inDB3 := func(addr string, args ...string) (string, error) {
		v, err := harness.Do(t, time.Minute, addr, append([]string{"EVAL", "redis.call('SELECT', 3) return redis.call(unpack(ARGV))", "0"}, args...)...)
		return v.Text, err
	}
	replica := c.Replicas()[0]
	replicate := func(key string) {
		c.AwaitHealthy()
		if _, err := inDB3(c.Master().Addr, "SET", key, "v"); err != nil {
			t.Fatal(err)
		}
	}
	wantAtReplica := func(key string) {
		harness.Await(t, 5*time.Second, "the replica has "+key+" in database 3", func() error {
			if got, err := inDB3(replica.Addr, "GET", key); got != "v" {
				return fmt.Errorf("%q, %v", got, err)
			}
			return nil
		})
	}
	replicate("before")
	wantAtReplica("before")
	harness.MustDo(t, replica.Addr, "CONFIG", "SET", "appendonly", "no")
	replicate("without the log")
	wantAtReplica("without the log")
	for range 2 { // from the snapshot, then from the log that began there
		harness.Signal(replica.PID, syscall.SIGTERM)
		replica = c.AwaitRestart(replica)
		key := fmt.Sprint("after ", replica.PID)
		replicate(key)
		wantAtReplica(key)
	}
}

func TestCutAppendOnlyFileWinsOverTheSnapshot(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	k := newKillable(t, "--appendfsync always")
	k.startWith("k", "")
	harness.MustDo(t, k.addr(), "SET", "k", "good")
	incr := k.onlyFile("appendonlydir/*.incr.aof")
	good, err := os.Stat(incr)
	if err != nil {
		t.Fatal(err)
	}
	k.saveAndKill("k", "mistake")
	harness.Sleep(20) // the times of files advance in ticks of up to 10 ms
	if err := os.Truncate(incr, good.Size()); err != nil {
		t.Fatal(err)
	}
	k.startWith("k", "good")
	k.onlyFile("unused-rdb-*/dump.rdb")
}
