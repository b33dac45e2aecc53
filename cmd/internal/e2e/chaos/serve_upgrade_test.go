package chaos

import (
	"fmt"
	"os"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/view"
)

// Three machines go from the newest release to this build one at a time, and back. The master is killed in
// every mixture. While all run this build they back up, and a fourth joins and is removed. Neither may prevent
// the way back.
func TestServeUpgradeAndDowngrade(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	releases := harness.ReleasesWith(t, harness.Serve)
	released := releases[len(releases)-1]
	inNetwork(t, func(t *testing.T, hub string) {
		all := newServers(t, hub)
		for _, s := range all {
			s.program = released
			s.start()
		}
		all.awaitWhole()
		var loads []*load.Verified
		backup := fmt.Sprintf("backup-url = %q\nbackup-retention = \"30d\"\n", t.TempDir())
		moveTo := func(program string) {
			for _, s := range all {
				loads = append(loads, all.underLoad(s.ip+" changes to "+program+", and the master is killed", s, func() {
					if s.write("holdfast.toml", ""); program != released {
						s.write("holdfast.toml", backup)
					}
					s.restartAs(program)
					all.failOver()
				}))
			}
		}
		moveTo(harness.Program())
		all.each(all.awaitFreshReads)
		loads = append(loads, all.underLoad("a machine is added and removed", nil, func() { all.addAndRemove(hub) }))
		moveTo(released)
		all.each(all.awaitFreshReads)
		for i, v := range loads {
			if audit := all.audit(v); !audit.Clean() {
				t.Errorf("at the end, the writes of step %d: %v", i+1, audit)
			}
		}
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
func (all servers) addAndRemove(hub string) {
	extra := newServer(all[0].t, hub, spareHost)
	extra.startWith("--join")
	append(all[:len(all):len(all)], extra).awaitWhole()
	all[0].must(all[0].command("remove", extra.ip).Run())
	extra.awaitExit()
}
