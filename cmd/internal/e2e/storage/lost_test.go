package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// born starts a node of a group, which has no role yet.
func (k *killable) born() {
	k.t.Helper()
	k.launch("")
	harness.Await(k.t, 20*time.Second, "the node has loaded its data", func() error {
		v, err := harness.Do(k.t, 5*time.Second, harness.Local(k.port+10000), "HOLDFAST", "PROBE", "g", "0", "0", "0")
		if err == nil && v.Pairs()["loading"].Int != 0 {
			err = errors.New("it loads")
		}
		return err
	})
}

// told sends a leader's command to a node's control port and returns the reply as a map. Like a
// sentinel, it repeats an order that the node could not finish yet.
func (k *killable) told(words string) map[string]string {
	k.t.Helper()
	var v resp.Value
	var err error
	harness.Await(k.t, 20*time.Second, "the node finishes "+words, func() error {
		v, err = harness.Do(k.t, 20*time.Second, harness.Local(k.port+10000), strings.Fields("HOLDFAST "+words)...)
		if err != nil && strings.Contains(err.Error(), "slow commands are executing here") {
			return err
		}
		return nil
	})
	if err != nil {
		k.t.Fatalf("%s at %s: %v", words, k.addr(), err)
	}
	facts := map[string]string{}
	for name, value := range v.Pairs() {
		facts[name] = value.Text
		if value.Kind == ':' {
			facts[name] = strconv.FormatInt(value.Int, 10)
		}
	}
	return facts
}

// promoted makes the node the master of an epoch, with the holders that have to
// confirm, and lets it serve.
func (k *killable) promoted(epoch, acks int, holders ...string) {
	k.t.Helper()
	probe := fmt.Sprintf("PROBE g 1 %d", epoch)
	runID := k.told(fmt.Sprintf("SEAL g %d", epoch))["run-id"]
	k.told(fmt.Sprintf("PROMOTE g %d %s %d %d %s", epoch, runID, epoch, acks, strings.Join(holders, " ")))
	harness.Await(k.t, 20*time.Second, "the barrier is confirmed", func() error {
		if k.told(probe + " 0")["holders-ready"] != "1" {
			return errors.New("it is not")
		}
		return nil
	})
	nonce := k.told(fmt.Sprintf("%s %d", probe, epoch))["nonce"]
	k.told(fmt.Sprintf("%s %d %s 3600000", probe, epoch, nonce)) // a lease, for acks 0
}

func (k *killable) follows(epoch int, master *killable) {
	k.t.Helper()
	k.told(fmt.Sprintf("FOLLOW g %d 127.0.0.1 %d", epoch, master.port))
}

// unanswered executes writes that no replica confirms.
func (k *killable) unanswered(writes []string) {
	k.t.Helper()
	for _, line := range writes {
		before := k.info("master_repl_offset")
		ctx, cancel := context.WithTimeout(k.t.Context(), 20*time.Second)
		defer cancel()
		conn := harness.Dial(k.t, k.addr(), client.Options{})
		defer conn.Close()
		ended := make(chan error, 1)
		go func() {
			_, err := conn.Do(ctx, strings.Fields(line)...)
			ended <- err
		}()
		harness.Await(k.t, 20*time.Second, "the write is executed and in the file", func() error {
			select {
			case err := <-ended:
				k.t.Fatalf("%s was answered: %v", line, err)
			default:
			}
			if k.info("master_repl_offset") == before {
				return errors.New("it is not")
			}
			if lag := k.info("aof_buffer_length"); lag != "0" { // what is there outlives a kill
				return fmt.Errorf("%s bytes are not in the append-only file yet", lag)
			}
			return nil
		})
	}
}

// An old master that rejoins with writes that its successor lacks saves exactly these in its lost
// file. After a freeze it does a full resync; after a kill it truncates its append-only file and
// does a partial resync.
func TestReturningMasterKeepsWhatItLost(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	writes := []string{"SET only old", "RPUSH list x y", "INCR counter", "SETEX later 1000 z", "DEL both"}
	for name, kill := range map[string]bool{"frozen": false, "killed": true} {
		t.Run(name, func(t *testing.T) {
			group := "--managed yes --appendonly yes --appendfsync always --write-acks-timeout 0"
			master := newKillable(t, group)
			master.born()
			heir := newKillable(t, group)
			heir.born()
			incarnation := heir.told("SEAL g 1")["incarnation"]
			heir.follows(1, master) // it waits for it to be one
			master.promoted(1, 1, incarnation)
			harness.MustDo(t, master.addr(), "MSET", "both", "1", "counter", "40")
			heir.awaitLink(master)

			heir.promoted(2, 0)
			master.unanswered(writes)
			if kill {
				master.kill()
			} else {
				master.p.Signal(syscall.SIGSTOP)
			}
			harness.MustDo(t, heir.addr(), "SET", "only", "new")
			if kill {
				master.born()
			} else {
				master.p.Signal(syscall.SIGCONT)
			}
			master.follows(2, heir)
			master.awaitLink(heir)
			master.sameData(heir)

			full, partial := heir.info("sync_full"), heir.info("sync_partial_ok")
			if want := map[bool][2]string{true: {"0", "1"}, false: {"1", "0"}}[kill]; full != want[0] || partial != want[1] {
				t.Errorf("%s full and %s partial resyncs", full, partial)
			}
			if got := master.info("lost_acked_writes_total"); got != "0" {
				t.Errorf("lost_acked_writes_total is %s", got)
			}
			if got := master.info("lost_writes_total"); got != strconv.Itoa(len(writes)) {
				t.Errorf("lost_writes_total is %s", got)
			}
			file := filepath.Join(master.dir, "lost-1.aof")
			want := map[string]string{"GET only": "old", "LRANGE list 0 -1": "x y", "GET counter": "1", "GET later": "z", "DBSIZE": "4"}
			for how, node := range map[string]*killable{"loaded": loadLost(t, file), "replayed": replayLost(t, file)} {
				for command, want := range want {
					if got := node.reply(command); got != want {
						t.Errorf("%s of what was lost and %s: %q, want %q", command, how, got, want)
					}
				}
			}
		})
	}
}

// loadLost starts a node that has a lost file as its append-only file.
func loadLost(t *testing.T, file string) *killable {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	k := newKillable(t, "--appendonly yes")
	if err := os.WriteFile(filepath.Join(k.dir, "appendonly.aof"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	k.start("")
	return k
}

// replayLost starts an empty node, and gives it a lost file by the commands of the manual.
func replayLost(t *testing.T, file string) *killable {
	t.Helper()
	k := newKillable(t, "")
	k.start("")
	for _, b := range docpage.Procedure(t, "recovery.md", "Discarded writes").With(
		"/var/lib/holdfast/data/node/lost-6.aof", file,
		"holdfast cli", fmt.Sprint(harness.Program(), " cli -h 127.0.0.1 -p ", k.port),
		"holdfast ", harness.Program()+" ") {
		harness.MustRun(t, "bash", "-euo", "pipefail", "-c", b.Type())
	}
	return k
}

// reply returns the node's reply to a command as text, with spaces between the elements of an array.
func (k *killable) reply(command string) string {
	k.t.Helper()
	v, err := harness.Do(k.t, 20*time.Second, k.addr(), strings.Fields(command)...)
	if err != nil {
		k.t.Fatal(err)
	}
	switch v.Kind {
	case ':':
		return strconv.FormatInt(v.Int, 10)
	case '*':
		var words []string
		for _, e := range v.Elems {
			words = append(words, e.Text)
		}
		return strings.Join(words, " ")
	}
	return v.Text
}

// Killing masters under load loses no acknowledged write, and their unacknowledged writes are
// saved in readable files.
func TestGroupLosesNoAnsweredWrite(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--nodes 3 --node.appendonly yes --node.appendfsync always")
	for _, o := range c.Drill("kill-master", fmt.Sprintf("--runs %d", *harness.DrillRuns)) {
		if o.Lost != 0 || o.Doubled != 0 {
			t.Errorf("lost %d, doubled %d", o.Lost, o.Doubled)
		}
	}
	c.AwaitHealthy()
	partial, full := 0, 0
	for _, node := range c.State().Nodes {
		text := harness.MustDo(t, node.Addr, "INFO", "everything")
		if got := resp.ParseInfo(text)["lost_acked_writes_total"]; got != "0" {
			t.Errorf("the node at %s gave up %s answered writes", node.Addr, got)
		}
		p, _ := strconv.Atoi(resp.ParseInfo(text)["sync_partial_ok"])
		f, _ := strconv.Atoi(resp.ParseInfo(text)["sync_full"])
		partial, full = partial+p, full+f
	}
	files, err := filepath.Glob(filepath.Join(c.Opts.Dir, "*", "lost-*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if out, stderr, status := harness.Execute(t, 20*time.Second, "check-aof", file); status != 0 {
			t.Errorf("check-aof %s: %d: %s%s", file, status, out, stderr)
		}
	}
	if slices.ContainsFunc(files, func(f string) bool { return strings.Contains(f, "incomplete") }) {
		t.Errorf("not all that was lost was kept: %q", files)
	}
	t.Logf("%d partial and %d full resyncs as the nodes count them, lost files %q", partial, full, files)
}
