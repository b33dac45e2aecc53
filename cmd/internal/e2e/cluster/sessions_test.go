package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/sessions"
)

var (
	sessionRounds   = flag.Int("sessions.rounds", 1, "how often each kind of event happens")
	sessionsAtEvent = flag.Int("sessions.per-event", 30, "sessions for each event")
	sessionKinds    = flag.String("sessions.kinds", "reload,reshard,switchover,kill-replica,no-master", "kinds of events, separated by commas")
	sessionSeed     = flag.Uint64("sessions.seed", 1, "seed of the sessions")
	sessionPatience = flag.Duration("sessions.patience", time.Minute, "how long a session waits for a reply")
)

// noOutputLimit leaves that limit to the proxy, as docs/limits.md advises: to a node, a shared connection is one client.
var noOutputLimit = []string{"CONFIG", "SET", "client-output-buffer-limit", "normal 0 0 0"}

// Random sessions receive the same from the endpoint, while events disturb its cluster, as from an undisturbed
// redis-server, except for the differences that docs/guarantees.md lists.
func TestSessionsAcrossClusterEvents(t *testing.T) {
	t.Parallel()
	reference := undisturbedRedis{t, redistest.Start(t, "--logfile", "log").Addr}
	e := startEndpoint(t)
	random, report := rand.New(rand.NewPCG(*sessionSeed, 0)), sessions.NewReport()
	for range *sessionRounds {
		for kind := range strings.SplitSeq(*sessionKinds, ",") {
			round := sessions.Round{Events: []sessions.Event{sessions.Event(kind)}, Patience: *sessionPatience}
			target := disturbedCluster{endpoint: e}
			for range *sessionsAtEvent {
				seed := random.Uint64N(1e12)
				round.Scripts = append(round.Scripts, sessions.GenerateForCluster(seed, round.Events))
				target.slots = append(target.slots, e.Slot(fmt.Sprint(seed)))
			}
			for _, command := range sessions.Setup {
				harness.MustDo(t, reference.Addr(), command...)
				harness.MustDo(t, e.Addr(), command...)
			}
			e.Each(noOutputLimit...)
			results := round.Play(t.Context(), reference, target)
			report.Add("cluster", round.Events, results)
			for _, r := range results {
				if r.Failed() {
					t.Errorf("%s\n%s", r.Summary(), r.Transcript())
				}
			}
		}
	}
	t.Logf("-sessions.seed %d:\n%v", *sessionSeed, report)
}

// undisturbedRedis is the sessions.Target to which no event happens.
type undisturbedRedis struct {
	t    *testing.T
	addr string
}

func (r undisturbedRedis) Addr() string                              { return r.addr }
func (r undisturbedRedis) AwaitBlocked(n int)                        { awaitBlocked(r.t, n, r.addr) }
func (r undisturbedRedis) Disturb(_ sessions.Event, start, _ func()) { start() }

// awaitBlocked waits until the servers together have n blocked clients.
func awaitBlocked(t *testing.T, n int, servers ...string) {
	testkit.Eventually(t, fmt.Sprint(n, " clients are blocked"), func() bool {
		var blocked int64
		for _, addr := range servers {
			blocked += resp.ParseInfo(harness.MustDo(t, addr, "INFO", "clients")).Int("blocked_clients")
		}
		return blocked >= int64(n)
	})
}

// disturbedCluster is the sessions.Target under test.
type disturbedCluster struct {
	*endpoint
	slots []int // one for each session
}

func (c disturbedCluster) AwaitBlocked(n int) { awaitBlocked(c.t, n, strings.Fields(c.Seeds())...) }

func (c disturbedCluster) Disturb(e sessions.Event, start, wait func()) {
	master := c.Owner(c.slots[0])
	replica := c.ReplicaOf(master)
	switch e {
	case sessions.Reload:
		start()
		c.reload()
	case sessions.Reshard:
		c.reshard(master, start)
	case sessions.Switchover:
		start()
		c.Failover(replica)
	case sessions.KillReplica:
		start()
		replica.Kill()
		wait()
		c.restart(replica)
	case sessions.NoMaster:
		c.awaitReplication(master, replica) // sessions cannot be compared after a lost write
		master.Kill()
		start()
		time.Sleep(100 * time.Millisecond) // the length of the event
		c.Promote(replica)
		wait()
		c.restart(master)
	default:
		c.t.Fatalf("unknown event %q", e)
	}
	wait()
	c.AwaitStableBus()
}

// reshard moves every slot of a session away from one master. The sessions find their slots half moved.
func (c disturbedCluster) reshard(from *clustertest.Node, start func()) {
	moves := map[int]*clustertest.Move{}
	for _, slot := range c.slots {
		if moves[slot] == nil && c.Owner(slot) == from {
			moves[slot] = c.BeginMove(slot, c.masterAfter(from))
		}
	}
	start()
	for _, move := range moves {
		move.Finish()
	}
}

// restart brings a node back as a replica, with the users and settings that the sessions need.
func (c disturbedCluster) restart(n *clustertest.Node) {
	n.Restart()
	c.Settle()
	for _, command := range sessions.Setup {
		if command[0] != "FLUSHALL" {
			n.Do(command...)
		}
	}
	n.Do(noOutputLimit...)
}
