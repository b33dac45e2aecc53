package backend_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/check"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/damage"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

var flips = flag.Int("flips", 500, "flipped bits that check-aof must find, for each kind of base")

func change(t *testing.T, file string, edit func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, edit(b), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// withoutChecksum makes a manifest count as one of 0.4.0.
func withoutChecksum(manifest []byte) []byte { return manifest[bytes.IndexByte(manifest, '\n')+1:] }

// withThreeFiles returns a stopped node with a base, a closed incremental file and an open one. Each of them sets the
// key with its name.
func withThreeFiles(t *testing.T, preamble string) *process {
	p := begin(t, t.TempDir(), "--appendonly", "yes", "--aof-use-rdb-preamble", preamble, "--aof-timestamp-enabled", "yes").loaded()
	for _, file := range []string{"base", "closed", "open"} {
		for i := range 10 {
			p.must(fmt.Sprintf("RPUSH list:%d %s", i, strings.Repeat("x", 1+i*i)))
			p.must("PUBLISH channel one")
			p.must("PUBLISH channel two")
		}
		p.must("EVAL redis.call('PUBLISH','c','m')redis.call('INCR','n') 0")
		if file == "open" {
			// A slow disk would put all commands into one batch, and a hole in the last batch counts as a torn write.
			p.must("WAITAOF 1 0 0")
		}
		p.must("SET " + file + " original")
		switch file {
		case "base":
			p.must("BGREWRITEAOF")
			p.rewritten()
		case "closed":
			p.must("CONFIG SET rdb-key-save-delay 30000000")
			p.must("BGREWRITEAOF")
			testkit.Eventually(t, "another file is begun", func() bool { return len(p.files("*/*.incr.aof")) == 2 })
		}
	}
	p.stop()
	return p
}

func withEachBase(t *testing.T, test func(t *testing.T, p *process)) {
	t.Parallel()
	for _, preamble := range []string{"yes", "no"} {
		t.Run("preamble "+preamble, func(t *testing.T) {
			t.Parallel()
			test(t, withThreeFiles(t, preamble))
		})
	}
}

func (p *process) manifest() string {
	return filepath.Join(p.dir, "appendonlydir", "appendonly.aof.manifest")
}

func (p *process) logContents() map[string]string {
	all := map[string]string{}
	for _, file := range p.files("appendonlydir/*") {
		b, err := os.ReadFile(file)
		if err != nil {
			p.t.Fatal(err)
		}
		all[file] = string(b)
	}
	return all
}

// copied returns a stopped node with copies of the files.
func (p *process) copied() *process {
	c := &process{t: p.t, dir: p.t.TempDir()}
	if err := os.CopyFS(c.dir, os.DirFS(p.dir)); err != nil {
		p.t.Fatal(err)
	}
	return c
}

func TestCheckFindsEveryFlip(t *testing.T) {
	withEachBase(t, func(t *testing.T, p *process) {
		files, luck := p.files("appendonlydir/appendonly.*"), rand.New(rand.NewPCG(1, 2))
		for range *flips {
			file, bit := files[luck.IntN(len(files))], luck.Int()
			flip := func(b []byte) []byte { bit %= 8 * len(b); b[bit/8] ^= 1 << (bit % 8); return b }
			change(t, file, flip)
			if _, err := check.AOF(p.manifest(), check.AOFOptions{}); !errors.Is(err, check.ErrBroken) || errors.Is(err, aof.ErrTruncated) || errors.Is(err, aof.ErrEdited) {
				t.Fatalf("byte %d, bit %d of %q: %v", bit/8, bit%8, p.logContents()[file], err)
			}
			change(t, file, flip)
		}
		if _, err := check.AOF(p.manifest(), check.AOFOptions{}); err != nil {
			t.Error(err)
		}
	})
}

// A load names the damaged file and changes none. check-aof --fix repairs every incremental file.
func TestDamageIsNamedAndFixed(t *testing.T) {
	withEachBase(t, func(t *testing.T, whole *process) {
		for _, pattern := range []string{"*.manifest", "*.base.*", "*.2.incr.aof", "*.3.incr.aof"} {
			for name, spoil := range map[string]func([]byte) []byte{
				"flipped":    func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
				"hole":       func(b []byte) []byte { clear(b[:min(len(b), 512)]); return b },
				"zeroed end": func(b []byte) []byte { clear(b[len(b)-8:]); return b },
				"cut end":    func(b []byte) []byte { return b[:len(b)/2] },
				"only end":   func([]byte) []byte { return nil },
				"missing":    nil,
			} {
				p, what := whole.copied(), pattern+", "+name
				file := p.files("*/" + pattern)[0]
				if spoil != nil {
					change(t, file, spoil)
				} else if err := os.Remove(file); err != nil {
					t.Fatal(err)
				}
				if torn := pattern == "*.3.incr.aof" && strings.HasSuffix(name, "end"); !torn {
					before, err := p.logContents(), run(t, "--dir", p.dir, "--appendonly", "yes")
					if found, ok := errors.AsType[*damage.Error](err); !ok || found.File != file || !maps.Equal(before, p.logContents()) {
						t.Fatalf("%s: %v", what, err)
					}
				}
				_, err := check.AOF(p.manifest(), check.AOFOptions{Fix: true})
				if (err == nil) != strings.Contains(pattern, "incr") {
					t.Fatalf("%s: --fix returns %v", what, err)
				} else if err != nil {
					continue
				}
				if pattern == "*.2.incr.aof" && p.files("*/*.3.incr.aof.cut-at-0") == nil {
					t.Errorf("%s: the later file is gone", what)
				}
				p = begin(t, p.dir, "--appendonly", "yes", "--aof-load-truncated", "no").loaded()
				if got := p.must("GET base").Text; got != "original" {
					t.Errorf("%s: got %q", what, got)
				}
				p.stop()
			}
		}
	})
}

func TestUnusableIsNotDamaged(t *testing.T) {
	withAndWithoutLog(t, func(t *testing.T, appendOnly string) {
		p := begin(t, t.TempDir(), "--appendonly", appendOnly).loaded()
		for _, line := range []string{"SELECT 9", "SET a 1", map[string]string{"yes": "BGREWRITEAOF", "no": "SAVE"}[appendOnly]} {
			p.must(line)
		}
		p.rewritten()
		p.stop()
		file := slices.Concat(p.files("*/*.rdb"), p.files("*.rdb"))[0]
		want := func(what string, damaged bool, flags ...string) error {
			err := run(t, append(flags, "--dir", p.dir, "--appendonly", appendOnly)...)
			if err == nil || errors.As(err, new(*damage.Error)) != damaged {
				t.Errorf("%s: %v", what, err)
			}
			return err
		}
		_ = want("too few databases", false, "--databases", "4")
		change(t, file, func(b []byte) []byte { return bytes.Replace(b, []byte("\xfe\x09"), []byte("\xfe\x29"), 1) })
		_ = want("a flip in the database's number", true)
		if err := errors.Join(os.Remove(file), os.Mkdir(file, 0o700)); err != nil {
			t.Fatal(err)
		}
		if err := want("a failed read", false); !errors.As(err, new(*fs.PathError)) {
			t.Errorf("got %v", err)
		}
	})
}

func TestDamagedSnapshotBesideTheLog(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--appendonly", "yes").loaded()
	for _, line := range []string{"SET a 1", "CONFIG SET appendonly no", "SET a 2", "SAVE"} {
		p.must(line)
	}
	p.stop()
	change(t, p.files("dump.rdb")[0], func(b []byte) []byte { b[len(b)-10] ^= 1; return b })
	if err := run(t, "--dir", p.dir, "--appendonly", "yes"); !errors.As(err, new(*damage.Error)) {
		t.Errorf("the snapshot has the only copy of a write, and the node ends with %v", err)
	}
}

func TestFlushIsRemovedByHand(t *testing.T) {
	t.Parallel()
	const flush = `(?i)\*1\r\n\$8\r\nFLUSHALL\r\n`
	for _, later := range []string{"nothing", "a write", "a restart"} {
		t.Run("before "+later, func(t *testing.T) {
			t.Parallel()
			whole := begin(t, t.TempDir(), "--appendonly", "yes").loaded()
			whole.must("SET a 1")
			whole.must("WAITAOF 1 0 0")
			whole.must("FLUSHALL")
			whole.must("WAITAOF 1 0 0")
			if later == "a restart" {
				whole.stop()
				whole = begin(t, whole.dir, "--appendonly", "yes").loaded()
			}
			if later != "nothing" {
				whole.must("SET b 2")
			}
			keys := whole.must("DBSIZE").Int + 1
			whole.stop()
			for _, lines := range []string{flush, `#.*\n` + flush, flush + `#.*\n`, `#.*\n` + flush + `#.*\n`} {
				p := whole.copied()
				change(t, p.files("*/*.incr.aof")[0], func(b []byte) []byte { return regexp.MustCompile(lines).ReplaceAll(b, nil) })
				for start := range 3 {
					if start == 2 {
						p.acceptEdits()
					}
					if p = begin(t, p.dir, "--appendonly", "yes").loaded(); p.must("DBSIZE").Int != keys {
						t.Errorf("without %s, start %d: keys are missing", lines, start)
					}
					p.stop()
				}
			}
		})
	}
}

func (p *process) acceptEdits() {
	p.t.Helper()
	for _, o := range []check.AOFOptions{{AcceptEdits: true}, {}} {
		if _, err := check.AOF(p.manifest(), o); err != nil {
			p.t.Fatal(err)
		}
	}
}

func TestEditOfTheSameLengthNeedsTheFlag(t *testing.T) {
	t.Parallel()
	whole := withThreeFiles(t, "no")
	for key, pattern := range map[string]string{"base": "*/*.base.aof", "closed": "*/*.2.incr.aof", "open": "*/*.3.incr.aof"} {
		for _, value := range []string{"modified", "short", "much longer than before"} {
			p := whole.copied()
			change(t, p.files(pattern)[0], func(b []byte) []byte {
				return bytes.Replace(b, []byte("$8\r\noriginal"), fmt.Appendf(nil, "$%d\r\n%s", len(value), value), 1)
			})
			if value == "modified" {
				if err := run(t, "--dir", p.dir, "--appendonly", "yes"); err == nil || !strings.Contains(err.Error(), "--accept-edits") {
					t.Fatalf("%s: %v", key, err)
				}
				p.acceptEdits()
			}
			if p = begin(t, p.dir, "--appendonly", "yes").loaded(); p.must("GET "+key).Text != value {
				t.Errorf("%s is not %q", key, value)
			}
			p.stop()
		}
	}
}

func TestMemberNeedsItsEditAccepted(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, durableMember...)
	m, r := all[0], all[1]
	for _, line := range []string{"SET a 1", "FLUSHALL", "INCR b"} {
		m.must(line)
	}
	r.stop()
	change(t, r.files("*/*.incr.aof")[0], func(b []byte) []byte { return bytes.Replace(b, []byte(appendOnlyText("FLUSHALL")), nil, 1) })
	if _, err := check.AOF(r.manifest(), check.AOFOptions{Fix: true}); !errors.Is(err, aof.ErrEdited) {
		t.Fatalf("--fix returns %v", err)
	}
	r = life(t, r.dir, durableMember...)
	r.awaitReport("--accept-edits")
	r.stop()
	r.acceptEdits()
	if r = life(t, r.dir, durableMember...); !strings.HasPrefix(r.info("db0"), "keys=2,") {
		t.Fatalf("it has %s", r.info("db0"))
	}
	partial := m.info("sync_partial_ok")
	r.followIn(1, m)
	r.awaitCopyOf(m)
	if m.info("sync_partial_ok") != partial {
		t.Error("the edited data has passed for the master's")
	}
}

func TestCutsLeaveValidFiles(t *testing.T) {
	t.Parallel()
	whole := withThreeFiles(t, "no")
	for pattern, before := range map[string]string{"*/*.base.aof": "#HF:", "*/*.2.incr.aof": "*3", "*/*.3.incr.aof": "#]"} {
		p := whole.copied()
		file := p.files(pattern)[0]
		dir, err := aof.OpenDir(aof.DirConfig{Root: p.dir, Dir: "appendonlydir", Name: "appendonly.aof"})
		if err == nil {
			err = dir.CutAt(filepath.Base(file), int64(strings.LastIndex(p.logContents()[file], before)))
		}
		for reader, result := range readByTools(t, p, file) {
			if err != nil || result != nil || p.files("*/*.cut-at-*") != nil {
				t.Errorf("%s: %v; %s returns %v", pattern, err, reader, result)
			}
		}
	}
	const future = 1 << 40
	change(t, whole.files("*/*.3.incr.aof")[0], func(b []byte) []byte {
		return aof.AppendBatch(b, int64(len(b)), append(aof.AppendTime([]byte(appendOnlyText("SET a 1")), future+1), appendOnlyText("SET a 2")...))
	})
	for _, o := range []check.AOFOptions{{Until: future}, {}} {
		if r, err := check.AOF(whole.manifest(), o); err != nil || (r.Kept != "") != (o.Until != 0) {
			t.Errorf("%+v: %q, %v", o, r.Kept, err)
		}
	}
}

func redisLoads(t *testing.T, program string, p *process) {
	checker := exec.Command(program, p.manifest())
	checker.Args[0] = strings.Replace(filepath.Base(program), "server", "check-aof", 1) // the name selects the tool
	if out, err := checker.CombinedOutput(); err != nil {
		t.Errorf("%s: %v: %s", checker.Args[0], err, out)
	}
	server := redistest.StartProgram(t, program, "--dir", p.copied().dir, "--appendonly", "yes", "--aof-load-truncated", "no")
	c := p.dial(int(netip.MustParseAddrPort(server.Addr).Port()))
	defer c.Close()
	testkit.Eventually(t, "Redis has the data", func() bool {
		v, err := ask(t, c, "EXISTS", "base", "closed", "open")
		return err == nil && v.Int == 3
	})
}

func TestRedisSkipsTheChecksums(t *testing.T) {
	withEachBase(t, func(t *testing.T, p *process) { redisLoads(t, redistest.Path(t), p) })
}

func TestNewerServersSkipTheChecksums(t *testing.T) {
	programs := redistest.Newer(t)
	withEachBase(t, func(t *testing.T, p *process) {
		for _, program := range programs {
			redisLoads(t, program, p)
		}
	})
}
