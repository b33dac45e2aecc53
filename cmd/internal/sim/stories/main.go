// Command stories simulates a sequence of events that seeds draw too rarely. Its arguments are the name of the story and
// write-acks. It panics at a violation.
package main

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

var stories = map[string]func(g *deploy.Group, replicas []*deploy.Machine){
	"lost-reset": lostReset, "remove-one": removeOne, "remove-two": removeTwo,
	"deaf-leader": deafLeader, "all-deaf": allDeaf, "deaf-leader-at-master": deafLeaderAtMaster, "hidden-idle-master": hiddenIdleMaster,
	"hidden-master": hiddenMaster, "hidden-successor": hiddenSuccessor, "subscriber-after-pause": subscriberAfterPause,
	"later-power-cut": laterPowerCut, "lost-exec-reply": lostExecReply, "priority-zero": priorityZero,
	"priority-zero-after-power-cut": priorityZeroAfterPowerCut, "power-cut-after-failed-sync": powerCutAfterFailedSync,
	"rolled-back-file": rolledBackFile, "distant-leader": distantLeader, "all-distant": allDistant,
	"distant-restart": distantRestart, "distant-deaf-leader": distantDeafLeader, "leader-deaf-to-proxies": leaderDeafToProxies,
	"master-deaf-to-proxies": masterDeafToProxies, "lone-power-cut": lonePowerCut, "remove-leader": removeLeader,
	"hidden-master-at-holder": hiddenMasterAtHolder, "switchover-in-election": switchoverInElection,
	"unknown-candidates": unknownCandidates,
}

var withFloatingAddress = []string{"leader-deaf-to-proxies", "master-deaf-to-proxies", "hidden-master-at-holder"}

func main() {
	kernel.Run(1, func() int {
		operator := kernel.NewMachine("operator", netip.MustParseAddr("203.0.113.2"))
		operator.Run("story", func() {
			g := deploy.Start(deploy.Spec{
				Name: "m", Net: netip.MustParsePrefix("192.0.2.0/24"), Machines: 5, Password: "password-of-a-story",
				Settings: settings(os.Args[1], os.Args[2]), Floating: slices.Contains(withFloatingAddress, os.Args[1]),
			}, operator, must)
			must(g.AwaitWhole(time.Minute))
			stories[os.Args[1]](g, besides(g, g.Master()))
			must(g.AwaitWhole(time.Minute))
		})
		return 0
	})
}

func settings(story, writeAcks string) map[string]string {
	s := map[string]string{"sentinel.write-acks": writeAcks, "node.event-loops": "1", "proxy.event-loops": "2"}
	if story == "rolled-back-file" {
		s["appendfsync"], s["write-acks-durable"] = "always", "yes"
	}
	if story == "priority-zero-after-power-cut" {
		s["appendfsync"] = "no"
	}
	if story == "lost-reset" || story == "deaf-leader-at-master" { // their clients stay with a proxy that is cut off
		s["load-balanced"] = "no"
	}
	return s
}

// lostReset ends the links of blocked clients at the master, while their proxy cannot hear of it.
func lostReset(g *deploy.Group, replicas []*deploy.Machine) {
	for _, cut := range []time.Duration{500 * time.Millisecond, 4 * time.Second} {
		var pops sync.WaitGroup
		for range 12 {
			c, err := client.Dial(context.Background(), replicas[0].Endpoint(), client.Options{Password: g.Spec.Password, Timeout: time.Minute})
			must(err)
			pops.Go(func() {
				defer c.Close()
				_, err := c.Do(context.Background(), "BLPOP", "jobs", "0.5")
				must(err)
			})
		}
		time.Sleep(200 * time.Millisecond)
		heal := kernel.Impair(kernel.Impairment{From: g.Master().Machine, To: replicas[0].Machine})
		g.Master().ResetConnections()
		time.Sleep(cut)
		heal()
		healed := time.Now()
		if pops.Wait(); time.Since(healed) > 3*time.Second {
			panic(fmt.Sprintf("a pop has ended %v after a cut of %v", time.Since(healed), cut))
		}
		must(g.AwaitWhole(time.Minute))
	}
}

// removeOne removes a machine while the node of another is down.
func removeOne(g *deploy.Group, replicas []*deploy.Machine) {
	replicas[0].PowerOff()
	thaw := replicas[1].Node.Process().Freeze()
	defer thaw()
	time.Sleep(20 * time.Second)
	must(g.Leave(replicas[0]))
	time.Sleep(10 * time.Second)
	v, err := g.Status()
	if must(err); v.Whole {
		panic("the node that is down is not missed:\n" + v.Text)
	}
}

// removeTwo removes two lost machines, one after the other.
func removeTwo(g *deploy.Group, replicas []*deploy.Machine) {
	replicas[0].PowerOff()
	replicas[1].PowerOff()
	time.Sleep(20 * time.Second)
	must(g.Leave(replicas[0]))
	must(g.Leave(replicas[1]))
}

// removeLeader removes the leader's machine during the slow election that its loss causes.
func removeLeader(g *deploy.Group, _ []*deploy.Machine) {
	leader := g.Leader()
	leader.PowerOff()
	time.AfterFunc(3*time.Second, kernel.Impair(kernel.Impairment{Ports: []uint16{deploy.RaftPort}}))
	time.Sleep(time.Second)
	must(g.Leave(leader))
}

// unknownCandidates adds two machines while two sentinels are down, and then loses the other three old sentinels.
// The two that return are a majority with the new ones, which they do not know.
func unknownCandidates(g *deploy.Group, _ []*deploy.Machine) {
	outdated, lost := g.Machines()[:2], g.Machines()[2:]
	for _, m := range outdated {
		m.Sentinel.Stop()
	}
	for range 2 {
		must(g.Join())
		time.Sleep(10 * time.Second) // its sentinel becomes a voter
	}
	for _, m := range lost {
		m.Sentinel.Stop()
		defer m.Sentinel.Start()
	}
	for _, m := range outdated {
		m.Sentinel.Start()
	}
	time.Sleep(5 * time.Second)
	if g.Leader() == nil {
		panic("a majority of the sentinels elects no leader")
	}
}

// switchoverInElection asks for a switchover when the sentinels have just lost their leader.
func switchoverInElection(g *deploy.Group, replicas []*deploy.Machine) {
	leader := g.Leader().Sentinel
	leader.Process().Kill()
	defer leader.Start()
	time.AfterFunc(2*time.Second, kernel.Impair(kernel.Impairment{Ports: []uint16{deploy.RaftPort}}))
	time.Sleep(time.Second)
	must(g.SwitchTo(replicas[0]).Err)
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
