package backup

import (
	"io"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/conf"
)

func TestPacerKeepsItsRateUntilUrgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		urgent := false
		p := pacer{urgent: func() bool { return urgent }}
		expect := func(when string, want time.Duration) {
			began := time.Now()
			for range 1000 {
				p.pace(1, 100)
			}
			if took := time.Since(began); took != want {
				t.Errorf("%s, the bytes took %v, want %v", when, took, want)
			}
		}
		expect("at first", 10*time.Second)
		time.Sleep(time.Minute)
		expect("after a delay", 10*time.Second)
		urgent = true
		expect("while urgent", 0)
		urgent = false
		expect("afterwards", 0)
	})
}

func TestOnlyASnapshotThatNobodyAwaitsIsPaced(t *testing.T) {
	for name, change := range map[string]func(*term, *snapshotFile){
		"scheduled":    func(*term, *snapshotFile) {},
		"the first":    func(m *term, _ *snapshotFile) { m.chain.snapshot = "" },
		"before a gap": func(m *term, _ *snapshotFile) { m.chain = nil },
		"requested":    func(m *term, _ *snapshotFile) { m.snapshots.wanted = 1 },
		"for new keys": func(m *term, _ *snapshotFile) { m.snapshots.newKeys = true },
		"at shutdown":  func(m *term, _ *snapshotFile) { m.Stopped = true },
		"failing":      func(m *term, _ *snapshotFile) { m.snapshots.err = io.ErrShortWrite },
		"late":         func(_ *term, f *snapshotFile) { f.taken = f.taken.Add(-2 * maxPaced) },
	} {
		state := &engine.State{Settings: conf.Of(conf.Default[conf.NodeConfig]())}
		m := &term{Uploader: &Uploader{Deps: Deps{State: state}}, chain: &chain{snapshot: "stored"}}
		f := &snapshotFile{chain: m.chain, taken: time.Now()}
		change(m, f)
		if urgent := m.urgency(f)(); urgent == (name == "scheduled") {
			t.Errorf("%s: urgent is %v", name, urgent)
		}
	}
}

// stalledEngine is a snapshot.Engine whose snapshots get no further than their first step.
type stalledEngine struct {
	sync.Mutex
	data *store.Store
}

func (e *stalledEngine) Store() (*store.Store, error) { return e.data, nil }
func (*stalledEngine) CommandTime() int64             { return 0 }
func (*stalledEngine) Room() int                      { return 64 << 20 }
func (*stalledEngine) Dir() string                    { return "" }
func (*stalledEngine) KeyDelay() time.Duration        { return time.Hour }
func (*stalledEngine) Pressure() float64              { return 0 }

func TestAWalkThatHoldsSomethingUpIsNotPaced(t *testing.T) {
	const keys, size = 10_000, 100 // more keys than a flush frees at once, and nearly twice maxChanged
	for name, c := range map[string]struct {
		overwrites                                             []int // before each pause, the number of keys that have been overwritten
		queued, flushBefore, flush, noFsync, uploading, urgent bool
	}{
		"nothing":          {},
		"slow overwrites":  {overwrites: []int{keys / 3, 2 * keys / 3, keys}},
		"fast overwrites":  {overwrites: []int{keys}, urgent: true},
		"another snapshot": {queued: true, urgent: true},
		"a flush":          {flush: true, urgent: true},
		"an earlier flush": {flushBefore: true, urgent: true},
		"fsync":            {noFsync: true, urgent: true},
		"after the walk":   {overwrites: []int{keys}, queued: true, flush: true, noFsync: true, uploading: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			data, err := store.New(2)
			if err != nil {
				t.Fatal(err)
			}
			var takers sync.WaitGroup
			t.Cleanup(func() { takers.Wait(); data.Close() })
			write := func(db, n int) {
				for i := range n {
					if err := data.DB(db).Set([]byte(strconv.Itoa(i)), make([]byte, size), store.NoExpire); err != nil {
						t.Fatal(err)
					}
				}
			}
			cfg := conf.Default[conf.NodeConfig]()
			cfg.NoFsyncOnRewrite = c.noFsync
			deps := Deps{State: &engine.State{Settings: conf.Of(cfg), Store: data}, Snapshots: snapshot.New(&stalledEngine{data: data})}
			take := func() {
				takers.Go(func() {
					_ = deps.Snapshots.Take(t.Context(), rdb.NewWriter(false), func() rdb.Info { return rdb.Info{} }, io.Discard)
				})
				synctest.Wait()
			}
			m := &term{Uploader: &Uploader{Deps: deps}, chain: &chain{snapshot: "stored"}}
			if !c.uploading {
				m.snapshots.cancel = func() {}
			}
			ask, urgent := m.urgency(&snapshotFile{chain: m.chain, taken: time.Now()}), false
			if write(0, keys); c.flushBefore {
				write(1, keys)
				data.DB(1).Flush()
			}
			if take(); c.queued {
				take()
			}
			for _, n := range c.overwrites {
				write(0, n)
				urgent = urgent || ask()
			}
			if c.flush {
				data.DB(0).Flush()
			}
			if urgent = urgent || ask(); urgent != c.urgent {
				t.Errorf("%s: urgent is %v", name, urgent)
			}
		})
	}
}

func TestOldLargeValuesEndThePacing(t *testing.T) {
	key := []byte("large")
	for name, c := range map[string]struct {
		size              int
		overwrite, urgent bool
	}{
		"frozen by the walk": {size: 2 * maxPending},
		"a small old value":  {size: maxPending / 2, overwrite: true},
		"a large old value":  {size: 2 * maxPending, overwrite: true, urgent: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			data, err := store.New(1)
			if err != nil {
				t.Fatal(err)
			}
			defer data.Close()
			write := func(size int) {
				if err := data.DB(0).Set(key, make([]byte, size), store.NoExpire); err != nil {
					t.Fatal(err)
				}
			}
			write(c.size)
			walk, err := data.StartWalk(func(int, []byte, store.Value, int64) error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			frozen := walk.FreezeLarge(idleReader{}, 64<<20)
			if _, err := walk.Step(1 << 20); err != nil || frozen.Len() != 1 {
				t.Fatalf("%d frozen keys, error %v", frozen.Len(), err)
			}
			if c.overwrite {
				write(1)
			}
			state := &engine.State{Settings: conf.Of(conf.Default[conf.NodeConfig]()), Store: data}
			m := &term{Uploader: &Uploader{Deps: Deps{State: state, Snapshots: snapshot.New(nil)}}, chain: &chain{snapshot: "stored"}}
			m.snapshots.cancel = func() {}
			if urgent := m.urgency(&snapshotFile{chain: m.chain, taken: time.Now()})(); urgent != c.urgent {
				t.Errorf("%s: urgent is %v", name, urgent)
			}
		})
	}
}

// idleReader is a store.FrozenReader that reads nothing, like a snapshot during a pause.
type idleReader struct{}

func (idleReader) Pace(int)   {}
func (idleReader) Assist(int) {}
