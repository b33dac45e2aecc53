package consensus

import (
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// elect lets a member win the next term by one voter, and commit a number of entries. It returns that term.
func (c *trio) elect(leader, voter string, entries int) uint64 {
	c.start(voter)
	c.nodes[voter].gate.standsBack.Store(true)
	c.start(leader)
	time.Sleep(2 * candidateMemory * raftTimeout)
	for range entries {
		c.commitOn(voter, "of "+leader)
	}
	return c.nodes[leader].Term()
}

// TestTwoLeadersOfOneTerm lets s3 elect s1, forget that, and elect s2 in the same term.
func TestTwoLeadersOfOneTerm(t *testing.T) {
	for _, dir := range []string{"lost", "restored"} {
		for _, s1 := range []string{"stopped", "cut off"} {
			for _, entries := range [][2]int{{1, 0}, {3, 3}, {5, 2}, {2, 5}, {2 * maxEntries, 2 * maxEntries}} {
				t.Run(fmt.Sprint(dir, ",", s1, ",", entries), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { twoLeaders(t, dir == "restored", s1 == "cut off", entries) })
				})
			}
		}
	}
}

func twoLeaders(t *testing.T, restored, applied bool, entries [2]int) {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // the last requests time out
	c, forgetful := newTrio(t), t.TempDir()
	c.commitOn("s1", "shared")
	time.Sleep(5 * raftTimeout)
	c.stopAll()
	if restored {
		if err := os.CopyFS(forgetful, os.DirFS(c.dirs["s3"])); err != nil {
			t.Fatal(err)
		}
	}
	var failed atomic.Bool
	c.fail = func(error) { failed.Store(true) }
	first := c.elect("s1", "s3", entries[0])
	c.network.Cut("s1:1", "s2:1")
	c.network.Cut("s1:1", "s3:1")
	c.stop("s3")
	c.dirs["s3"] = forgetful
	if second := c.elect("s2", "s3", entries[1]); first != second {
		t.Fatalf("the terms are %d and %d", first, second)
	}
	c.stop("s2") // in its next term, it offers s1 only the end of its log
	c.start("s2")
	c.commitOn("s3", "next term")
	if applied {
		c.network.Heal("s1:1", "s2:1")
		if time.Sleep(time.Minute); !failed.Swap(false) {
			t.Fatal("s1 continues with entries that the leader lacks")
		}
	}
	c.stop("s1")
	c.network.Heal("s1:1", "s2:1")
	c.start("s1")
	time.Sleep(time.Minute)
	got := c.commitOn("s1", "last")
	if want, _ := c.lists["s2"].get(); failed.Load() || !slices.Equal(got, want) {
		t.Errorf("s1 (failed: %t) has applied %q, and its leader %q", failed.Load(), got, want)
	}
}

func TestExposeTwins(t *testing.T) {
	log, at := raft.NewInmemStore(), time.Unix(1, 1)
	_ = log.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 2, AppendedAt: at}})
	for name, c := range map[string]struct {
		previous uint64
		leader   []byte
		want     bool
	}{
		"twin":            {2, stampOf(&raft.Log{AppendedAt: at.Add(1)}), true},
		"other time zone": {2, stampOf(&raft.Log{AppendedAt: at.In(time.FixedZone("", 3600))}), false},
		"leader of 0.4.0": {2, []byte("stamp:27379"), false},
		"compacted":       {2, nil, false},
		"bootstrap":       {1, stampAt(log, 2, 2), false},
	} {
		//lint:ignore SA1019 see withStamp
		req := exposeTwins(log, raft.AppendEntriesRequest{PrevLogEntry: c.previous, PrevLogTerm: c.previous, Leader: c.leader})
		if refused := req.PrevLogTerm != c.previous; refused != c.want {
			t.Errorf("%s: refused is %t", name, refused)
		}
	}
}
