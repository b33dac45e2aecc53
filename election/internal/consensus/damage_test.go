package consensus

import (
	"bytes"
	"flag"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/consensus/memnet"
)

var damageRounds = flag.Int("damage-rounds", 2, "random faults of each kind that TestDamagedFiles puts into each page")

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openAlone(dir string) (*Node, error) {
	return Open(Config{ID: "s1", Members: []Member{{"s1", "s1:1"}}, Single: true, Dir: dir, NoSync: true, Network: memnet.New[Greeting](), Logger: slog.New(slog.DiscardHandler)}, &list{})
}

// usedDir returns a directory with two snapshots, and the log there, which continues only the newer one.
func usedDir(t *testing.T) (dir string, log []*raft.Log) {
	dir = t.TempDir()
	n, err := openAlone(dir)
	noError(t, err)
	defer n.Close()
	testkit.Eventually(t, "it leads", n.IsLeader)
	for i := range 40 {
		noError(t, propose(n, strings.Repeat("e", 50+i/39*9000)))
		if i == 3 || i == 10 {
			noError(t, n.raft.Snapshot().Error())
		}
	}
	noError(t, n.store.DeleteRange(1, 9))
	noError(t, n.store.sync())
	_, log, err = n.store.file.read()
	noError(t, err)
	return dir, log
}

// damaged yields copies of a file in which each page in turn is cut, zeroed, garbled or replaced by another.
func damaged(intact []byte) iter.Seq2[string, []byte] {
	random, size := rand.New(rand.NewPCG(1, 2)), min(os.Getpagesize(), len(intact))
	return func(yield func(string, []byte) bool) {
		for at := 0; at+size <= len(intact); at += size {
			for i := range 5 * *damageRounds {
				b, offset := bytes.Clone(intact), random.IntN(size)>>random.IntN(8)*min(i/5, 1)
				page, kind := b[at:at+size], []string{"cut", "zeros", "noise", "bit flip", "other page"}[i%5]
				switch kind {
				case "cut":
					b = b[:max(at+offset, min(80, size-1))] // less than a header cannot be told from an interrupted first start
				case "zeros":
					clear(page[offset:])
				case "noise":
					for j := offset; j < size; j++ {
						page[j] = byte(random.Uint32())
					}
				case "bit flip":
					page[offset] ^= 1 << random.IntN(8)
				case "other page":
					copy(page, intact[random.IntN(len(intact)/size)*size:])
				}
				if !yield(fmt.Sprintf("%s at %d+%d", kind, at, offset), b) {
					return
				}
			}
		}
	}
}

// With a damaged file a member either has its whole log and can write, or refuses to start, gives advice and leaves the
// file unchanged.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	dir, log := usedDir(t)
	db := filepath.Join(dir, "raft.db")
	intactDB, err := os.ReadFile(db)
	noError(t, err)
	intactDB = intactDB[:(len(bytes.TrimRight(intactDB, "\x00"))/os.Getpagesize()+2)*os.Getpagesize()]
	files, _ := filepath.Glob(dir + "/snapshots/*/*")
	for _, file := range append(files, db) {
		noError(t, os.WriteFile(db, intactDB, 0))
		intact, err := os.ReadFile(file)
		noError(t, err)
		for fault, content := range damaged(intact) {
			noError(t, os.WriteFile(file, content, 0))
			n, err := openAlone(dir)
			if err != nil {
				if after, _ := os.ReadFile(file); !strings.Contains(err.Error(), "move raft.db") || !bytes.Equal(after, content) {
					t.Errorf("%s, %s: no advice, or the file was changed: %v", file, fault, err)
				}
				continue
			}
			for _, want := range log {
				if got := new(raft.Log); n.store.GetLog(want.Index, got) != nil || got.Term != want.Term || !bytes.Equal(got.Data, want.Data) {
					t.Errorf("%s, %s: started without entry %d", file, fault, want.Index)
					break
				}
			}
			noError(t, n.store.Set([]byte("probe"), []byte(fault)))
			n.Close()
		}
		noError(t, os.WriteFile(file, intact, 0))
	}
}

// No sequence of appends, truncations and compactions leaves a file that counts as damaged.
func TestIntactFilesPassTheCheck(t *testing.T) {
	t.Parallel()
	cfg := &Config{Dir: t.TempDir(), NoSync: true, Logger: slog.New(slog.DiscardHandler)}
	db, err := bbolt.Open(cfg.storePath(), 0o600, &bbolt.Options{PageSize: 1024}) // small pages make a deep tree
	noError(t, err)
	noError(t, db.Close())
	random, first, next := rand.New(rand.NewPCG(3, 4)), uint64(1), uint64(1)
	for range 30 * *damageRounds {
		var changes []logChange
		switch n := random.Uint64N(next - first + 1); random.IntN(4) {
		case 0:
			changes, first = []logChange{{first: first, last: first + n - 1}}, first+n
		case 1:
			changes, next = []logChange{{first: next - n, last: next - 1}}, next-n
		}
		for range random.IntN(2) * random.IntN(100) {
			changes = append(changes, logChange{entry: &raft.Log{Index: next, Term: 1, Data: make([]byte, 2000>>random.IntN(8))}})
			next++
		}
		db, err := openFile(cfg)
		noError(t, err)
		noError(t, boltFile{db}.write(nil, changes))
		noError(t, db.Close())
	}
}
