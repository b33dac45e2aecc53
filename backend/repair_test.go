package backend_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

var durableMember = []string{"--managed", "yes", "--appendonly", "yes", "--appendfsync", "always", "--write-acks-durable", "yes"}

// spoil flips a bit in the middle of the stopped node's file, and returns the file's path and its new content.
func (p *process) spoil(pattern string) (file string, content []byte) {
	p.t.Helper()
	file = p.files(pattern)[0]
	content, err := os.ReadFile(file)
	if err == nil {
		content[len(content)/2] ^= 1
		err = os.WriteFile(file, content, 0o600)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return file, content
}

// sealAgain repeats the SEAL of epoch 1, as a sentinel of this release.
func (p *process) sealAgain() protocol.SealReply {
	p.t.Helper()
	p.group("", strings.Join(protocol.DeclareArgs()[1:], " "))
	sealed, err := protocol.ParseSealReply(p.group("", "SEAL g 1"))
	if err != nil {
		p.t.Fatal(err)
	}
	return sealed
}

func (p *process) mentions(text string) bool {
	return strings.Contains(p.must("INFO everything").Text, text)
}

func TestDamagedNodeRepairsItself(t *testing.T) {
	t.Parallel()
	for pattern, flags := range map[string][]string{
		"appendonlydir/*.base.rdb": durableMember, "appendonlydir/*.incr.aof": durableMember, "appendonlydir/*.manifest": durableMember,
		"dump.rdb": {"--managed", "yes", "--save", "3600 1"},
	} {
		t.Run(filepath.Base(pattern), func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, flags...)
			m, r := all[0], all[1]
			m.must("ACL SETUSER app on >secret +ping")
			m.must("SET k v")
			before := r.incarnation()
			r.stop()
			file, content := r.spoil(pattern)
			for range 2 { // neither commands nor a restart may clear the verdict
				r.stop()
				r = life(t, r.dir, flags...)
				r.group("", "HELLO 1 CAPA "+protocol.CapProgress)
				r.group("ERR", "SEAL g 1") // a sentinel of 0.4.0
				if s := r.sealAgain(); !s.Damaged || s.CanLead() || s.Offset != 0 || s.Incarnation == before || !strings.Contains(s.Unfit, file) {
					t.Fatalf("it answers %+v", s)
				}
				if _, err := ask(t, r.dial(r.port), "AUTH", "app", "secret"); err != nil {
					t.Errorf("it has forgotten the group's users: %v", err)
				}
				r.group("NOTMASTER", "PROMOTE g 1 "+r.fact("g 1 1 0", "run-id")+" 2 0")
				for _, line := range []string{"BGREWRITEAOF", "BGSAVE", "SAVE", "DEBUG RELOAD", "DEBUG RELOAD NOSAVE", "DEBUG LOADAOF", "FLUSHALL", "CONFIG SET aof-disable-auto-gc yes"} {
					_, _ = ask(t, r.data, strings.Fields(line)...) // only the effect matters
				}
				if v, err := ask(t, r.data, "GET", "k"); err == nil || !r.mentions(file+" is damaged") {
					t.Fatalf("GET returns %v, or INFO does not name the file", v)
				}
			}
			r.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
			settle(t, m, r)
			if kept, err := os.ReadFile(r.files("unused-damaged-*/" + filepath.Base(file))[0]); !bytes.Equal(kept, content) {
				t.Errorf("the kept file has changed: %v", err)
			}
			if !r.mentions(file+" was damaged") || slices.Equal(flags, durableMember) && r.files(datadir.ProofFile) == nil {
				t.Error("the repaired node has no notice, or no proof for a crash")
			}
			r.stop()
			if s := life(t, r.dir, flags...).sealAgain(); !s.CanLead() || s.DataEpoch != 1 || s.Data.Keys != 1 {
				t.Errorf("after the repair and a restart, it answers %+v", s)
			}
		})
	}
}

func TestRepairsAreLimited(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, durableMember...)
	m, r := all[0], all[1]
	for i := range 4 {
		r.stop()
		r.spoil("appendonlydir/*.base.rdb")
		r = life(t, r.dir, durableMember...)
		r.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
		if i == 3 {
			testkit.Eventually(t, "it refuses", func() bool { return r.mentions("Replace the disk") })
			if err := os.RemoveAll(r.files("unused-damaged-*")[0]); err != nil {
				t.Fatal(err)
			}
		}
		settle(t, m, r)
	}
}

// A fault that may strike all machines together starts no repair.
func TestUnreadableIsNotDamaged(t *testing.T) {
	t.Parallel()
	m := found(t, 2, 1, durableMember...)[0]
	m.must("SELECT 9")
	m.must("SET k v")
	m.stop()
	if err := run(t, append([]string{"--dir", m.dir, "--databases", "2"}, durableMember...)...); err == nil || !strings.Contains(err.Error(), "databases") {
		t.Errorf("the node ends with %v", err)
	}
}

// After a crash, a node that has lost its promise or its data files must not count as the holder that it was.
func TestLostFileCostsTheIncarnation(t *testing.T) {
	t.Parallel()
	remove := func(name string) func(*process) {
		return func(p *process) {
			if err := os.RemoveAll(filepath.Join(p.dir, name)); err != nil {
				p.t.Fatal(err)
			}
		}
	}
	for name, lose := range map[string]func(*process){
		"nothing":         func(*process) {},
		"a damaged epoch": func(p *process) { p.spoil("epoch") },
		"a missing epoch": remove("epoch"),
		"no data files":   remove("appendonlydir"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := found(t, 2, 1, durableMember...)[1]
			r.group("", "SENTINELS g mymaster "+r.addr())
			testkit.Eventually(t, "the list is stored", func() bool { return r.files(datadir.SentinelsFile) != nil })
			next := &process{t: t, dir: crashed(t, r.dir)}
			lose(next)
			next = life(t, next.dir, durableMember...)
			same := next.incarnation() == r.incarnation()
			if group := next.fact("g 1 1 1", "group"); group != "g" || same != (name == "nothing") {
				t.Errorf("its group is %q; it has the same incarnation: %v", group, same)
			}
		})
	}
}

// A node keeps its incarnation only if a crash explains the torn end of its file.
func TestTornEndOrDamage(t *testing.T) {
	t.Parallel()
	zero := func(from, to int) func([]byte) []byte {
		return func(b []byte) []byte { clear(b[len(b)-from : len(b)-to]); return b }
	}
	cut := func(rest int) func([]byte) []byte {
		return func(b []byte) []byte { return b[:(len(b)-1000)/4096*4096+rest] }
	}
	for name, c := range map[string]struct {
		alone   bool // its record shows that the power has not failed
		change  func([]byte) []byte
		verdict string
	}{
		"zeros end the last batch":        {false, zero(5000, 0), "complete"},
		"a hole in the last batch":        {false, zero(5000, 1000), "complete"},
		"zeros end several batches":       {false, zero(15000, 0), "incomplete"},
		"alone, an interrupted write":     {true, cut(0), "complete"},
		"alone, cut within a sector":      {true, cut(7), "incomplete"},
		"alone, zeros end the last batch": {true, zero(5000, 0), "incomplete"},
		"alone, a hole in the last batch": {true, zero(5000, 1000), "damaged"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var m *process
			if c.alone {
				m = life(t, t.TempDir(), durableMember...).serveAlone()
				testkit.Eventually(t, "the record is stored", func() bool { return m.files(datadir.AloneFile) != nil })
			} else {
				m = found(t, 2, 1, durableMember...)[0]
			}
			for range 3 {
				m.must("SET k " + strings.Repeat("v", 10000))
			}
			next := &process{t: t, dir: crashed(t, m.dir)}
			file := next.files("appendonlydir/*.incr.aof")[0]
			b, err := os.ReadFile(file)
			if last := bytes.LastIndex(b, []byte("vvvvvvvv")); err == nil {
				batch, _, _ := bytes.Cut(b[last:], []byte("#[")) // heartbeats may follow
				err = os.WriteFile(file, c.change(b[:last+len(batch)]), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			life(t, next.dir, durableMember...).stop() // the verdict must outlast a restart
			s, verdict := life(t, next.dir, durableMember...).sealAgain(), "complete"
			if s.Damaged {
				verdict = "damaged"
			} else if s.Incarnation != m.incarnation() && s.Alone.Epoch == 0 {
				verdict = "incomplete"
			}
			if verdict != c.verdict {
				t.Errorf("the file counts as %s, want %s", verdict, c.verdict)
			}
		})
	}
}
