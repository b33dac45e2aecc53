package backend_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/backend"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// unitSource makes a master write units of every kind.
type unitSource struct {
	master *process
	link   *counting
	random *rand.Rand
}

func (s *unitSource) ask(lines ...string) {
	for _, line := range lines {
		if _, reply := s.link.ask(strings.Fields(line)...); reply[0] == '-' {
			s.master.t.Fatalf("%.80s: %s", line, reply)
		}
	}
}

func (s *unitSource) awaitRise(metric string, cause func()) {
	before := s.master.info(metric)
	cause()
	testkit.Eventually(s.master.t, metric+" rises", func() bool { return s.master.info(metric) != before })
}

type unitKind struct {
	name  string
	write func(*unitSource)
}

func onLink(lines ...string) func(*unitSource) { return func(s *unitSource) { s.ask(lines...) } }

func siteRecord(s *unitSource) { s.master.node.ChangeSite(func(to *protocol.Site) { to.Turn++ }) }

var storedUnits = []unitKind{
	{"read", onLink("GET n")},
	{"effects", onLink("SET k v EX 1000", "EXPIRE k 2000", "SADD s a b", "SPOP s", "INCRBYFLOAT f 0.5")},
	{"large replies", onLink("RPUSH l "+strings.Repeat("x", 40<<10)+" "+strings.Repeat("y", 70<<10), "LPOP l", "LPOP l")},
	{"transactions", onLink("MULTI", "INCR n", "INCR n", "EXEC", "MULTI", "INCR n", "EXEC")},
	{"scripts", onLink("EVAL return(redis.call('INCR','n')) 0", "EVAL return(-redis.call('INCR','n')) 0")},
	{"write with a message", onLink("MULTI", "INCR n", "PUBLISH news a", "EXEC")},
	{"flush", onLink("SELECT 9", "SET k v", "FLUSHDB")},
	{"database", func(s *unitSource) { s.ask(fmt.Sprint("SELECT ", s.random.IntN(3)), "INCR n") }},
	{"setup record", func(s *unitSource) { s.ask(fmt.Sprintf("SCRIPT LOAD return(%d)", s.random.Int32())) }},
	{"site record", siteRecord},
	{"site record of 0.3.0", func(s *unitSource) { s.master.node.WriteRecordLike030() }},
	{"heartbeat", func(s *unitSource) { s.master.node.Heartbeat() }},
	{"commands that replicas skip", onLink("DEBUG REPLICATE PING", "INCR n", "DEBUG REPLICATE replconf x")},
	{"expiry", func(s *unitSource) { s.awaitRise("expired_keys", func() { s.ask("SET brief v PX 20") }) }},
	{"eviction", func(s *unitSource) {
		s.ask("SET victim v EX 1000")
		s.awaitRise("evicted_keys", func() { s.master.must("CONFIG SET maxmemory-policy volatile-random maxmemory 1") })
		s.master.must("CONFIG SET maxmemory 0")
	}},
	{"blocked pop", func(s *unitSource) {
		s.ask("SELECT 0")
		s.awaitRise("blocked_clients", func() { s.link.post("BLPOP", "jobs", "0") })
		s.master.must("RPUSH jobs x")
		s.link.next()
	}},
	{"receipt", func(s *unitSource) { s.ask("HOLDFAST RECEIVED aa:1,bb:1,") }},
	{"end of a link", func(s *unitSource) {
		s.master.counted("brief", 2).ask("INCR", "n")
		s.ask("HOLDFAST RECEIVED brief,")
	}},
	{"overtaken read", func(s *unitSource) {
		s.link.command(fmt.Sprintf("HOLDFAST PIPELINES %d 1-2", s.link.sent))
		s.ask("GET n", "INCR n")
	}},
}

// omittedUnits are not in the append-only file.
var omittedUnits = []unitKind{
	{"message", onLink("PUBLISH news b")},
	{"message of no link", func(s *unitSource) { s.master.must("PUBLISH news c") }},
}

// atSameOffset returns the states of two nodes at one position, with the messages after since.
func atSameOffset(m, r *process, since protocol.Position) (want, got backend.Inferred) {
	testkit.Eventually(m.t, "the nodes are at the same offset", func() bool {
		want, got = m.node.Inferred(since, "aa", "bb"), r.node.Inferred(since, "aa", "bb")
		return want.At == got.At
	})
	return want, got
}

// checkInferred fails if a node contradicts its master. If complete is set, it must not lack replies either.
func checkInferred(t *testing.T, after string, want, got backend.Inferred, complete bool) {
	t.Helper()
	if !maps.Equal(got.Stream, want.Stream) || got.Gap == nil && want.Gap == nil && got.Messages != want.Messages {
		t.Fatalf("after %s: got %q %q,\nwant %q %q", after, got.Stream, got.Messages, want.Stream, want.Messages)
	}
	if got.Confirmed > want.Confirmed {
		t.Fatalf("after %s: offset %d counts as confirmed, want %d", after, got.Confirmed, want.Confirmed)
	}
	if complete && got.Replies != want.Replies {
		t.Fatalf("after %s: the reply cache is %.200q,\nwant %.200q", after, got.Replies, want.Replies)
	}
	for id, link := range got.Links {
		replies := maps.Clone(want.Links[id].Replies)
		maps.DeleteFunc(replies, func(seq uint64, _ string) bool { return seq <= link.Missing })
		if !maps.Equal(link.Replies, replies) || !strings.HasSuffix(want.Links[id].Overtaken, link.Overtaken) {
			t.Fatalf("after %s: link %s has %.20v,\nwant %.20v", after, id, link, want.Links[id])
		}
	}
}

// rejoin starts a node in dir, and lets it follow m.
func rejoin(m *process, dir string, flags ...string) *process {
	p := begin(m.t, dir, append([]string{"--managed", "yes"}, flags...)...)
	testkit.Eventually(m.t, "it is loaded", func() bool { return p.fact("g 0 0 0", "loading") == "0" })
	p.group("", "SEAL g 1")
	p.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
	settle(m.t, m, p)
	p.rewritten()
	return p
}

// Each kind of unit is written between a link's write and one that may have no mark. One replica follows throughout.
// Another is restarted at random points, and must come to the same state.
func TestInferredState(t *testing.T) {
	t.Parallel()
	all := slices.Concat(storedUnits, omittedUnits)
	for seed, tc := range []struct {
		name, appendOnly string
		kinds            []unitKind
		save             string // runs before a restart
		emptied, partial bool
	}{
		{name: "snapshot", appendOnly: "no", kinds: all, save: "SAVE"},
		{name: "full resync", appendOnly: "no", kinds: all, save: "PING", emptied: true},
		{name: "append-only file", appendOnly: "yes", kinds: storedUnits, save: "PING"},
		{name: "rewritten file", appendOnly: "yes", kinds: storedUnits, save: "BGREWRITEAOF"},
		{name: "omitted messages", appendOnly: "yes", kinds: all, save: "PING", partial: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			group := found(t, 2, 1, "--hz", "100", "--backup-url", "file://"+t.TempDir())
			m, replica := group[0], group[1]
			restarted := rejoin(m, t.TempDir(), "--appendonly", tc.appendOnly)
			links := []*counting{m.counted("aa", 2), m.counted("bb", 3)}
			s := &unitSource{master: m, random: rand.New(rand.NewPCG(uint64(seed), 0))}
			since := m.node.Inferred(protocol.Position{}).At
			order := s.random.Perm(2 * len(tc.kinds))
			for step, i := range order {
				kind := tc.kinds[i/2]
				s.link = links[s.random.IntN(2)]
				s.ask("INCR n")
				kind.write(s)
				restart := s.random.IntN(10) == 0 || step == len(order)-1
				if restart {
					atSameOffset(m, restarted, since)
					restarted.must(tc.save)
					restarted.rewritten()
				}
				if i%2 == 0 {
					s.ask("INCR n")
				} else {
					m.must("INCR n")
				}
				want, got := atSameOffset(m, replica, since)
				if checkInferred(t, kind.name, want, got, true); got.Messages != want.Messages {
					t.Fatalf("after %s: the replica lacks messages: %v", kind.name, got.Gap)
				}
				if restart {
					copies, dir := m.info("sync_full"), restarted.dir
					if restarted.stop(); tc.emptied {
						dir = t.TempDir()
					}
					restarted = rejoin(m, dir, "--appendonly", tc.appendOnly)
					if copied := m.info("sync_full") != copies; copied != tc.emptied {
						t.Fatalf("after %s: full resync: %v", kind.name, copied)
					}
				}
				want, got = atSameOffset(m, restarted, since)
				checkInferred(t, kind.name+", on the restarted node", want, got, !tc.partial)
			}
			equal(t, m, replica) // the data shows which database a node had selected
			equal(t, m, restarted)
		})
	}
}

func TestWritesOfASourceBelongToNoLink(t *testing.T) {
	t.Parallel()
	source, all := begin(t, t.TempDir()), found(t, 2, 1)
	c := all[0].counted("aa", 2)
	c.ask("INCR", "n")
	c.ask("DEL", "n")
	copyServer(all, source)
	all[0].caughtUpWith(source)
	source.counted("bb", 2).ask("INCR", "n")
	source.mustAll("PUBLISH news a", "FLUSHALL", "SELECT 3")
	before := uint64(source.offset())
	source.must("INCR n")
	all[0].caughtUpWith(source)
	want, got := atSameOffset(all[0], all[1], protocol.Position{})
	checkInferred(t, "the source's writes", want, got, true)
	if got.Source.ID != want.Source.ID || got.Source.DB != 3 || got.Source.Offset <= before || got.Source.Offset > want.Source.Offset {
		t.Errorf("the replica is at %v of the source, want %v", got.Source, want.Source)
	}
}

// An old master gives up the end of its stream, and with it the replies to those requests.
func TestInferredStateAfterARewind(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, lost        string
		restart, complete bool
	}{
		{name: "record", lost: "DEBUG REPLICATE PING", complete: true},
		{name: "message", lost: "PUBLISH news a"},
		{name: "write in the file", lost: "INCR n", restart: true, complete: true},
		{name: "message in the file", lost: "PUBLISH news a", restart: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, "--appendonly", "yes", "--hz", "100", "--repl-ping-replica-period", "3600")
			old, m := all[0], all[1]
			s := &unitSource{master: old, link: old.counted("aa", 2), random: rand.New(rand.NewPCG(0, 0))}
			for _, kind := range storedUnits {
				kind.write(s)
				s.ask("INCR n")
			}
			settle(t, old, m)
			replace(t, old, m)
			s.awaitRise("master_repl_offset", func() { s.link.post(strings.Fields(tc.lost)...) })
			if tc.restart {
				old.stop()
				old = begin(t, old.dir, "--appendonly", "yes")
				testkit.Eventually(t, "it is loaded", func() bool { return old.fact("g 0 0 0", "loading") == "0" })
			}
			m.must("INCR n")
			if old.followed(t, m); m.info("sync_full") != "0" {
				t.Fatal("the old master did not rewind")
			}
			want, got := atSameOffset(m, old, protocol.Position{})
			checkInferred(t, "the rewind", want, got, tc.complete)
		})
	}
}

// A master's next command ends the link explicitly, whatever its replicas have assumed or it has forgotten.
func TestWriteOfNoLinkIsMarked(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(m, r *process) (master, replica *process){
		"site record": func(m, r *process) (*process, *process) {
			siteRecord(&unitSource{master: m})
			return m, r
		},
		"reload": func(m, r *process) (*process, *process) { m.must("DEBUG RELOAD"); return m, r },
		"partial resync": func(m, r *process) (*process, *process) {
			m.node.WriteRecordLike030()
			(&unitSource{master: m}).awaitRise("sync_partial_ok", func() { m.must("CLIENT KILL TYPE replica") })
			return m, r
		},
		"promotion": func(m, r *process) (*process, *process) {
			m.node.WriteRecordLike030()
			settle(m.t, m, r)
			takesOver(m.t, r, 2, m)
			return r, m
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1)
			all[0].counted("aa", 2).ask("SET", "k", "v")
			m, r := event(all[0], all[1])
			atSameOffset(m, r, protocol.Position{})
			r.node.Misfile("aa", 1)
			m.must("INCR n")
			if _, got := atSameOffset(m, r, protocol.Position{}); len(got.Links["aa"].Replies) != 1 {
				t.Errorf("the link has sent one request, and has the replies %v", got.Links["aa"].Replies)
			}
		})
	}
}

func TestMisfiledRepliesInFilesOf030(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ appendOnly, save, file string }{{"no", "SAVE", "dump.rdb"}, {"yes", "BGREWRITEAOF", "appendonlydir/*.rdb"}} {
		t.Run(tc.save, func(t *testing.T) {
			t.Parallel()
			m := found(t, 2, 1)[0]
			r := rejoin(m, t.TempDir(), "--appendonly", tc.appendOnly)
			m.counted("aa", 2).ask("INCR", "n")
			m.must("SET k v")
			settle(t, m, r)
			r.node.Misfile("aa", 2)
			r.must(tc.save)
			r.rewritten()
			r.stop()
			for _, manifest := range r.files("*/*.manifest") {
				change(t, manifest, withoutChecksum)
			}
			names, _ := filepath.Glob(filepath.Join(r.dir, tc.file))
			for _, name := range names {
				file, err := os.ReadFile(name)
				if err != nil {
					t.Fatal(err)
				}
				file = bytes.Replace(file, []byte("\xfa\x13holdfast-kept-exact\xc0\x01"), nil, 1)
				binary.LittleEndian.PutUint64(file[len(file)-8:], rdb.Checksum(0, file[:len(file)-8]))
				if err := os.WriteFile(name, file, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			m.must("SET k w")
			_, got := atSameOffset(m, rejoin(m, r.dir, "--appendonly", tc.appendOnly), protocol.Position{})
			if link := got.Links["aa"]; link.Missing != 3 || len(link.Replies) > 0 {
				t.Errorf("got %v, want three unknown outcomes", link)
			}
		})
	}
}
