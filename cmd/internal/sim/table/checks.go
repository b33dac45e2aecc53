package main

import (
	"bytes"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// watch inspects every node and endpoint until the trial ends, most often those of the victim.
func (t *trial) watch() {
	for _, m := range t.group.Machines() {
		pause := time.Second
		if m == t.victim {
			pause /= 5
		}
		for _, addr := range []string{m.NodeAddr(), m.Endpoint()} {
			go func() {
				for ; ; time.Sleep(pause) {
					if count, err := t.inspect(addr); err == nil {
						if addr == m.Endpoint() {
							t.missed = max(t.missed, t.written-count)
						}
						t.checkLogins(addr)
					}
				}
			}()
		}
	}
	for ; ; time.Sleep(100 * time.Millisecond) {
		must(t.group.CheckEpochs())
	}
}

// checkCopies checks that all nodes and endpoints of the whole group answer, and agree.
func (t *trial) checkCopies() {
	must(t.group.CheckReplicas())
	var counts []int
	for _, m := range t.group.Machines() {
		for _, addr := range []string{m.NodeAddr(), m.Endpoint()} {
			count, err := t.inspect(addr)
			must(err)
			t.checkLogins(addr)
			counts, t.missed = append(counts, count), max(t.missed, t.written-count)
		}
	}
	if slices.Min(counts) != slices.Max(counts) {
		fail("data: the nodes and endpoints have %d writes", counts)
	}
	if t.state.isSingle() && t.is(raftLog) {
		return // the tokens were only there
	}
	if !within(10*time.Second, func() bool {
		tokens, _ := t.victim.ReadFile(deploy.Dir + "/node/tokens")
		return bytes.Contains(tokens, []byte(`["web.2"]`))
	}) {
		fail("setup: the node does not store the valid token")
	}
}

// checkRepaired restarts the victim again, whose files must now be intact.
func (t *trial) checkRepaired() {
	logf("restarting %s again", t.victim.Name)
	time.Sleep(time.Second) // the metrics count whole seconds
	again := time.Now()
	t.restartVictim()
	if found := t.reportedSince(t.victim, again); len(found) > 0 {
		fail("whole: %s is still damaged at the next start", found)
	}
	t.checkCopies()
}

// outcome checks that a loss has a cause, and was announced.
func (t *trial) outcome() string {
	how := "healed by itself"
	if t.remedied {
		how = "needed the named remedy"
	}
	announced := slices.ContainsFunc(t.group.AnnouncedLosses(), t.struck.Before) || t.group.Discarded() != ""
	switch {
	case t.missed == 0:
		return how
	case t.missed > t.mayLose():
		fail("losses: %d of %d writes are lost, although an intact file had some of them", t.missed, t.written)
	case announced:
		return how + ", with an announced loss"
	case !t.isInvisible():
		fail("losses: %d of %d writes are lost without an announcement", t.missed, t.written)
	}
	return "unseen rollback"
}

// mayLose returns how many writes may be missing from all intact files and running nodes.
func (t *trial) mayLose() int {
	unwritten := t.crash && !t.durable && (t.state.isSingle() || t.restartAll && t.state != lowered)
	switch {
	case t.is(data) && t.state.isSingle():
		return t.written
	case t.is(data) && t.hasOnlyCopy(), unwritten:
		return t.written - t.settled
	}
	return 0
}

// mayBeRollback reports whether the damage can leave files that a node could have written.
func (c cell) mayBeRollback() bool {
	return c.is(growing) && slices.Contains([]kernel.Damage{kernel.Cut, kernel.Empty, kernel.Older}, c.damage) ||
		!c.state.hasLog() && (c.damage == kernel.Older || c.damage == kernel.Missing)
}

// isInvisible reports whether no machine can know of the lost writes. A clean stop records the position, and the
// replicas of a lowered group have the settled writes.
func (t *trial) isInvisible() bool {
	lastBatch := t.looksTorn() && t.missed <= maxBatch
	return (t.mayBeRollback() || lastBatch) && t.hasOnlyCopy() && t.crash && (t.state.isSingle() || bytes.Contains(t.content, []byte(value(t.settled))))
}
