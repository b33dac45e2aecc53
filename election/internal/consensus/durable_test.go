package consensus

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/consensus/memnet"
)

// faultyDisk calls a function before each write, which may wait or make the write fail.
type faultyDisk struct {
	disk
	before atomic.Pointer[func(values map[string][]byte, changes []logChange) error]
}

func (d *faultyDisk) write(values map[string][]byte, changes []logChange) error {
	if f := d.before.Load(); f != nil {
		if err := (*f)(values, changes); err != nil {
			return err
		}
	}
	return d.disk.write(values, changes)
}

func (d *faultyDisk) onWrite(f func(values map[string][]byte, changes []logChange) error) {
	d.before.Store(&f)
}

// stall holds all writes until resume is called, or the test ends.
func (d *faultyDisk) stall(t *testing.T) (resume func()) {
	stalled, resume := context.WithCancel(t.Context())
	d.onWrite(func(map[string][]byte, []logChange) error { <-stalled.Done(); return nil })
	return resume
}

const shortTimeout = 150 * time.Millisecond

// faultyTrio starts three members on sockets. prepare may give each disk a fault from the start.
func faultyTrio(t *testing.T, prepare func(id string, d *faultyDisk)) (*trio, map[string]*faultyDisk) {
	c, disks := emptyTrio(t), map[string]*faultyDisk{}
	c.network = nil
	for i := range c.members {
		c.members[i].Addr = freeport.Addr(t)
	}
	for _, m := range c.members {
		f := new(faultyDisk)
		disks[m.ID], c.wrapDisk = f, func(d disk) disk { f.disk = d; return f }
		if prepare != nil {
			prepare(m.ID, f)
		}
		c.open(m.ID, func(cfg *Config) { cfg.Timeout = shortTimeout })
	}
	return c, disks
}

// commit has whoever leads commit an entry, and returns that member.
func (c *trio) commit(entry string) (leader *Node) {
	c.t.Helper()
	testkit.Eventually(c.t, entry+" is committed", func() bool {
		leader = c.leader()
		return propose(leader, entry) == nil
	})
	return leader
}

// Each write takes longer than the longest election timeout.
func TestSlowDisksElectAndCommit(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, slow := range map[string][]string{"all": {"s1", "s2", "s3"}, "two": {"s1", "s3"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, _ := faultyTrio(t, func(id string, d *faultyDisk) {
				d.onWrite(func(values map[string][]byte, _ []logChange) error {
					if slices.Contains(slow, id) && values[string(addressKey)] == nil {
						time.Sleep(5 * shortTimeout / 2)
					}
					return nil
				})
			})
			c.stop(c.commit("one").ID())
			if !c.commit("two").Slow() {
				t.Error("the leader has not noticed that its commits are slow")
			}
			for id := range c.nodes {
				testkit.Eventually(t, id+" has both entries", func() bool {
					got, _ := c.lists[id].get()
					return slices.Equal(slices.Compact(got), []string{"one", "two"})
				})
			}
		})
	}
}

// With two of three members left, neither an entry nor a vote counts before it is on both disks.
func TestNothingCountsBeforeItIsOnDisk(t *testing.T) {
	t.Parallel()
	for _, stalls := range []string{"leader", "follower"} {
		t.Run(stalls, func(t *testing.T) {
			t.Parallel()
			c, disks := faultyTrio(t, nil)
			c.stop("s3")
			leader := c.commit("one")
			id := leader.ID()
			if stalls == "follower" {
				id = map[string]string{"s1": "s2", "s2": "s1"}[id]
			}
			resume := disks[id].stall(t)
			ctx, cancel := context.WithTimeout(t.Context(), 2*shortTimeout)
			defer cancel()
			if leader.Propose(ctx, []byte("two")) == nil {
				t.Error("an entry was committed that only one disk has")
			}
			resume()
			c.commit("three")
		})
	}
	for _, stalls := range []string{"candidate", "voter"} {
		t.Run(stalls, func(t *testing.T) {
			t.Parallel()
			stalled, resume := context.WithCancel(t.Context())
			defer resume()
			c, disks := faultyTrio(t, nil)
			c.stop(c.commit("one").ID())
			var term atomic.Uint64 // of the vote that is not on disk
			for id, n := range c.nodes {
				disks[id].onWrite(func(values map[string][]byte, _ []logChange) error {
					votedFor, _ := n.store.Get([]byte(candidateKey))
					if values[voteTermKey] != nil && (string(votedFor) == n.addr) == (stalls == "candidate") {
						term.Store(n.Term())
						<-stalled.Done()
					}
					return nil
				})
			}
			testkit.Eventually(t, "a vote is cast", func() bool {
				for _, n := range c.nodes {
					if term.Load() == 0 {
						_ = n.StepDown() // in case the election was over too soon
					}
				}
				return term.Load() > 0
			})
			time.Sleep(2 * shortTimeout)
			for id, n := range c.nodes {
				if n.IsLeader() && n.Term() >= term.Load() {
					t.Errorf("%s leads by a vote that is not on disk", id)
				}
			}
			resume()
			c.commit("two")
		})
	}
}

// The followers replace a leader whose disk stalls or fails, and it catches up when the disk works again.
func TestStalledDisk(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"stalls", "fails"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			c, disks := faultyTrio(t, nil)
			old := c.commit("one")
			d := disks[old.ID()]
			resume := d.stall(t)
			if fault == "fails" {
				d.onWrite(func(map[string][]byte, []logChange) error { return errors.New("no space left") })
			}
			if err := old.Barrier(t.Context()); err == nil {
				t.Error("a barrier passed without the leader's disk")
			}
			testkit.Eventually(t, "another leader", func() bool { return c.leader() != old })
			c.commit("two")
			d.before.Store(nil)
			resume()
			testkit.Eventually(t, "its file has every entry", func() bool {
				_, entries, _ := old.store.file.read()
				return uint64(len(entries)) == c.leader().raft.LastIndex() && !old.gate.closed()
			})
		})
	}
}

// A member whose disk stalls at the first entry of its term does not keep leadership.
func TestStalledDiskAtElection(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c, disks := faultyTrio(t, nil)
	var stalled atomic.Pointer[Node]
	for id, n := range c.nodes {
		disks[id].onWrite(func(_ map[string][]byte, changes []logChange) error {
			if len(changes) > 0 && n.IsLeader() && stalled.CompareAndSwap(nil, n) {
				<-t.Context().Done()
			}
			return nil
		})
	}
	testkit.Eventually(t, "a new leader stalls", func() bool {
		if leader := c.leader(); stalled.Load() == nil && !leader.Disk().Pending {
			_ = leader.StepDown()
		}
		return stalled.Load() != nil
	})
	if err := stalled.Load().Barrier(t.Context()); !errors.Is(err, ErrNotLeader) {
		t.Errorf("the barrier returned %v", err)
	}
	if c.commit("entry") == stalled.Load() {
		t.Error("it has committed an entry")
	}
}

// A member that is a majority by itself has an entry on disk when Propose returns.
func TestSingleMemberWaitsForItsDisk(t *testing.T) {
	t.Parallel()
	n, err := Open(Config{ID: "a", Members: []Member{{"a", "a:1"}}, Single: true, Dir: t.TempDir(), Network: memnet.New[Greeting](), NoSync: true,
		Logger:   slog.New(slog.DiscardHandler),
		wrapDisk: func(d disk) disk { return slowDisk{d, func() { time.Sleep(20 * time.Millisecond) }} }}, &list{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	testkit.Eventually(t, "it commits", func() bool { return propose(n, "entry") == nil })
	if _, entries, err := n.store.file.read(); err != nil || string(entries[len(entries)-1].Data) != "entry" {
		t.Errorf("the file lacks the entry (%v)", err)
	}
}

// recorder keeps the commit indexes that are sent.
type recorder struct {
	raft.Transport
	sent []uint64
}

func (r *recorder) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) error {
	r.sent = append(r.sent, req.LeaderCommitIndex)
	return nil
}

func TestCommitNotices(t *testing.T) {
	r := new(recorder)
	c := &commitNotices{transport: r, wg: new(sync.WaitGroup), followers: map[raft.ServerID]*commitNotice{}}
	stored := func(index, term uint64) {
		c.stored("b", "b", &raft.AppendEntriesRequest{Term: term, LeaderCommitIndex: index - 1, Entries: []*raft.Log{{Index: index, Term: term}}})
		c.wg.Wait()
	}
	committed := func(index, term uint64) { c.committed(&raft.Log{Index: index, Term: term}); c.wg.Wait() }
	stored(5, 2)
	committed(5, 2)
	committed(6, 2) // by the other follower
	stored(6, 2)
	stored(7, 2)
	committed(7, 4) // another entry than the one that b has
	if !slices.Equal(r.sent, []uint64{5, 6}) {
		t.Errorf("b was told of %v", r.sent)
	}
}

// Earlier releases use raft-boltdb. Each side reads what the other has written.
func TestFileHasTheReleasedFormat(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	entry := func(i uint64) *raft.Log {
		return &raft.Log{Index: i, Term: 3, Type: raft.LogBarrier, Data: []byte("data"), AppendedAt: time.Unix(1700000000, 5).UTC()}
	}
	dir := t.TempDir()
	released, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	check(err)
	check(errors.Join(released.SetUint64([]byte(termKey), 3), released.StoreLog(entry(1)), released.Close()))

	db, err := openFile(&Config{Dir: dir})
	check(err)
	values, entries, err := boltFile{db}.read()
	if err != nil || !slices.Equal(values[termKey], bigEndian(3)) || !reflect.DeepEqual(entries, []*raft.Log{entry(1)}) {
		t.Errorf("read %v, %v, %v", values, entries, err)
	}
	check(boltFile{db}.write(map[string][]byte{termKey: bigEndian(4)}, []logChange{{entry: entry(2)}, {first: 1, last: 1}}))
	check(db.Close())

	released, err = raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	check(err)
	defer released.Close()
	got := new(raft.Log)
	check(released.GetLog(2, got))
	term, _ := released.GetUint64([]byte(termKey))
	first, _ := released.FirstIndex()
	if term != 4 || first != 2 || !reflect.DeepEqual(got, entry(2)) {
		t.Errorf("raft-boltdb reads term %d, first index %d, %v", term, first, got)
	}
}
