package consensus

import (
	"errors"
	"flag"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/consensus/memnet"
)

var (
	firstStarts = flag.Int("first-starts", 12, "sentinels that TestFirstStart starts with an empty directory")
	seed        = flag.Uint64("seed", 1, "of what TestFirstStart puts in at random")
)

// slowDisk waits before each write.
type slowDisk struct {
	disk
	wait func()
}

func (d slowDisk) write(values map[string][]byte, changes []logChange) error {
	d.wait()
	return d.disk.write(values, changes)
}

// A sentinel with an empty directory starts and joins, whatever the others send it
// meanwhile and however long its disk takes: as the first of a group, and beside a
// leader.
func TestFirstStart(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	t.Logf("-seed %d", *seed)
	random := rand.New(rand.NewPCG(*seed, 0))
	for started := 0; started < *firstStarts; {
		c := emptyTrio(t)
		first := func(id string) {
			wait := rand.New(rand.NewPCG(random.Uint64(), 0))
			slowest := 1 + time.Duration(wait.Int64N(int64(15*time.Millisecond)))
			var mu sync.Mutex
			c.wrapDisk = func(d disk) disk {
				return slowDisk{disk: d, wait: func() {
					mu.Lock()
					took := time.Duration(wait.Int64N(int64(slowest)))
					mu.Unlock()
					time.Sleep(took)
				}}
			}
			c.dirs[id] = t.TempDir()
			c.start(id)
			started++
		}
		for _, i := range random.Perm(3) {
			first(c.members[i].ID)
		}
		leader := c.leader()
		if err := propose(leader, "entry"); err != nil {
			t.Fatal(err)
		}
		for range 9 {
			id := leader.ID()
			for id == leader.ID() { // its restart would cost an election each time
				id = c.members[random.IntN(3)].ID
			}
			c.stop(id)
			first(id)
			testkit.Eventually(t, id+" has the entry", func() bool { got, _ := c.lists[id].get(); return slices.Equal(got, []string{"entry"}) })
		}
		c.stopAll()
	}
}

// What a first start leaves that was cut short does not keep the next one from
// making a group.
func TestUnfinishedFirstStart(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	page := os.Getpagesize()
	whole := filepath.Join(t.TempDir(), "raft.db")
	s, err := raftboltdb.NewBoltStore(whole)
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	made, err := os.ReadFile(whole)
	if err != nil {
		t.Fatal(err)
	}
	bytes := func(b []byte) func(string) error {
		return func(path string) error { return os.WriteFile(path, b, 0o600) }
	}
	stored := func(f func(*raftboltdb.BoltStore) error) func(string) error {
		return func(path string) error {
			s, err := raftboltdb.NewBoltStore(path)
			if err != nil {
				return err
			}
			return errors.Join(f(s), s.Close())
		}
	}
	for name, leave := range map[string]func(path string) error{
		"an empty file":       bytes(nil),
		"half a page":         bytes(made[:page/2]),
		"one page of four":    bytes(made[:page]),
		"two pages":           bytes(made[:2*page]),
		"three pages":         bytes(made[:3*page]),
		"pages never written": bytes(make([]byte, 8*page)),
		"no term, no list":    stored(func(*raftboltdb.BoltStore) error { return nil }),
		"a term without a list": stored(func(s *raftboltdb.BoltStore) error {
			return s.SetUint64([]byte("CurrentTerm"), 1)
		}),
		"a leader's term and a vote without a list": stored(func(s *raftboltdb.BoltStore) error {
			return errors.Join(s.SetUint64([]byte("CurrentTerm"), 7), s.SetUint64([]byte("LastVoteTerm"), 7), s.Set([]byte("LastVoteCand"), []byte("s9")))
		}),
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := leave(filepath.Join(dir, "raft.db")); err != nil {
				t.Fatal(err)
			}
			n, err := Open(Config{ID: "s1", Members: []Member{{"s1", "s1:1"}}, Single: true, Dir: dir, Network: memnet.New[Greeting](), Logger: slog.New(slog.DiscardHandler)}, &list{})
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			// A proposal times out in raft's queue while a slow disk stores the first entry of the term.
			testkit.Eventually(t, "it leads and has committed", func() bool { return n.IsLeader() && n.raft.CommitIndex() > 0 })
			if err := propose(n, "entry"); err != nil {
				t.Error(err)
			}
		})
	}
}

// A file that holds something else, or lacks what it continues from, is not touched, and
// the error names it and the way out.
func TestUnreadableStore(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(path string) error{
		"no database": func(path string) error { return os.WriteFile(path, []byte(strings.Repeat("word ", 9000)), 0o600) },
		"no snapshots folder": func(path string) error {
			s, err := raftboltdb.NewBoltStore(path)
			if err != nil {
				return err
			}
			return errors.Join(s.SetUint64([]byte("CurrentTerm"), 3), s.StoreLog(&raft.Log{Index: 5000, Term: 3}), s.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "raft.db")
			if err := leave(path); err != nil {
				t.Fatal(err)
			}
			n, err := Open(Config{ID: "s1", Members: []Member{{"s1", "s1:1"}}, Single: true, Dir: dir, Network: memnet.New[Greeting](), Logger: slog.New(slog.DiscardHandler)}, &list{})
			if err == nil {
				n.Close()
			}
			if err == nil || !strings.Contains(err.Error(), dir) || !strings.Contains(err.Error(), "move raft.db") {
				t.Errorf("it said %v", err)
			}
			if kept, err := os.Stat(path); err != nil || kept.Size() < 9000 {
				t.Errorf("the file was not left alone: %v", err)
			}
		})
	}
}
