package backend_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// removeInEveryWay lets the master expire and evict the keys of fillToRemove. It returns what clients have written
// meanwhile.
func (p *process) removeInEveryWay(clients bool) (writes []string) {
	if clients {
		p.mustAll("INCR written", "EVAL redis.call('get','script')redis.call('del','a') 0", "MULTI", "GET multi", "DEL b", "EXEC",
			"UNLINK c", "HDEL own f", "dEl d", "uNlInK e", "hDeL own g", "GETDEL f")
		writes = strings.Split("0:INCR written,0:del a,0:DEL b,0:UNLINK c,0:HDEL own f,0:DEL d,0:UNLINK e,0:HDEL own g,0:DEL f", ",")
	}
	p.mustAll("GET read", "HGET h lazy", "SCAN 0 MATCH scan COUNT 100", "DEBUG SET-ACTIVE-EXPIRE 1")
	testkit.Eventually(p.t, "the keys expire", func() bool { return p.info("expired_keys") == "6" && p.must("HLEN h").Int == 0 })
	return writes
}

func (p *process) fillToRemove() {
	p.group("", "FEATURES g 2 none")
	p.mustAll("DEBUG SET-ACTIVE-EXPIRE 0", "MSET a 1 b 1 c 1 d 1 e 1 f 1", "HSET own f 1 g 1", "HSETEX h PX 1 FIELDS 2 lazy 1 active 1", "SETEX evicted 1000 1")
	for _, key := range []string{"written", "script", "multi", "read", "scan", "active"} {
		p.must("PSETEX " + key + " 1 1")
	}
	time.Sleep(5 * time.Millisecond) // asking for the keys would delete them
}

func TestDiscardedWritesAreOnlyThoseOfClients(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for i := range 8 {
		clients, restart, lazy := i&1 != 0, i&2 != 0, []string{"no", "yes"}[i/4]
		t.Run(fmt.Sprintf("clients %v restart %v lazyfree %s", clients, restart, lazy), func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 0, "--appendonly", "yes", "--lazyfree-lazy-expire", lazy, "--lazyfree-lazy-eviction", lazy)
			m, b := all[0], all[1]
			m.lease(1, time.Hour)
			b.must("DEBUG SET-ACTIVE-EXPIRE 0")
			m.fillToRemove()
			settle(t, m, b)
			replace(t, m, b)
			want := m.removeInEveryWay(clients)
			if clients {
				m.mustAll("CONFIG SET maxmemory-policy volatile-lru maxmemory 1", "PING", "CONFIG SET maxmemory 0")
				if m.info("evicted_keys") != "1" {
					t.Fatal("nothing was evicted")
				}
			}
			if restart {
				m.stop()
				m = begin(t, m.dir, "--appendonly", "yes").loaded()
			}
			m.followed(t, b)
			sameReplies(t, []*process{b, m}, "DBSIZE") // the expiries are undone too
			var got []string
			if len(lostFiles(t, m)) > 0 {
				_, got = lostWrites(t, m, "lost-1.aof")
			}
			if !slices.Equal(got, want) {
				t.Errorf("the lost file has %q, want %q", got, want)
			}
		})
	}
}

func TestCopyKeepsNoExpiriesOfAnEarlierMaster(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, next := all[0], all[1]
	m.fillToRemove()
	old := m.streamEnd()
	want := m.removeInEveryWay(true)
	settle(t, m, next)
	takesOver(t, next, 2, m)
	next.beginCopy(old)
	next.wantKept("9 writes", 2)
	if _, got := lostWrites(t, next, "lost-1.aof"); !slices.Equal(got, want) {
		t.Errorf("the lost file has %q, want %q", got, want)
	}
}

func TestStandbyDiscardsItsSourcesWritesWithoutAFile(t *testing.T) {
	t.Parallel()
	source, all := begin(t, t.TempDir(), "--repl-diskless-sync-delay", "0"), found(t, 2, 0)
	m, b := all[0], all[1]
	m.lease(1, time.Hour)
	source.mustAll("SET copied 1", "SETRANGE long 1100000 x")
	m.must("CONFIG SET repl-backlog-size 8mb")
	nameNodes(all)
	settle(t, m, b)
	replace(t, m, b)
	copyServer(all[:1], source)
	m.reportWhen("it follows", func(r protocol.SiteReport) bool { return r.State == protocol.SiteFollowing })
	source.mustAll("DEL copied", "FLUSHALL", "SET k 1")
	m.caughtUpWith(source)
	m.followed(t, b)
	if files := lostFiles(t, m); len(files) > 0 {
		t.Errorf("the node has saved %q", files)
	}
}
