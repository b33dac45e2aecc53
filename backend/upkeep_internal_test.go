package backend

import (
	"fmt"
	"testing"
	"time"

	"holdfast/backend/internal/pacing"
	"holdfast/backend/internal/store"
)

// Each job has work for many short turns. Between commands that take seconds, it must get long ones instead.
func TestJobsFinishBetweenLongCommands(t *testing.T) {
	const keys, mostTurns = 1<<17 + 1, 8 // the last key makes the table grow
	fill := func(n *Node, expire int64) {
		for i := range keys {
			_ = n.Store.DB(0).Set(fmt.Append(nil, i), nil, expire)
		}
	}
	empty := func(n *Node) bool { return n.Store.Len() == 0 }
	rehashed := func(n *Node) bool { return !n.Store.Rehash(0) }
	for _, job := range []struct {
		name  string
		cause func(*Node)
		done  func(*Node) bool
	}{
		{"expiry", func(n *Node) { fill(n, 1) }, empty},
		{"expiry of fields", func(n *Node) {
			for i := range keys / 4 {
				execute(n, "HSETEX %d PX 1 FIELDS 1 %d v", i%100, i)
			}
		}, empty},
		{"eviction", func(n *Node) {
			fill(n, store.NoExpire)
			execute(n, "CONFIG SET maxmemory-policy allkeys-random maxmemory 1")
		}, empty},
		{"lazy freeing", func(n *Node) {
			fill(n, store.NoExpire)
			_ = n.Store.DB(1).Set([]byte("stays"), nil, store.NoExpire)
			n.Store.DB(0).Flush()
		}, func(n *Node) bool { return n.Store.PendingObjects() == 0 }},
		{"growing a table", func(n *Node) { fill(n, store.NoExpire) }, rehashed},
		{"shrinking a table", func(n *Node) {
			fill(n, store.NoExpire)
			n.Store.Rehash(2 * keys)
			for i := 0; i < keys && rehashed(n); i++ {
				n.Store.DB(0).Delete(fmt.Append(nil, i))
			}
		}, rehashed},
		{"compaction", func(n *Node) {
			fill(n, store.NoExpire)
			for i := 0; i < keys; i += 2 {
				n.Store.DB(0).Delete(fmt.Append(nil, i))
			}
			execute(n, "MEMORY PURGE")
		}, func(n *Node) bool { return !n.memory.Compactor.Busy() }},
	} {
		t.Run(job.name, func(t *testing.T) {
			n := atRest(t)
			n.Unit.Leads = true
			n.tick()
			job.cause(n)
			if job.done(n) {
				t.Fatal("the job has no work")
			}
			n.Tasks.Go(n.cron)
			n.Tasks.Go(n.upkeep.Run)
			n.Tasks.Go(n.memory.Compactor.Run)
			if turns := shortTurnsUntil(t, n, job.done); turns > mostTurns {
				t.Errorf("the job took %d short turns, want at most %d", turns, mostTurns)
			}
		})
	}
}

// shortTurnsUntil imitates long commands that run back to back until done returns true. It returns how often a job had a
// short turn between two of them. Long turns and cron ticks do not count, because a slower machine needs more of both.
func shortTurnsUntil(t *testing.T, n *Node, done func(*Node) bool) (turns int) {
	type progress struct {
		upkeep  int64
		compact store.CompactStats
	}
	var last progress
	var ticks int64
	released := time.Now()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		n.Mu.Lock()
		now, finished := progress{compact: n.Store.Stats.Compact}, done(n)
		if n.upkeep.Busy() {
			now.upkeep = n.timing.turns.Cron
		}
		if now != last && n.timing.turns.Count == ticks && time.Since(released) < pacing.MaxTurn/2 {
			turns++
		}
		last, ticks = now, n.timing.turns.Count
		time.Sleep(2 * time.Millisecond) // long enough for the mutex to pass to a job that waits
		n.CommandTime += 4 * pacing.MaxTurn
		released = time.Now()
		n.Mu.Unlock()
		if finished {
			return turns
		}
	}
	t.Fatalf("the job has not finished after %d short turns", turns)
	return turns
}

func TestBoostRisesOnlyWhileUpkeepFallsBehind(t *testing.T) {
	var b boost
	now := time.Now()
	for i, c := range []struct {
		after time.Duration
		left  backlog
		want  int
	}{
		{0, backlog{expiring: true, memory: 100}, 0},
		{boostPeriod / 2, backlog{expiring: true, memory: 200}, 0},
		{boostPeriod / 2, backlog{freeing: true, memory: 90}, 0},
		{boostPeriod, backlog{freeing: true, memory: 95}, 25},
		{boostPeriod, backlog{expiring: true, memory: 80}, 50},
		{boostPeriod, backlog{expiring: true, memory: 85}, 50},
		{boostPeriod, backlog{memory: 99}, 25},
	} {
		now = now.Add(c.after)
		if b.review(now, c.left); b.percent != c.want {
			t.Errorf("review %d: a boost of %d%%, want %d%%", i, b.percent, c.want)
		}
	}
}

func TestNodeRestsBesideLongLivedKeys(t *testing.T) {
	t.Parallel()
	for command, works := range map[string]bool{
		"SET k v EX 3600": false, "HSETEX h EX 3600 FIELDS 1 f v": false,
		"SET k v PX 1500": true, "HSETEX h PX 1500 FIELDS 1 f v": true,
	} {
		n := atRest(t)
		n.Unit.Leads = true
		n.tick()
		execute(n, "%s", command)
		n.expireSome()
		if n.Store.Len() != 1 || n.hasWork() != works {
			t.Errorf("after %s: %d keys, and work: %v", command, n.Store.Len(), n.hasWork())
		}
	}
}

// CommandTimeSoFar returns for how long commands have held the engine lock.
func (n *Node) CommandTimeSoFar() time.Duration {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.CommandTime
}
