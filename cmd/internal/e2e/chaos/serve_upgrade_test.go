package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/sim/workload"
	"holdfast/cmd/internal/view"
)

// Three machines go from the previous release to this build one at a time, and back. The master is killed in
// every mixture. While all run this build they back up, and a fourth joins and is removed. Neither may prevent
// the way back.
func TestServeUpgradeAndDowngrade(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	inNetwork(t, func(t *testing.T, lan lan) {
		all := newServers(t, lan)
		for _, s := range all {
			s.program = released
			s.start()
		}
		all.awaitWhole()
		var loads []*load.Verified
		backup := fmt.Sprintf("backup-url = %q\nbackup-retention = \"30d\"\n", t.TempDir())
		moveTo := func(program string) {
			target := workload.Target{Endpoints: func() []string { return all.addrs(":6380") }, Password: servePassword}
			w := harness.StartWorkload(t, *chaosSeed, 100*time.Millisecond, target)
			defer w.Verify(workload.Facts{Disconnections: workload.Spans{{From: time.Now()}}})
			everywhere := all.pushAtEveryMachine()
			for _, s := range all {
				loads = append(loads, all.underLoad(s.ip+" changes to "+program+", and the master is killed", s, func() {
					if s.write("holdfast.toml", ""); program != released {
						s.write("holdfast.toml", backup)
					}
					s.restartAs(program)
					all.failOver()
				}))
			}
			t.Logf("the clients of all machines saw %v", everywhere.Stop().Errors)
			loads = append(loads, everywhere)
			all.auditEveryMachine(loads)
		}
		moveTo(harness.Program())
		all.each(all.awaitFreshReads)
		loads = append(loads, all.underLoad("a machine is added and removed", nil, func() { all.addAndRemove(lan) }))
		moveTo(released)
		all.each(all.awaitFreshReads)
	})
}

// pushAtEveryMachine starts a client at each endpoint. Unlike those of underLoad, it also writes while its own machine
// stops and starts, so it may see errors.
func (all servers) pushAtEveryMachine() *load.Verified {
	return harness.StartLoad(all[0].t, load.VerifiedOptions{
		Login: load.Login{Password: servePassword}, Addrs: all.addrs(":6380"), Clients: len(all), PushOnly: true,
		Interval: 20 * time.Millisecond,
	})
}

// digestOfLoads is a script that hashes the lists and strings of all loads.
const digestOfLoads = `local keys, sum = redis.call('KEYS', 'load*'), ''
table.sort(keys)
for _, key in ipairs(keys) do
	local value = redis.call('TYPE', key).ok == 'list' and redis.call('LRANGE', key, 0, -1) or redis.call('GET', key)
	sum = redis.sha1hex(cjson.encode({sum, key, value}))
end
return #keys .. ' keys, ' .. sum`

// auditEveryMachine audits stopped loads at each endpoint. One node may answer all those reads, so it also compares
// the nodes.
func (all servers) auditEveryMachine(loads []*load.Verified) {
	t := all[0].t
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, s := range all {
		var acknowledged int64
		for i, v := range loads {
			audit, err := v.AuditAt(ctx, s.ip+":6380")
			if s.must(err); !audit.Clean() || audit.Acknowledged == 0 {
				t.Fatalf("load %d at %s: %v", i+1, s.ip, audit)
			}
			acknowledged += audit.Acknowledged
		}
		t.Logf("%s has all %d acknowledged pushes and increments", s.ip, acknowledged)
	}
	digest := func(s *server) string { return s.await(":6379", "EVAL_RO", digestOfLoads, "0") }
	harness.Await(t, 20*time.Second, "all nodes have the same data", func() error {
		want := digest(all[0])
		for _, s := range all[1:] {
			if got := digest(s); got != want {
				return fmt.Errorf("%s has %s, and %s has %s", s.ip, got, all[0].ip, want)
			}
		}
		t.Logf("each node has %s", want)
		return nil
	})
}

// restartAs follows the manual's procedure for an upgrade, and checks that the components run program.
func (s *server) restartAs(program string) {
	s.stop()
	s.program = program
	s.start()
	s.must(s.command("status", "--wait", "1m").Run())
	wanted, err := os.Stat(program)
	s.must(err)
	for _, port := range []string{":6379", ":26379"} {
		if runs, err := os.Stat(fmt.Sprintf("/proc/%d/exe", s.pid(port))); err != nil || !os.SameFile(runs, wanted) {
			s.t.Fatalf("%s%s does not run %s (%v)", s.ip, port, program, err)
		}
	}
}

// failOver kills the master's node, and waits for a master of a later epoch.
func (all servers) failOver() {
	before := all.serving()
	all.masterIn(before).killNode()
	all.awaitEpochPast(before.Epoch)
}

func (all servers) awaitEpochPast(epoch uint64) {
	s := all[0]
	harness.Await(s.t, time.Minute, "a later epoch", func() error {
		now, err := view.AskTopology(s.ctx(), all.addrs(":26379"), "mymaster")
		if err == nil && now.Epoch <= epoch {
			err = fmt.Errorf("the epoch is still %d", now.Epoch)
		}
		return err
	})
}

// addAndRemove lets a further machine join the group, and removes it again.
func (all servers) addAndRemove(lan lan) {
	extra := newServer(all[0].t, lan, spareHost)
	extra.startWith("--join")
	append(all[:len(all):len(all)], extra).awaitWhole()
	all[0].must(all[0].command("remove", extra.ip).Run())
	extra.awaitExit()
}

var loggedConsistency = regexp.MustCompile(`proxy ready.*?(consistency.*)\n`)

// awaitFreshReads waits until a machine's latest proxy has reported fresh reads, and replicas answer some of them.
func (all servers) awaitFreshReads(s *server) {
	harness.Await(s.t, 30*time.Second, "replicas answer fresh reads at "+s.ip, func() error {
		reports := loggedConsistency.FindAllStringSubmatch(s.process.Out.String(), -1)
		if len(reports) == 0 || reports[len(reports)-1][1] != "consistency=fresh read-policy=prefer-replica" {
			return fmt.Errorf("the proxy's reports are %q", reports)
		}
		if all.replicaReads(s) == 0 {
			return errors.New("the master answered all")
		}
		return nil
	})
}

// replicaReads sends slow reads to a machine's endpoint, and returns how many of them the master did not answer.
func (all servers) replicaReads(s *server) int {
	const reads = 20
	master := all.master()
	master.await(":6379", "CONFIG", "RESETSTAT")
	conn, err := view.Dial(s.ctx(), s.ip+":6380")
	s.must(err)
	defer conn.Close()
	for range reads {
		_, err := conn.Do(s.ctx(), "LRANGE", "list", "0", "-1")
		s.must(err)
		harness.Sleep(10) // a new proxy may not have found its replicas yet
	}
	atMaster := 0
	if _, calls, found := strings.Cut(master.await(":6379", "INFO", "commandstats"), "cmdstat_lrange:calls="); found {
		_, err = fmt.Sscanf(calls, "%d,", &atMaster)
		s.must(err)
	}
	return reads - atMaster
}
