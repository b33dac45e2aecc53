package snapshot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// testEngine is a store that nobody else uses.
type testEngine struct {
	sync.Mutex
	data  *store.Store
	dir   string
	room  int
	delay time.Duration
}

func newTestEngine(t *testing.T) *testEngine {
	t.Helper()
	data, err := store.New(16)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(data.Close)
	return &testEngine{data: data, dir: t.TempDir(), room: 64 << 20}
}

func (e *testEngine) Store() (*store.Store, error) { return e.data, nil }
func (e *testEngine) CommandTime() int64           { return 0 }
func (e *testEngine) Room() int                    { return e.room }
func (e *testEngine) Dir() string                  { return e.dir }
func (e *testEngine) KeyDelay() time.Duration      { return e.delay }
func (e *testEngine) Pressure() float64            { return 0 }

func noInfo() rdb.Info { return rdb.Info{} }

// A snapshot that is given up just when it begins does not stand in the way of the next one.
func TestSnapshotGivenUpAtItsBeginning(t *testing.T) {
	e := newTestEngine(t)
	if err := e.data.DB(0).Set([]byte("key"), []byte("value"), store.NoExpire); err != nil {
		t.Fatal(err)
	}
	s := New(e)
	ctx, giveUp := context.WithCancel(context.Background())
	begun := func() rdb.Info { giveUp(); return rdb.Info{} }
	if err := s.Take(ctx, rdb.NewWriter(true), begun, io.Discard); !errors.Is(err, context.Canceled) {
		t.Fatalf("the first ended with %v", err)
	}
	never := func() rdb.Info { t.Error("began a snapshot that nobody waits for"); return rdb.Info{} }
	if err := s.Take(ctx, rdb.NewWriter(true), never, io.Discard); !errors.Is(err, context.Canceled) {
		t.Fatalf("the second ended with %v", err)
	}
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	if err := s.Take(ctx, rdb.NewWriter(true), noInfo, io.Discard); err != nil {
		t.Errorf("the third ended with %v", err)
	}
}

// A snapshot leaves the engine to commands as far as they use it, but not when the replicas
// that wait for it cannot wait much longer.
func TestPause(t *testing.T) {
	const held = time.Millisecond
	for _, c := range []struct {
		name        string
		busy        float64
		forReplicas bool
		pressure    float64
		want        time.Duration
	}{
		{"no commands", 0, false, 0, 0},
		{"some commands", busyLoop / 8, false, 0, 3 * held / 8},
		{"many commands", busyLoop / 2, false, 0, 6 * held},
		{"a loop at its limit", busyLoop, false, 0, restFactor * held},
		{"several loops", 0.9, false, 0, restFactor * held},
		{"a replica waits", busyLoop, true, 0, restFactorReplica * held},
		{"its buffer grows", busyLoop, true, 0.25, restFactorReplica * held / 2},
		{"replicas about to be dropped", busyLoop, true, 0.5, 0},
		{"replicas past their limit", busyLoop, true, 1, 0},
	} {
		if got := pause(held, c.busy, c.forReplicas, c.pressure); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// A snapshot of values that are larger than the room in memory is complete, and leaves no file
// behind.
func TestSnapshotOfValuesThatDoNotFitTwice(t *testing.T) {
	e := newTestEngine(t)
	e.room = 4 << 20
	db := e.data.DB(0)
	large := bytes.Repeat([]byte("0123456789abcdef"), 1<<20) // 16 MiB
	if err := db.Set([]byte("string"), large, store.NoExpire); err != nil {
		t.Fatal(err)
	}
	set, err := db.MakeSet([]byte("set"), []byte("x"), 1)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 200_000 {
		set.Add(types.AppendInt([]byte("a member with a long name, number "), int64(i)))
	}
	set.Done(true)
	var file bytes.Buffer
	s := New(e)
	if err := s.Take(context.Background(), rdb.NewWriter(true), noInfo, &file); err != nil {
		t.Fatal(err)
	}
	fresh, err := store.New(16)
	if err != nil {
		t.Fatal(err)
	}
	defer fresh.Close()
	if _, err := rdb.LoadWhole(&file, fresh, rdb.Watch{}); err != nil {
		t.Fatal(err)
	}
	if fresh.Digest() != e.data.Digest() {
		t.Error("the snapshot has other data")
	}
	if files, _ := os.ReadDir(e.dir); len(files) > 0 {
		t.Errorf("%s is left", files[0].Name())
	}
	file.Reset()
	if err := s.Take(context.Background(), NewCommandWriter(false), noInfo, &file); err != nil {
		t.Fatal(err)
	}
	if part := append([]byte("$262144\r\n"), large[:256<<10]...); bytes.Count(file.Bytes(), part) != 64 {
		t.Error("the commands do not hold the string in 64 parts")
	}
}

type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) { f(); return len(p), nil }

// A snapshot that fails in the middle of a large key says why, and reads no further: after a full
// resync that memory is gone.
func TestSnapshotFailsWithinLargeKey(t *testing.T) {
	key, value := []byte("k"), make([]byte, 16<<20)
	for want, fault := range map[string]func(e *testEngine) error{
		"the data was replaced": func(e *testEngine) error {
			e.data.Close()
			e.data = newTestEngine(t).data
			return nil
		},
		"temp-spill": func(e *testEngine) error {
			gone := os.Remove(e.dir)
			_, err := e.data.DB(0).SetRange(key, len(value)/2, value[len(value)/2:])
			return errors.Join(gone, err)
		},
	} {
		e := newTestEngine(t)
		e.room, e.delay = 1<<20, 1 // one slice in each step
		if err := e.data.DB(0).Set(key, value, store.NoExpire); err != nil {
			t.Fatal(err)
		}
		receiver := writerFunc(sync.OnceFunc(func() {
			if err := fault(e); err != nil {
				t.Fatal(err)
			}
		}))
		err := New(e).Take(t.Context(), rdb.NewWriter(false), noInfo, receiver)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ended with %v, want %q", err, want)
		}
	}
}

func TestSyncedWriter(t *testing.T) {
	f := new(countedFile)
	w := SyncedWriter{File: f}
	for range 9 {
		if _, err := w.Write(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	if w.Size != 9<<20 || f.syncs != 2 {
		t.Errorf("%d bytes, %d syncs", w.Size, f.syncs)
	}
}

type countedFile struct{ syncs int }

func (f *countedFile) Write(p []byte) (int, error) { return len(p), nil }
func (f *countedFile) Sync() error                 { f.syncs++; return nil }
