package failover

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/group"
)

func newWorldWithFiles(t *testing.T, seed uint64, s group.Settings, files modelFiles) *world {
	w := newWorld(t, seed, s)
	w.files, w.level = files, group.LevelProgress
	return w
}

// lower takes the replicas away, and lets the master acknowledge some writes alone.
func (w *world) lower(replicas ...*modelNode) {
	for _, n := range replicas {
		if w.r.IntN(2) == 0 {
			n.frozen = true
		} else {
			killAll(n)
		}
	}
	w.until(3000, "N falls", func() bool { return w.group().Holders.N == 0 })
	answered := len(w.acknowledged)
	w.until(3000, "writes are answered", func() bool { return len(w.acknowledged) > answered+5 })
}

func (n *modelNode) comeBack() {
	if n.frozen = false; !n.alive {
		n.start()
	}
}

// The master fails after it has acknowledged writes alone, in every way and with every kind of file.
func TestModelLoweredGroup(t *testing.T) {
	crash := func(n *modelNode) { killAll(n) }
	for name, c := range map[string]struct {
		files        modelFiles
		noFsync      bool
		end          func(*modelNode)
		proves, loss bool // whether the returning master is enough, and whether a loss is announced
	}{
		"freeze":                  {end: func(n *modelNode) { n.frozen = true }, proves: true},
		"crash":                   {files: logs, end: crash, proves: true},
		"power cut":               {files: logs, end: (*modelNode).cutPower, proves: true},
		"crash without fsync":     {files: logs, noFsync: true, end: crash, proves: true},
		"power cut without fsync": {files: logs, noFsync: true, end: (*modelNode).cutPower, proves: true, loss: true},
		"lost disk":               {files: logs, end: (*modelNode).loseDisk, loss: true},
		"crash with a snapshot":   {files: snapshots, end: crash, loss: true},
		"crash without any files": {end: crash, loss: true},
	} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1}, c.files)
				w.noFsync = c.noFsync
				master, first, second := w.cast()
				w.lower(first, second)
				serves := w.servesAfter(w.group().Epoch)
				waits := func(why string) {
					w.run(1000)
					w.until(1000, why, func() bool {
						return !serves() && strings.Contains(w.group().Reason, why) && strings.Contains(w.group().Reason, "FORCE")
					})
				}
				c.end(master)
				first.comeBack()
				if seed%2 == 0 {
					w.elect()
				}
				waits("waiting for the last master")
				if master.comeBack(); !c.proves {
					waits("waiting for replicas")
					second.comeBack()
				}
				w.until(3000, "a master serves", serves)
				if w.losses > 0 != c.loss {
					w.fail("%d losses were announced", w.losses)
				}
				w.heal()
				w.settle()
			})
		}
	}
}

// A master that returns empty is replaced by the last holder. The other replica, which left earlier, stays away.
func TestModelLoweredMasterReturnsEmpty(t *testing.T) {
	for seed := range uint64(4) {
		w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1}, logs)
		w.raiseDownAfter()
		master, last, earlier := w.cast()
		killAll(earlier)
		w.until(5000, "one holder is left", w.heldOnlyBy(last))
		w.run(50)
		last.frozen = true
		w.until(9000, "N falls", func() bool { return w.group().Holders.N == 0 })
		serves := w.servesAfter(w.group().Epoch)
		master.loseDisk()
		last.comeBack()
		if w.run(2500); serves() {
			w.fail("a master serves before the last one has returned")
		}
		master.start()
		if w.until(5000, "a master serves", serves); w.group().Master.Addr != last.addr || w.losses == 0 {
			w.fail("%s was chosen, and %d losses were announced", w.group().Master.Addr, w.losses)
		}
	}
}

// The master fails while the other nodes make their first copy.
func TestModelCrashWhileGrowing(t *testing.T) {
	for name, s := range map[string]group.Settings{"lowered": {WriteAcks: 1}, "write-acks 0": {}, "promotion = available": {WriteAcks: 1, Available: true}} {
		for _, returns := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", returns: ", returns), func(t *testing.T) {
				w := newWorldWithFiles(t, 1, s, logs)
				master, first, second := w.cast()
				first.loseDisk()
				second.loseDisk()
				w.lower()
				serves := w.servesAfter(w.group().Epoch)
				killAll(master)
				first.start()
				second.start()
				if w.run(900); serves() || !strings.Contains(w.group().Reason, "FORCE") {
					w.fail("serves: %v; reason %q", serves(), w.group().Reason)
				}
				switch {
				case returns:
					master.start()
				case !s.Available:
					w.apply(&group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForForce})
				}
				w.until(3000, "a master serves", serves)
				if chosen := w.group().Master.Addr; chosen == master.addr != returns {
					w.fail("%s was chosen", chosen)
				}
			})
		}
	}
}

// twoSteps is a history in which further faults strike while the group has not recovered from the first.
func (w *world) twoSteps() {
	for range 3 {
		_, first, second := w.cast()
		if w.r.IntN(3) > 0 {
			first.frozen = true
			w.run(w.r.IntN(2) * 200)
			w.lower(first, second)
		}
		for range 2 + w.r.IntN(5) {
			n := w.nodes[w.group().Master.Addr]
			if w.r.IntN(2) == 0 {
				n = w.nodes[w.addrs[w.r.IntN(len(w.addrs))]]
			}
			switch w.r.IntN(8) {
			case 0:
				n.loseDisk()
			case 1, 2:
				n.cutPower()
			case 3:
				w.disturb()
			case 4:
				n.comeBack()
			default:
				w.log("restart %s", n.addr)
				n.start()
			}
			w.run(w.r.IntN(1 << w.r.IntN(10)))
		}
		w.heal()
	}
	w.settle()
}

func TestModelFaultsInTwoSteps(t *testing.T) {
	for seed := range uint64(few()) {
		w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1 + int(seed%5/4)}, []modelFiles{logs, logs, snapshots, noFiles}[seed%4])
		w.slowLoads, w.noFsync = seed%3 == 0, seed%4 == 1
		w.twoSteps()
	}
}

func TestModelCatchesBrokenFiles(t *testing.T) {
	testkit.Long(t)
	for f, files := range map[fault]modelFiles{
		repliesBeforeWriting: logs, repliesBeforeSyncing: logs, recordsWithoutSync: logs, hidesPowerCuts: logs, trustsAnyFile: snapshots,
	} {
		breaks := func(seed uint64) (came violation) {
			defer func() {
				if v := recover(); v != nil {
					came = v.(violation)
				}
			}()
			w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1}, files)
			w.fault, w.noFsync = f, f != repliesBeforeSyncing // syncs would hide the other faults
			w.twoSteps()
			return ""
		}
		caught := false
		for seed := catchingSeeds[f]; seed < catchingSeeds[f]+1000 && !caught; seed++ {
			caught = strings.Contains(string(breaks(seed)), "lacks the answered write")
		}
		if !caught {
			t.Errorf("no history shows the fault: %s", f)
		}
	}
}
