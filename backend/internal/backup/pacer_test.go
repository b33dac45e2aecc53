package backup

import (
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/internal/engine"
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
