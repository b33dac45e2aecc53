package chaos

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

// story injects a fault into a group under load, and repairs what does not recover automatically.
type story struct {
	name     string
	load     load.VerifiedOptions
	reckless bool // more nodes die than writes have holders: losses must be announced
	play     func(s *harness.Scenario, run int)
}

// stories are the fault scenarios. Only the reckless ones may lose an acknowledged write.
var stories = []story{
	{name: "the chosen master dies before it serves", reckless: true, play: killChosen}, // or after that, where the machine is slow
	{name: "the master freezes for less than down-after", play: func(s *harness.Scenario, run int) {
		s.Freeze(s.Master())
		harness.Sleep(300 + 100*(run%5))
		s.Thaw()
	}},
	{name: "the master freezes and wakes after its successor serves", play: func(s *harness.Scenario, _ int) {
		e := s.Epoch()
		s.Freeze(s.Master())
		s.AwaitEpochPast(e)
		s.AwaitWrites(20)
		s.Thaw()
	}},
	{name: "the master wakes while it is replaced", play: wakeDuringFailover},
	{name: "the leading sentinel freezes during a failover", play: freezeLeaderDuringFailover},
	{name: "a replica dies while it receives a full copy", play: killDuringResync},
	{name: "both replicas freeze and writes wait", play: func(s *harness.Scenario, _ int) {
		s.Freeze(s.Replicas()...)
		harness.Sleep(700)
		s.Thaw()
	}},
	{name: "both replicas die", play: func(s *harness.Scenario, _ int) {
		for _, p := range s.Replicas() {
			s.Kill(p)
		}
		s.AwaitWrites(50)
	}},
	{name: "the master and a replica die at once", reckless: true, play: func(s *harness.Scenario, run int) {
		e, other := s.Epoch(), s.Replicas()[run%2]
		s.Kill(s.Master())
		s.Kill(other)
		s.AwaitEpochPast(e)
	}},
	{name: "a planned switchover, and the candidate dies", play: func(s *harness.Scenario, run int) {
		leader, e := s.Leader(), s.Epoch()
		heard := s.Events(leader.Addr)
		s.BeginSwitchover()
		chosen := chosenIn(s.AwaitEvent(heard, "+selected-slave").Text)
		harness.Sleep(run % 10)
		for _, p := range s.State().Nodes {
			if p.Addr == chosen {
				s.Kill(p)
			}
		}
		s.AwaitEpochPast(e)
	}},
	{name: "the master and the leading sentinel die at once", play: func(s *harness.Scenario, _ int) {
		leader, master, e := s.Leader(), s.Master(), s.Epoch()
		s.Kill(leader)
		s.Kill(master)
		s.AwaitEpochPast(e)
	}},
	{name: "the master's directory is wiped", play: func(s *harness.Scenario, _ int) {
		master, e := s.Master(), s.Epoch()
		s.Kill(master)
		if err := os.RemoveAll(filepath.Join(master.Dir, "epoch")); err != nil {
			s.T.Fatal(err)
		}
		s.AwaitEpochPast(e)
	}},
	{name: "all sentinels are away", play: func(s *harness.Scenario, _ int) {
		for _, p := range s.State().Sentinels {
			s.Kill(p)
		}
		s.AwaitWrites(100)
	}},
	{name: "pipelines during a failover", load: load.VerifiedOptions{Pipeline: 128, Clients: 4, Reads: 0.3}, play: func(s *harness.Scenario, _ int) {
		e := s.Epoch()
		s.Kill(s.Master())
		s.AwaitEpochPast(e)
	}},
}

func TestChaos(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, harness.Fast)
	for _, story := range stories {
		kept := t.Run(story.name, func(t *testing.T) {
			for run := range *harness.ChaosRuns {
				on := *c
				on.T = t
				s := harness.NewScenario(&on, story.load)
				s.AllowLoss = story.reckless
				story.play(s, run)
				s.Verify()
				if t.Failed() {
					c.PrintLogs()
					t.FailNow()
				}
			}
		})
		if !kept {
			return // the next story needs a group that works
		}
	}
}

// killChosen kills the node selected for promotion a few milliseconds after its selection. It has
// served no client yet, so nothing may be lost.
func killChosen(s *harness.Scenario, run int) {
	e := s.Epoch()
	nodes := map[string]up.Process{}
	for _, p := range s.State().Nodes {
		nodes[p.Addr] = p
	}
	heard := s.Events(s.Leader().Addr)
	s.Kill(s.Master())
	chosen := chosenIn(s.AwaitEvent(heard, "+selected-slave").Text)
	harness.Sleep([]int{0, 5, 10, 20, 50}[run%5])
	s.Kill(nodes[chosen])
	s.AwaitEpochPast(e)
}

func wakeDuringFailover(s *harness.Scenario, run int) {
	e := s.Epoch()
	heard := s.Events(s.Leader().Addr)
	s.Freeze(s.Master())
	s.AwaitEvent(heard, []string{"+odown", "+new-epoch", "+selected-slave", "+promoted-slave"}[run%4])
	s.Thaw()
	s.AwaitEpochPast(e)
}

func freezeLeaderDuringFailover(s *harness.Scenario, run int) {
	e, leader := s.Epoch(), s.Leader()
	heard := s.Events(leader.Addr)
	s.Kill(s.Master())
	s.AwaitEvent(heard, []string{"+new-epoch", "+selected-slave", "+odown"}[run%3])
	s.Freeze(leader)
	s.AwaitEpochPast(e)
	s.Thaw()
}

// killDuringResync kills a replica, and again as soon as it is back.
func killDuringResync(s *harness.Scenario, run int) {
	p := s.Replicas()[run%2]
	s.Kill(p)
	p = s.AwaitRestart(p)
	s.Kill(p)
	s.AwaitRestart(p)
}

// chosenIn takes the address out of "slave NAME IP PORT @ …".
func chosenIn(text string) string {
	words := append(strings.Fields(text), "", "", "", "")
	return net.JoinHostPort(words[2], words[3])
}
