package chaos

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/sim/workload"
)

// operations are what an operator may do to a group of `holdfast up`, often at a bad moment.
var operations = []struct {
	name     string
	newEpoch bool // the sentinels must choose a master
	play     func(s *harness.Scenario)
}{
	{"two switchovers in a row", true, func(s *harness.Scenario) {
		s.SwitchOver()
		s.SwitchOver()
	}},
	{"a switchover while a replica receives a full copy", true, func(s *harness.Scenario) {
		s.Wipe(s.Replicas()[0])
		s.SwitchOver()
	}},
	{"a failover during BGSAVE", true, func(s *harness.Scenario) {
		for _, p := range s.State().Nodes {
			harness.MustDo(s.T, p.Addr, "BGSAVE", "SCHEDULE") // an automatic save may be running
		}
		s.Kill(s.Master())
	}},
	{"settings change during a failover", true, func(s *harness.Scenario) {
		s.Kill(s.Master())
		for _, p := range s.Replicas() {
			for _, set := range []string{"repl-backlog-size 2mb", "maxmemory 1gb", "appendonly yes", "maxmemory 0", "repl-backlog-size 1mb", "appendonly no"} {
				harness.Do(s.T, 5*time.Second, p.Addr, strings.Fields("CONFIG SET "+set)...)
			}
		}
	}},
	{"a failover while a proxy reloads", true, func(s *harness.Scenario) {
		harness.Must(s.T, harness.Signal(s.State().Proxies[0].PID, syscall.SIGHUP))
		s.Kill(s.Master())
	}},
	{"a failover while a value of 4 MB is written", true, func(s *harness.Scenario) {
		value, master := strings.Repeat(fmt.Sprint(time.Now().UnixNano(), ","), 200_000), s.Master()
		s.Freeze(master)
		time.AfterFunc(100*time.Millisecond, func() { harness.Signal(master.PID, syscall.SIGKILL) })
		if harness.MustDo(s.T, s.Proxy(), "SET", "large", value); harness.MustDo(s.T, s.Proxy(), "GET", "large") != value {
			s.T.Error("the value is lost or damaged")
		}
	}},
	{"RESET while a replica is away", false, func(s *harness.Scenario) {
		s.Freeze(s.Replicas()[0])
		harness.Sleep(1500)
		harness.MustDo(s.T, s.Leader().Addr, "SENTINEL", "RESET", "*")
	}},
	{"the master's connections are killed", false, func(s *harness.Scenario) {
		for _, kind := range []string{"normal", "replica"} {
			harness.MustDo(s.T, s.Master().Addr, "CLIENT", "KILL", "TYPE", kind)
			s.AwaitWrites(50)
		}
	}},
	{"SHUTDOWN at the master", true, func(s *harness.Scenario) { harness.Do(s.T, 10*time.Second, s.Master().Addr, "SHUTDOWN") }},
	{"all sentinels and the master are killed", true, func(s *harness.Scenario) {
		for _, p := range append(s.State().Sentinels, s.Master()) {
			s.Kill(p)
		}
	}},
	{"the whole machine sleeps", false, func(s *harness.Scenario) {
		s.Freeze(s.Components()...)
		harness.Sleep(3000)
		s.Thaw()
	}},
}

// TestOperations checks that no operation loses a write, closes a client or leaks a resource.
func TestOperations(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--proxies 2 --dedicated-idle-timeout 2s")
	c.Fill(20_000)
	for range *harness.ChaosRuns {
		s, w := harness.NewScenario(c, load.VerifiedOptions{}), startWorkload(c, "fresh", 30*time.Millisecond)
		for _, op := range operations {
			t.Log(time.Now().Format(time.TimeOnly), op.name)
			w.AwaitRequests(100)
			epoch := s.Epoch()
			if op.play(s); op.newEpoch {
				s.AwaitEpochPast(epoch)
			}
			s.AwaitWrites(50)
			s.Thaw()
			s.AwaitHealthy()
			s.AwaitHolders(2)
		}
		w.Verify(workload.Facts{})
		s.OnlyErrors(s.Verify(), nil)
		s.CheckOpenFiles()
	}
}
