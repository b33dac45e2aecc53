package failover

import (
	"testing"

	"holdfast/election/internal/group"
)

const followsAnyEpoch fault = "a replica follows a master of an earlier epoch than its FOLLOW names"

// misledFailover cuts the master off from the sentinels. For a while, the address of whichever node replaces it
// leads the other replica back to the old master, as an outdated DNS answer does.
func (w *world) misledFailover() {
	w.settle()
	w.run(w.r.IntN(100))
	old := w.group().Master.Addr
	w.misled = map[string]string{}
	for _, addr := range modelAddrs {
		w.misled[addr] = old
	}
	w.maroon(w.nodes[old])
	w.run(400 + w.r.IntN(200)) // the new leader first waits for the read time
	w.misled = nil
	for _, n := range w.nodes {
		n.cut()
	}
	w.run(200)
	w.heal()
	w.settle()
}

func TestModelReplicaMisledToTheOldMaster(t *testing.T) {
	play := func(seed uint64, f fault) (came violation) {
		if f != "" {
			defer func() { came, _ = recover().(violation) }()
		}
		w := newWorld(t, seed, group.Settings{WriteAcks: 1, Strict: true})
		w.fault = f
		w.misledFailover()
		if w.losses > 0 {
			w.fail("%d losses were announced", w.losses)
		}
		return ""
	}
	for seed := range uint64(few()) {
		play(seed, "")
	}
	for seed := range uint64(100) {
		if v := play(seed, followsAnyEpoch); v != "" {
			t.Logf("without the rule, seed %d: %s", seed, v)
			return
		}
	}
	t.Errorf("nothing comes of it if %s", followsAnyEpoch)
}
