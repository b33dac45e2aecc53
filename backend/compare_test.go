package backend_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

var comparedMember = []string{"--managed", "yes", "--appendonly", "yes"}

// comparedGroup returns three nodes that have been found equal, the master first.
func comparedGroup(t *testing.T, acks int, flags ...string) (m, a, b *process) {
	testkit.Long(t)
	all := found(t, 3, acks, slices.Concat(comparedMember, flags)...)
	m, a, b = all[0], all[1], all[2]
	m.must("SET key right")
	m.knowsNodes(m, a, b)
	m.awaitEqualCopies()
	return m, a, b
}

func (p *process) knowsNodes(m, a, b *process) {
	p.group("", fmt.Sprintf("NODES g %s %s %s", m.addr(), a.addr(), b.addr()))
}

// compares returns the result of the first comparison in which all nodes take part.
func (p *process) compares(how string) (result protocol.Comparison) {
	p.t.Helper()
	var ticket string
	testkit.Eventually(p.t, "a comparison ends", func() bool {
		if result.Progress == "" {
			ticket = p.must("HOLDFAST COMPARE " + how).Text
		}
		result = protocol.Comparison{}
		err := json.Unmarshal([]byte(p.must("HOLDFAST COMPARE "+ticket).Text), &result)
		return err == nil && result.Master != "" && result.Absent == nil
	})
	return result
}

func (p *process) awaitEqualCopies() {
	p.t.Helper()
	if r := p.compares("START"); r.Differing != nil {
		p.t.Fatalf("%+v", r)
	}
}

func (p *process) plants(words ...string) {
	if err := p.node.Plant(words...); err != nil {
		p.t.Fatal(err)
	}
}

func (p *process) awaitWithheld() {
	p.t.Helper()
	p.awaitInfo("holdfast_withheld", "1")
	p.refusesProxy()
}

func (p *process) wantValue(value string, kept int) {
	p.t.Helper()
	if got, files := p.must("GET key").Text, p.files("unused-differing-*/dump.rdb"); got != value || len(files) != kept {
		p.t.Fatalf("the node has %q, and keeps %q", got, files)
	}
}

func TestRepairsOfAnOutvotedReplicaEnd(t *testing.T) {
	t.Parallel()
	m, _, r := comparedGroup(t, 1)
	for kept := 1; kept <= 3; kept++ {
		r.plants("SET", "key", "wrong")
		m.compares("START")
		m.awaitEqualCopies()
		r.wantValue("right", kept)
	}
	if saved := begin(t, filepath.Dir(r.files("unused-*/dump.rdb")[0])).loaded(); saved.must("GET key").Text != "wrong" {
		t.Error("the replica has not saved its own data")
	}
	r.plants("SET", "key", "wrong")
	m.compares("START")
	m.awaitReport("already has 3 directories")
	r.awaitWithheld()
	m.compares("REPAIR")
	m.awaitEqualCopies()
	r.wantValue("right", 4)
}

func TestRepairThatWouldCostDataOrServiceIsLeftOut(t *testing.T) {
	t.Parallel()
	for acks, reason := range map[int]string{1: "cannot be saved", 2: "writes would wait"} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			m, _, r := comparedGroup(t, acks)
			if err := os.MkdirAll(filepath.Join(r.dir, "temp-unused.rdb", "obstacle"), 0o700); err != nil {
				t.Fatal(err)
			}
			r.plants("SET", "key", "wrong")
			m.compares("START")
			m.awaitReport(reason)
			r.awaitWithheld()
			m.must("SET other 1")
			r.wantValue("wrong", 0)
			if reply := r.sealFor(2); !reply.Differs || !reply.CanLead() {
				t.Errorf("%+v", reply)
			}
		})
	}
}

func TestCopyOfAWrongMasterHasNoVote(t *testing.T) {
	t.Parallel()
	m, a, b := comparedGroup(t, 1)
	m.plants("SET", "key", "wrong")
	a.stop()
	a = life(t, t.TempDir(), comparedMember...)
	a.followIn(1, m)
	a.rewritten()
	m.knowsNodes(m, a, b)
	m.awaitReport("cannot tell which is right")
	m.compares("START")
	b.wantValue("right", 0)
	a.awaitWithheld()
	b.awaitWithheld()

	b.stop()
	b = life(t, b.dir, comparedMember...)
	b.awaitWithheld()
	m.must("DEBUG CHANGE-REPL-ID")
	b.followIn(1, m)
	b.awaitCopyOf(m)
	if b.files("unused-differing-*/dump.rdb") == nil {
		t.Error("a full resync has replaced disputed data without keeping it")
	}
}

func TestDisputeStopsPruning(t *testing.T) {
	v := newBackupDir(t)
	m, a, _ := comparedGroup(t, 1, v.flags("--backup-snapshot-interval", "2s")...)
	m.awaitBackup()
	m.plants("SET", "key", "wrong")
	m.compares("START")
	before := v.objects(".rdb")
	m.must("CONFIG SET backup-snapshot-interval 300ms backup-retention 300ms")
	testkit.Eventually(t, "the snapshots accumulate", func() bool { return len(v.objects(".rdb")) > len(before)+5 })
	if !slices.Contains(v.objects(".rdb"), before[0]) {
		t.Fatal("the backup has deleted a snapshot")
	}
	a.awaitWithheld()
	m.must("CONFIG SET compare-interval 0")
	testkit.Eventually(t, "the verdict is withdrawn", func() bool {
		return a.info("holdfast_withheld") != "1" && !slices.Contains(v.objects(".rdb"), before[0])
	})
	a.wantValue("right", 0)
}

func TestFailedCommandCausesAComparison(t *testing.T) {
	t.Parallel()
	m, _, r := comparedGroup(t, 1, "--propagation-error-behavior", "ignore")
	r.plants("SET", "n", "text")
	m.must("INCR n")
	r.awaitCopyOf(m)
	r.wantValue("right", 1)
}

func TestReplicaThatChangesItsOwnData(t *testing.T) {
	t.Parallel()
	m, _, r := comparedGroup(t, 1, "--replica-read-only", "no")
	doAll(t, m.data, []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"})
	m.must("XADD stream 1 f v")
	for kept, change := range []string{
		"DEL key", "EXPIRE key 9000", "FLUSHALL", "SWAPDB 0 1", "FUNCTION FLUSH", "XGROUP CREATE stream g 0", "EVAL redis.call('DEL','key') 0",
		"CONFIG SET replica-read-only yes replica-ignore-maxmemory no maxmemory-policy allkeys-lru maxmemory 1",
	} {
		m.awaitEqualCopies()
		r.wantValue("right", kept)
		if r.mentions("own-changes this") {
			t.Fatalf("before %s, the replica reports changes", change)
		}
		r.must(change)
		r.awaitWithheld()
		r.must("CONFIG SET maxmemory 0")
		m.compares("START")
		if m.mentions("holdfast_problem") || m.compares("REPAIR").Differing == nil {
			t.Fatalf("%s: the replica was outvoted", change)
		}
	}
}

func TestOwnChangesOutlastARestartUntilTheyAreGone(t *testing.T) {
	t.Parallel()
	m, a, r := comparedGroup(t, 1, "--replica-read-only", "no")
	r.mustAll("FLUSHALL", "BGREWRITEAOF")
	r.rewritten()
	r.stop()
	r = life(t, r.dir, comparedMember...)
	r.awaitWithheld()
	m.must("DEL key")
	r.followIn(1, m)
	m.knowsNodes(m, a, r)
	testkit.Eventually(t, "the replica is found equal", func() bool { return r.info("holdfast_withheld") != "1" })
}
