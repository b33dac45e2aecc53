package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/sim/deploy"
)

const (
	progressLimit = 10 * time.Second
	visitEvery    = 500 * time.Millisecond
)

// echoScript is a write that returns its value, leaves no key behind, and runs in a full cache too.
const echoScript = "#!lua flags=allow-oom\nredis.call('SET', KEYS[1], ARGV[1]) return redis.call('GETDEL', KEYS[1])"

var (
	smallWrite = []string{"EVAL", echoScript, "1", "visit", "v"}
	largeWrite = []string{"EVAL", echoScript, "1", "visit", strings.Repeat("v", 3000)} // it needs packets of full size
	plainRead  = []string{"GET", "unchanged"}                                          // a replica may answer it
)

// checkProgress checks that clients are served while one machine ails: at the floating address, or else at each other
// machine. Service may break some seconds after the fault, so the limit applies to every gap in it.
func checkProgress(strikes []*strike) error {
	g, ailing, began := strikes[0].group, strikes[0].machine, time.Now()
	addrs := except(endpoints(g), ailing.Endpoint())
	for _, s := range strikes {
		if s.farEnd != nil { // either end of a link may be the one that ails
			if len(strikes) > 1 {
				return nil
			}
			addrs = except(addrs, s.farEnd.Endpoint())
		}
	}
	var requests [][]string
	if !cutsOffNeededReplica(strikes[0]) {
		requests = append(requests, largeWrite)
	}
	if g.Spec.Settings["read-policy"] != "replica" || !leavesNoReplica(strikes[0]) {
		requests = append(requests, plainRead)
	}
	return forAll(addrs, func(addr string) error {
		return forAll(requests, func(request []string) error {
			for time.Since(began) < progressLimit {
				time.Sleep(visitEvery)
				err := awaitService(g, addr, progressLimit+slowTrips(strikes)-visitEvery, request)
				if err != nil && slices.ContainsFunc(strikes, starvesHolder) {
					err = awaitService(g, addr, progressLimit, request)
				}
				if err != nil && !interruptsRepair(strikes[0]) {
					return fmt.Errorf("progress: only %s ails, but %w", ailing.Name, err)
				}
			}
			return nil
		})
	})
}

// slowTrips returns the time that slow links add to a failover, and to the timeouts that detect the need for one.
func slowTrips(strikes []*strike) (d time.Duration) {
	const trips, most = 6, 6 * time.Second
	for _, s := range strikes {
		if s.kind.name == slowedLink {
			d += min(trips*s.lingers, most)
		}
	}
	return d
}

// cutsOffNeededReplica reports whether the master has lost its link to a replica without which a strict policy allows no
// writes, such as the only one in another zone. To the group, that is the loss of the replica.
func cutsOffNeededReplica(s *strike) bool {
	return s.farEnd != nil && s.machine == s.group.Master() && !policyAllowsWrites(s.group, except(servers(s.group), s.farEnd))
}

// leavesNoReplica reports whether a proxy may have neither of two replicas for reads, although only one ails. The other
// serves no reads while it differs, or while the leader cannot reach it and therefore lists it as down.
func leavesNoReplica(s *strike) bool {
	g, ends := s.group, []*deploy.Machine{s.machine, s.farEnd}
	differs := func(m *deploy.Machine) bool { return slices.Contains(s.day.comparisons.falsified, m) }
	betweenReplicas := len(servers(g)) == 3 && len(except(except(servers(g), s.machine), s.farEnd)) == 1 && !slices.Contains(ends, g.Master())
	hidesHolder := betweenReplicas && g.Holder() != nil && slices.Contains(ends, g.Holder()) && slices.Contains(except(ends, g.Holder()), g.Leader())
	return len(servers(g)) <= 3 && (slices.ContainsFunc(except(servers(g), s.machine), differs) || hidesHolder)
}

// starvesHolder reports whether the proxy at the floating address lacks CPU time. If it still passes its health tests, it
// looks like an overloaded one, and keeps the address. It gets a second period in which to serve a client.
func starvesHolder(s *strike) bool {
	const harmless = 50 * time.Millisecond
	hitsProxy := s.component == nil || s.component == s.machine.Proxy
	return s.kind.name == starvation && s.lingers > harmless && hitsProxy && s.group.Holder() == s.machine
}

// interruptsRepair reports whether a size limit at the master keeps one of two replicas loading the snapshot of a repair.
// That replica ails too. With write-acks 1 the other may lack an acknowledged write, so the sentinels keep the master.
// The repair may begin in the first second of the fault, because the sentinels need longer than that to detect it.
func interruptsRepair(s *strike) bool {
	replicas := except(servers(s.group), s.machine)
	stillLoads := func(m *deploy.Machine) bool {
		began, unfinished := s.day.comparisons.repairing[m.NodeAddr()]
		return unfinished && began.Before(s.from.Add(time.Second)) && s.group.ReceivesSnapshot(m)
	}
	return s.kind.name == sizeLimit && s.machine == s.group.Master() && s.day.writeAcks == 1 &&
		len(replicas) == 2 && slices.ContainsFunc(replicas, stillLoads)
}

// survivesLossOf reports whether a whole group promises to take writes without a machine.
func survivesLossOf(g *deploy.Group, lost *deploy.Machine) bool {
	return len(g.Machines()) >= 3 && len(servers(g)) >= 2 && policyAllowsWrites(g, except(servers(g), lost))
}

// checkCopies checks that write-acks-policy strict acknowledges no write while too few nodes run.
func checkCopies(g *deploy.Group) error {
	running := slices.DeleteFunc(servers(g), func(m *deploy.Machine) bool { return !m.Node.Process().Runs() })
	if len(running) == 0 || len(running) > strictAcks(g) {
		return nil
	}
	if awaitService(g, running[0].Endpoint(), time.Second, smallWrite) == nil {
		return fmt.Errorf("copies: a write was acknowledged while %d nodes ran, with a strict write-acks of %d", len(running), strictAcks(g))
	}
	return nil
}

// strictAcks returns the number of replicas without which a group takes no write.
func strictAcks(g *deploy.Group) int {
	if g.Spec.Settings["write-acks-policy"] != "strict" {
		return 0
	}
	acks, _ := strconv.Atoi(g.Spec.Settings["sentinel.write-acks"])
	return acks
}

func policyAllowsWrites(g *deploy.Group, nodes []*deploy.Machine) bool {
	return strictAcks(g) == 0 || len(nodes) > strictAcks(g) && (g.Spec.Zones == 0 || deploy.SpanZones(nodes))
}

// forAll runs a check for all cases at once.
func forAll[T any](cases []T, check func(T) error) error {
	failures := make([]error, len(cases))
	var waiting sync.WaitGroup
	for i, c := range cases {
		waiting.Go(func() { failures[i] = check(c) })
	}
	waiting.Wait()
	return errors.Join(failures...)
}

// awaitService sends new clients until one is served. Each waits for as long as the limit allows.
func awaitService(g *deploy.Group, addr string, limit time.Duration, request []string) error {
	var visitors sync.WaitGroup
	ctx, stop := context.WithTimeout(context.Background(), limit)
	defer stop()
	served, problem := false, error(nil)
	for ctx.Err() == nil {
		visitors.Go(func() {
			if err := visit(ctx, g, addr, request); err == nil {
				served = true
				stop()
			} else if problem == nil || !errors.Is(err, context.DeadlineExceeded) {
				problem = err
			}
		})
		poll.Sleep(ctx, visitEvery)
	}
	if visitors.Wait(); !served {
		return fmt.Errorf("no %s was served at %s for %v: %w", request[0], addr, limit, problem)
	}
	return nil
}

func visit(ctx context.Context, g *deploy.Group, addr string, request []string) error {
	_, err := call(ctx, g, addr, request)
	return err
}

// call sends a request on a connection of its own.
func call(ctx context.Context, g *deploy.Group, addr string, request []string) (resp.Value, error) {
	conn, err := client.Dial(ctx, addr, client.Options{Password: g.Spec.Password})
	if err != nil {
		return resp.Value{}, err
	}
	defer conn.Close()
	return conn.Do(ctx, request...)
}
