package consensus

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// simulated runs a test on a simulated clock, so that a busy machine causes no timeout.
func simulated(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the last requests time out
		test(t)
	})
}

// follower is a real member whose leader is played by the test. Each entry's data is its term.
type follower struct {
	*voter
	term     uint64 // the leader's
	list     *list
	diverged atomic.Bool
}

var leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("s2"), Addr: []byte("s2")}

// newFollower returns a member that has uncommitted entries of term 2 up to last, and a leader of term 3.
func newFollower(t *testing.T, last uint64) *follower {
	f := &follower{voter: newVoter(t), term: 2}
	f.cfg.Fail = func(error) { f.diverged.Store(true) }
	f.restart()
	f.mustAccept(position{1, 1}, last-1, 0)
	f.term = 3
	return f
}

func (f *follower) restart() {
	f.cutPower()
	f.disk, f.list = new(volatileDisk), new(list)
	var err error
	f.node, err = Open(f.cfg, f.list)
	noError(f.t, err)
	f.node.StandBack(true)
}

// accepts sends count entries after the previous one.
func (f *follower) accepts(previous position, count, commit uint64) bool {
	req := &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: f.term, PrevLogEntry: previous.index, PrevLogTerm: previous.term, LeaderCommitIndex: commit}
	for i := range count {
		req.Entries = append(req.Entries, &raft.Log{Index: previous.index + 1 + i, Term: f.term, Data: fmt.Append(nil, f.term)})
	}
	var resp raft.AppendEntriesResponse
	noError(f.t, f.rivals["s2"].AppendEntries("s1", "s1", req, &resp))
	return resp.Success
}

func (f *follower) mustAccept(previous position, count, commit uint64) {
	f.t.Helper()
	if !f.accepts(previous, count, commit) {
		f.t.Fatalf("%d entries after %v are refused", count, previous)
	}
}

const snapshotState = "snapshot"

// install sends a snapshot whose members were listed by its last entry.
func (f *follower) install(p position) error {
	return f.installFrom(p, strings.NewReader(snapshotState))
}

func (f *follower) installFrom(p position, state io.Reader) error {
	req := &raft.InstallSnapshotRequest{RPCHeader: leaderHeader, SnapshotVersion: raft.SnapshotVersionMax, Term: f.term,
		LastLogIndex: p.index, LastLogTerm: p.term, Size: int64(len(snapshotState)),
		Configuration: raft.EncodeConfiguration(configurationOf(f.cfg.Members)), ConfigurationIndex: p.index}
	var resp raft.InstallSnapshotResponse
	if err := f.rivals["s2"].InstallSnapshot("s1", "s1", req, &resp, state); err != nil || resp.Success {
		return err
	}
	return errors.New("the snapshot is refused")
}

func (f *follower) wantApplied(want ...string) {
	f.t.Helper()
	synctest.Wait()
	if got, _ := f.list.get(); !slices.Equal(got, want) || f.diverged.Load() {
		f.t.Fatalf("it has applied %q, want %q (diverged: %t)", got, want, f.diverged.Load())
	}
}

// wantLog checks the ends of the log, in memory and on disk. They are 0 if it is empty.
func (f *follower) wantLog(first, last uint64) {
	f.t.Helper()
	noError(f.t, f.node.store.sync())
	oldest, _ := f.node.store.FirstIndex()
	newest, _ := f.node.store.LastIndex()
	_, stored, err := f.node.store.file.read()
	if err != nil || oldest != first || newest != last || uint64(len(stored)) != last+1-max(first, 1) {
		f.t.Fatalf("the log has entries %d to %d, want %d to %d; the file has %d (%v)", oldest, newest, first, last, len(stored), err)
	}
}

func TestLogContinuesAnInstalledSnapshot(t *testing.T) {
	snapshot := position{trailingLogs + 10, 3}
	ways := map[string]func(*follower){
		"plain":   func(f *follower) { noError(f.t, f.install(snapshot)) },
		"restart": func(f *follower) { noError(f.t, f.install(snapshot)); f.restart() },
		"own snapshot": func(f *follower) {
			noError(f.t, f.install(snapshot))
			time.Sleep(time.Second) // snapshots are named after the time
			noError(f.t, f.node.raft.Snapshot().Error())
		},
		"power cut": func(f *follower) { // between the snapshot and the deletion of the entries
			f.mustAccept(position{}, 0, 0) // the new term must be on disk before the snapshot
			noError(f.t, f.node.store.sync())
			f.disk.off.Store(true)
			if f.install(snapshot) == nil {
				f.t.Error("the snapshot is confirmed before the deletion is on disk")
			}
			f.restart()
		},
	}
	for _, stale := range []uint64{1, 2, snapshot.index - 1, snapshot.index, snapshot.index + 5} {
		for name, install := range ways {
			t.Run(fmt.Sprint(stale, ",", name), func(t *testing.T) {
				simulated(t, func(t *testing.T) {
					f := newFollower(t, stale)
					install(f)
					if stale > snapshot.index {
						f.wantLog(snapshot.index+1, stale)
					} else {
						f.wantLog(0, 0)
					}
					if f.node.greeting().New() || f.node.Identity().ListedAt != snapshot.index {
						t.Errorf("it greets with %+v, and is %+v", f.node.greeting(), f.node.Identity())
					}
					if f.accepts(position{snapshot.index, 1}, 1, 0) {
						t.Error("entries that continue another log are accepted")
					}
					f.mustAccept(snapshot, 0, snapshot.index+5)
					f.wantApplied(snapshotState)
					for range 2 { // the first reply is lost
						f.mustAccept(snapshot, 2, snapshot.index+5)
					}
					f.wantApplied(snapshotState, "3", "3")
					f.wantLog(snapshot.index+1, snapshot.index+2)
				})
			})
		}
	}
}

// The leader may have counted the entries after the snapshot.
func TestInstalledSnapshotKeepsLaterEntries(t *testing.T) {
	simulated(t, func(t *testing.T) {
		f := newFollower(t, 12)
		noError(t, f.install(position{10, 2}))
		f.restart()
		f.mustAccept(position{12, 2}, 1, 13)
		f.wantApplied(snapshotState, "2", "2", "3")
	})
}

func TestLateSnapshotUndoesNothing(t *testing.T) {
	simulated(t, func(t *testing.T) {
		f := newFollower(t, 1)
		for _, p := range []position{{5, 3}, {10, 3}} {
			if noError(t, f.install(p)); f.node.Identity().ListedAt != p.index {
				t.Errorf("after snapshot %v, the member is %+v", p, f.node.Identity())
			}
		}
		f.mustAccept(position{10, 3}, 1, 11)
		time.Sleep(time.Second)
		noError(t, errors.Join(f.install(position{10, 3}), f.install(position{5, 3})))
		f.wantApplied(snapshotState, "3")
	})
}

func TestAppliedEntriesAfterASnapshotAreNotReplaced(t *testing.T) {
	simulated(t, func(t *testing.T) {
		f, snapshot := newFollower(t, 1), position{10, 3}
		noError(t, f.install(snapshot))
		f.mustAccept(snapshot, trailingLogs+1, snapshot.index+1)
		f.term++
		if f.accepts(snapshot, 1, 0) || !f.diverged.Swap(false) {
			t.Error("an applied entry was replaced silently")
		}
		synctest.Wait()
		noError(t, f.node.raft.Snapshot().Error()) // its compaction begins at the same entry
		f.wantApplied(snapshotState, "3")
		f.wantLog(snapshot.index+2, snapshot.index+trailingLogs+1)
	})
}

func TestMemberVotesWhileASnapshotIsStuck(t *testing.T) {
	simulated(t, func(t *testing.T) {
		f := newFollower(t, 2)
		state, sender := io.Pipe()
		defer sender.Close()
		if f.installFrom(position{10, 3}, state) == nil {
			t.Fatal("a snapshot without a state was installed")
		}
		if !f.ask("s3", 4, 4) {
			t.Error("the vote is refused")
		}
	})
}

// A former leader has one entry that was never committed, at the end of the first batch for an empty member. It gets a
// snapshot, and leads again.
func TestUncommittedEntryBelowASnapshotIsNotPassedOn(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c := newTrio(t)
		old := c.commit("first")
		for old.raft.LastIndex() < maxEntries {
			c.commit("shared")
		}
		one, other := c.followersOf(old)
		c.network.Cut(old.addr, one.addr)
		c.network.Cut(old.addr, other.addr)
		_ = propose(old, "uncommitted")
		c.stop(old.ID())
		c.network.Heal(old.addr, one.addr)
		c.network.Heal(old.addr, other.addr)
		for range trailingLogs + 10 {
			c.commit("missed")
		}
		for _, n := range []*Node{one, other} {
			c.commitOn(n.ID(), "applied by "+n.ID())
			noError(t, n.raft.Snapshot().Error())
		}
		c.must("no request for the entry's index is left", (*Node).StepDown)
		c.start(old.ID())
		c.commitOn(old.ID(), "caught up")
		c.must("the old leader leads", func(leader *Node) error { return leader.Transfer(old.ID()) })
		c.stop(one.ID())
		c.dirs[one.ID()] = t.TempDir()
		seen := new(unforgetting)
		n, err := Open(c.config(one.ID()), seen)
		noError(t, err)
		c.nodes[one.ID()], c.lists[one.ID()] = n, &seen.list
		if got := c.commitOn(one.ID(), "last"); slices.Contains(got, "uncommitted") || c.leader().ID() != old.ID() {
			t.Errorf("%s leads, and the empty member has applied %q", c.leader().ID(), got)
		}
	})
}

// unforgetting collects all entries that were ever applied.
type unforgetting struct{ list }

func (*unforgetting) Restore([]byte) error { return nil }

func TestUnfinishedSnapshotsAreRemoved(t *testing.T) {
	simulated(t, func(t *testing.T) {
		f := newFollower(t, 1)
		folder := filepath.Join(f.cfg.Dir, "snapshots")
		wantNone := func(after string) {
			if left, _ := filepath.Glob(filepath.Join(folder, "*.tmp")); left != nil {
				t.Errorf("after %s, %q is left", after, left)
			}
		}
		name := fmt.Sprintf(snapshotPrefix+"%d", 3, 10, time.Now().UnixMilli()) // the clock stands still
		for step, obstacle := range map[string]string{"a failed creation": name + ".tmp/state.bin", "a failed rename": name + "/in the way"} {
			noError(t, os.MkdirAll(filepath.Join(folder, obstacle), 0o700))
			if f.install(position{10, 3}) == nil {
				t.Fatalf("the snapshot was installed despite %s", step)
			}
			wantNone(step)
		}
		noError(t, errors.Join(os.RemoveAll(filepath.Join(folder, name)), os.Mkdir(filepath.Join(folder, name+".tmp"), 0o700)))
		f.restart()
		wantNone("a start")
	})
}
