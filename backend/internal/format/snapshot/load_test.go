package snapshot

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/internal/pacing"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
)

// loadedEngine runs commands back to back in simulated time. A snapshot gets the lock when one of them ends.
type loadedEngine struct {
	*testEngine
	length time.Duration // of a command
	adds   int           // keys that it adds

	commands, added int
	free, locked    time.Time // when the snapshot last released and took the lock
	longest         time.Duration
}

func (e *loadedEngine) Lock() {
	passed := int(time.Since(e.free)/e.length) + 1
	time.Sleep(time.Until(e.free.Add(time.Duration(passed) * e.length)))
	e.commands += passed
	e.add(passed * e.adds)
	e.locked = time.Now()
}

func (e *loadedEngine) Unlock() {
	e.free = time.Now()
	e.longest = max(e.longest, e.free.Sub(e.locked))
}

func (e *loadedEngine) CommandTime() int64 { return int64(e.commands) * int64(e.length) }

func (e *loadedEngine) add(keys int) {
	for range keys {
		_ = e.data.DB(0).Set(fmt.Append(nil, e.added), nil, store.NoExpire)
		e.added++
	}
}

// slowEncoder takes keyTime of simulated time for each key.
type slowEncoder struct {
	Encoder
	keys int
}

const keyTime = time.Microsecond

func (e *slowEncoder) Entry(int, []byte, store.Value, int64) error {
	const together = 10
	if e.keys++; e.keys%together == 0 {
		time.Sleep(together * keyTime)
	}
	return nil
}

// Saves, rewrites and the backup call Take, full resyncs TakeForReplica, and comparisons Inspect.
func TestSnapshotsFinishUnderAnyLoad(t *testing.T) {
	const keys = 20_000
	const work = keys * keyTime
	kinds := map[string]func(*testing.T, *Snapshotter, Encoder) error{
		"Take": func(t *testing.T, s *Snapshotter, enc Encoder) error {
			return s.Take(t.Context(), enc, noInfo, io.Discard)
		},
		"TakeForReplica": func(t *testing.T, s *Snapshotter, enc Encoder) error {
			return s.TakeForReplica(t.Context(), enc, noInfo, io.Discard)
		},
		"Inspect": func(t *testing.T, s *Snapshotter, enc Encoder) error {
			finish, err := s.Inspect(t.Context(), enc, noInfo())
			if err != nil {
				return err
			}
			return finish()
		},
	}
	for _, load := range []struct {
		name    string
		length  time.Duration
		adds    int
		most    time.Duration // the commands that run meanwhile, in all
		longest time.Duration // turn of the snapshot
	}{
		{"many clients with short commands", 20 * time.Microsecond, 0, 25 * work, 2 * pacing.MinTurn},
		{"deep pipelines", 2 * time.Millisecond, 0, 25 * work, 2 * time.Millisecond},
		{"scripts", 30 * time.Millisecond, 0, 9 * work, 11 * time.Millisecond},
		{"long scripts", time.Second, 0, 2 * time.Second, work},
		{"an import by short commands", 20 * time.Microsecond, 20, 3 * work, 4 * time.Millisecond},
		{"an import by pipelines", 2 * time.Millisecond, 2000, 3 * work, 7 * time.Millisecond},
		{"an import by scripts", 10 * time.Millisecond, 10_000, 3 * work, 31 * time.Millisecond},
	} {
		for kind, take := range kinds {
			t.Run(kind+" beside "+load.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					e := &loadedEngine{testEngine: newTestEngine(t), length: load.length, adds: load.adds, free: time.Now()}
					e.add(keys)
					enc := &slowEncoder{Encoder: rdb.NewWriter(false)}
					if err := take(t, New(e), enc); err != nil || enc.keys < keys {
						t.Fatalf("%d keys: %v", enc.keys, err)
					}
					if got := time.Duration(e.CommandTime()); got > load.most {
						t.Errorf("commands ran for %v, want at most %v; %d keys grew to %d", got, load.most, enc.keys, e.added)
					}
					if e.longest > load.longest {
						t.Errorf("a turn took %v, want at most %v", e.longest, load.longest)
					}
				})
			})
		}
	}
}
