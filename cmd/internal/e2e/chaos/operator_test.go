package chaos

import (
	"flag"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

// story injects a fault into a group under load, and repairs what does not recover automatically.
type story struct {
	name string
	load load.VerifiedOptions
	play func(s *harness.Scenario, run int)
}

// episode is an operator action or a machine event, with the errors that clients may see because
// of it.
type episode struct {
	story
	errors []string
}

// cutOff lists the errors that clients see when their proxy stops.
var cutOff = []string{load.KindLost, load.KindDial}

// Operational scenarios. None of them may lose an acknowledged write.
var operations = []episode{
	{story: story{name: "two switchovers in a row", play: func(s *harness.Scenario, _ int) {
		for range 2 {
			s.SwitchOver()
		}
	}}},
	{story: story{name: "a switchover while a replica is frozen", play: func(s *harness.Scenario, run int) {
		s.Freeze(s.Replicas()[run%2])
		s.SwitchOver()
		s.AwaitWrites(50)
	}}},
	{story: story{name: "a switchover while a replica receives a full copy", play: func(s *harness.Scenario, run int) {
		s.Wipe(s.Replicas()[run%2])
		s.SwitchOver()
	}}},
	{story: story{name: "a failover while a replica receives a full copy", play: func(s *harness.Scenario, run int) {
		e := s.Epoch()
		s.Wipe(s.Replicas()[run%2])
		s.AwaitHealthy()
		s.AwaitHolders(2) // it confirms again: the master's death is the only fault
		s.Kill(s.Master())
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "a failover during BGSAVE", play: func(s *harness.Scenario, _ int) {
		e, master := s.Epoch(), s.Master()
		for _, p := range s.State().Nodes {
			harness.MustDo(s.T, p.Addr, "BGSAVE", "SCHEDULE") // an automatic save may be running
		}
		s.Kill(master)
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "settings change during a failover", play: func(s *harness.Scenario, _ int) {
		e := s.Epoch()
		s.Kill(s.Master())
		for _, p := range s.Replicas() {
			for _, set := range []string{"repl-backlog-size 2mb", "maxmemory 1gb", "appendonly yes", "maxmemory 0", "repl-backlog-size 1mb", "appendonly no"} {
				harness.Do(s.T, 5*time.Second, p.Addr, append([]string{"CONFIG", "SET"}, strings.Fields(set)...)...)
			}
		}
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "an operator orders nodes about by hand", play: func(s *harness.Scenario, _ int) {
		master := s.Master()
		host, port, _ := net.SplitHostPort(master.Addr)
		for _, p := range s.State().Nodes {
			for _, order := range [][]string{{"REPLICAOF", "NO", "ONE"}, {"REPLICAOF", host, port}, {"REPLICAOF", "127.0.0.1", "1"}} {
				if _, err := harness.Do(s.T, 5*time.Second, p.Addr, order...); err == nil {
					s.T.Errorf("%s took %v", p.Addr, order)
				}
			}
		}
		s.AwaitWrites(50)
	}}},
	{story: story{name: "the master is shut down in order", play: func(s *harness.Scenario, _ int) {
		e := s.Epoch()
		harness.Do(s.T, 10*time.Second, s.Master().Addr, "SHUTDOWN")
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "the master's connections are killed", play: func(s *harness.Scenario, _ int) {
		harness.MustDo(s.T, s.Master().Addr, "CLIENT", "KILL", "TYPE", "normal")
		s.AwaitWrites(50)
		harness.MustDo(s.T, s.Master().Addr, "CLIENT", "KILL", "TYPE", "replica")
		s.AwaitWrites(50)
	}}},
	{story: story{name: "the master is busy for longer than down-after", play: func(s *harness.Scenario, _ int) {
		e := s.Epoch()
		const busy = "for i = 1, 8e7 do end return 'done'" // some seconds
		if v, err := harness.Do(s.T, 30*time.Second, s.Master().Addr, "EVAL", busy, "0"); err != nil || v.Text != "done" {
			s.T.Errorf("a long script: %q, %v", v.Text, err)
		}
		s.AwaitWrites(50)
		if now := s.Epoch(); now != e {
			s.T.Errorf("epoch %d, was %d: a busy master was replaced", now, e)
		}
	}}},
	{story: story{name: "RESET while a replica is away", play: func(s *harness.Scenario, run int) {
		s.Freeze(s.Replicas()[run%2])
		harness.Sleep(1500)
		harness.MustDo(s.T, s.Leader().Addr, "SENTINEL", "RESET", "*")
		s.AwaitWrites(50)
	}}},
	{story: story{name: "a master that comes and goes", play: func(s *harness.Scenario, _ int) {
		master := s.Master()
		for i := range 5 {
			s.Freeze(master)
			harness.Sleep(300 + 250*i)
			s.Thaw()
			harness.Sleep(100)
		}
	}}},
	{story: story{name: "sentinels are restarted one after the other", play: func(s *harness.Scenario, _ int) {
		for range 2 {
			for _, p := range s.State().Sentinels {
				s.Kill(p)
				s.AwaitRestart(p)
			}
		}
	}}},
	{story: story{name: "replicas are restarted one after the other", play: func(s *harness.Scenario, _ int) {
		for range 2 {
			for _, p := range s.Replicas() {
				s.Kill(p)
				s.AwaitRestart(p)
				s.AwaitHealthy()
				s.AwaitHolders(2)
			}
		}
	}}},
	{story: story{name: "the nodes are restarted in turn, the master too", play: func(s *harness.Scenario, _ int) {
		for _, p := range s.State().Nodes {
			s.Kill(p)
			s.AwaitRestart(p)
			s.AwaitHealthy()
			s.AwaitHolders(2)
		}
	}}},
	{story: story{name: "the leading sentinel and a replica freeze", play: func(s *harness.Scenario, run int) {
		s.Freeze(s.Leader(), s.Replicas()[run%2])
		harness.Sleep(2000)
		s.AwaitWrites(20)
	}}},
	{story: story{name: "the leading sentinel and the master freeze", play: func(s *harness.Scenario, _ int) {
		e := s.Epoch()
		s.Freeze(s.Leader(), s.Master())
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "the master and a replica freeze", play: func(s *harness.Scenario, run int) {
		s.Freeze(s.Master(), s.Replicas()[run%2])
		harness.Sleep(2500)
	}}},
	{story: story{name: "two sentinels freeze, and the master dies", play: func(s *harness.Scenario, _ int) {
		e, leader := s.Epoch(), s.Leader()
		s.Freeze(slices.DeleteFunc(s.State().Sentinels, func(p up.Process) bool { return p == leader })...)
		s.Kill(s.Master())
		harness.Sleep(1500)
		s.Thaw()
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "the whole machine sleeps", play: func(s *harness.Scenario, _ int) {
		st := s.State()
		s.Freeze(slices.Concat(st.Nodes, st.Sentinels, st.Proxies)...)
		harness.Sleep(3000)
	}}},
	{story: story{name: "all nodes freeze", play: func(s *harness.Scenario, _ int) {
		s.Freeze(s.State().Nodes...)
		harness.Sleep(3000)
	}}},
	{story: story{name: "all sentinels and the master die", play: func(s *harness.Scenario, _ int) {
		e := s.Epoch()
		for _, p := range append(s.State().Sentinels, s.Master()) {
			s.Kill(p)
		}
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "a proxy freezes", play: func(s *harness.Scenario, run int) {
		s.Freeze(s.State().Proxies[run%2])
		harness.Sleep(2500)
	}}},
	{story: story{name: "a proxy and the master freeze", play: func(s *harness.Scenario, run int) {
		e := s.Epoch()
		s.Freeze(s.State().Proxies[run%2], s.Master())
		s.AwaitEpochPast(e)
	}}},
	{errors: cutOff, story: story{name: "a proxy is restarted", play: func(s *harness.Scenario, run int) {
		p := s.State().Proxies[run%2]
		s.Kill(p)
		s.AwaitRestart(p)
	}}},
	{errors: cutOff, story: story{name: "a proxy and the master die", play: func(s *harness.Scenario, run int) {
		e, p := s.Epoch(), s.State().Proxies[run%2]
		s.Kill(p)
		s.Kill(s.Master())
		s.AwaitEpochPast(e)
		s.AwaitRestart(p)
	}}},
	{errors: cutOff, story: story{name: "a proxy is started during a failover", play: func(s *harness.Scenario, run int) {
		e, p := s.Epoch(), s.State().Proxies[run%2]
		s.Kill(p)
		harness.Sleep(600) // up starts it again after one second
		s.Freeze(s.Master())
		s.AwaitRestart(p)
		s.AwaitEpochPast(e)
	}}},
	{story: story{name: "a replica is added by hand, and the master dies", play: addReplica}},
}

// allOperations enables the full series, which is run manually.
var allOperations = flag.Bool("chaos.all", false, "play all operations, not every fourth")

func TestOperations(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, harness.Fast+"--proxies 2")
	c.Fill(20_000)
	for i, op := range operations {
		if !*allOperations && i%4 != 0 {
			continue
		}
		kept := t.Run(op.name, func(t *testing.T) {
			for run := range *harness.ChaosRuns {
				on := *c
				on.T = t
				s := harness.NewScenario(&on, op.load)
				began := time.Now()
				op.play(s, run)
				res := s.Verify()
				t.Logf("it took %v", time.Since(began).Round(time.Millisecond))
				s.OnlyErrors(res, op.errors)
				s.CheckOpenFiles()
				if t.Failed() {
					c.PrintLogs()
					t.FailNow()
				}
			}
		})
		if !kept {
			return
		}
	}
}

// addReplica starts a fourth node, points it at the master, kills the master once the new node is
// a holder, and removes the node again.
func addReplica(s *harness.Scenario, _ int) {
	port := freeport.Port(s.T)
	dir := s.T.TempDir()
	cmd := exec.Command(harness.Program(), "node", "--port", fmt.Sprint(port), "--dir", dir, "--logfile", filepath.Join(dir, "log"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		s.T.Fatal(err)
	}
	gone := make(chan struct{})
	go func() { defer close(gone); cmd.Wait() }()
	defer func() { cmd.Process.Kill(); <-gone }()
	addr := harness.Local(port)
	host, masterPort, _ := net.SplitHostPort(s.Master().Addr)
	harness.Await(s.T, 10*time.Second, "it follows", func() error {
		_, err := harness.Do(s.T, time.Second, addr, "REPLICAOF", host, masterPort)
		return err
	})
	s.AwaitHolders(3)
	e := s.Epoch()
	s.Kill(s.Master())
	s.AwaitEpochPast(e)
	s.AwaitHealthy()
	s.AwaitHolders(3)
	for s.MasterAddr() == addr {
		s.SwitchOver()
	}
	cmd.Process.Kill()
	<-gone
	harness.Await(s.T, 20*time.Second, "it is forgotten", func() error {
		if _, err := harness.Do(s.T, 5*time.Second, s.Leader().Addr, "SENTINEL", "RESET", "*"); err != nil {
			return err
		}
		t, err := s.Topology()
		if err == nil && len(t.Replicas) > 2 {
			err = fmt.Errorf("%d replicas", len(t.Replicas))
		}
		return err
	})
}
