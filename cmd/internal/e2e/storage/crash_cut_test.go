package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Wherever an append-only file is truncated, a node loads the complete units or reports the
// offset of the damage. check-aof agrees, and both can repair the last file.
func TestCutsAreFoundAndMended(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	rnd := crashRandom(t)
	k := newKillable(t, "--appendonly yes --appendfsync always "+slowSnapshots)
	ws := newWriters(t, rnd, 3)
	k.start("")
	k.fill(150)
	rewrites := k.repeat(nil, "BGREWRITEAOF") // killed in one of them, it leaves two incremental files
	ws.strike(k.addr(), 500+rnd.IntN(500), k.kill)
	<-rewrites
	sent := make([]int, len(ws.all))
	for i, w := range ws.all {
		sent[i] = w.sent
	}
	manifest, files := logFiles(t, k.dir)
	refused, loaded := 0, 0
	for round := range *crashCuts {
		c := &killable{t: t, port: k.port, dir: t.TempDir(), args: k.args, p: harness.NewDaemon(t, fmt.Sprint("the node of round ", round))}
		at := filepath.Join(c.dir, "appendonlydir")
		if err := os.CopyFS(at, os.DirFS(filepath.Join(k.dir, "appendonlydir"))); err != nil {
			t.Fatal(err)
		}
		which := min(rnd.IntN(len(files)+1), len(files)-1) // the last one more often
		file := filepath.Join(at, files[which])
		stat, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		cut := rnd.Int64N(stat.Size() + 1)
		if err := os.Truncate(file, cut); err != nil {
			t.Fatal(err)
		}
		last := which == len(files)-1
		fix := round%2 == 0 // otherwise the node repairs the file, which is the default
		switch broken := c.judge(filepath.Join(at, manifest), cut, which > 0, fix); {
		case broken:
			refused++
		case !last && cut < stat.Size():
			t.Errorf("nobody has noticed the cut of %s at %d", file, cut)
		}
		if !last {
			continue
		}
		loaded++
		// Acknowledged writes may be lost, but the remaining data must be a state that once existed.
		c.start("")
		for i, w := range ws.all {
			w.sent = sent[i]
		}
		ws.audit(c.addr(), make([]int, len(ws.all)))
		c.kill()
	}
	t.Logf("%d cuts: %d broke a file, and node and check-aof named the same place; %d of the last file, each loaded as a state of the past",
		*crashCuts, refused, loaded)
}

// logFiles names the manifest and the files that it lists, in order.
func logFiles(t *testing.T, dir string) (manifest string, files []string) {
	t.Helper()
	manifest = "appendonly.aof.manifest"
	text, err := os.ReadFile(filepath.Join(dir, "appendonlydir", manifest))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); words[0] == "file" && words[5] != "h" {
			files = append(files, words[1])
		}
	}
	if len(files) < 2 {
		t.Fatalf("the manifest lists %q", files)
	}
	return manifest, files
}

var atOffset = regexp.MustCompile(`(?:at|reading) offset (\d+)`)

// faultPlace is the first offset in a file that a message names, "" without one.
func faultPlace(message string) string {
	message = strings.ReplaceAll(message, "data starts at offset", "") // a gap between files also names one of the stream
	if found := atOffset.FindStringSubmatch(message); found != nil {
		return found[1]
	}
	return ""
}

// judge runs check-aof and a node without automatic repair on truncated files, and reports
// whether they reject them. They must agree. If they accept, all units before the cut are
// complete. With fix, an incremental file is repaired.
func (c *killable) judge(manifest string, cut int64, incremental, fix bool) (refused bool) {
	c.t.Helper()
	c.launch("--aof-load-truncated no")
	var loads bool
	harness.Await(c.t, 20*time.Second, "the node has loaded or given up", func() error {
		if !c.p.Running() {
			return nil
		}
		_, err := harness.Do(c.t, 5*time.Second, c.addr(), "PING")
		loads = err == nil
		return err
	})
	if loads {
		c.kill()
	}
	_, fault, status := harness.Execute(c.t, 20*time.Second, "check-aof", manifest)
	if loads != (status == 0) {
		c.t.Fatalf("cut at %d, the node loads the files: %v; check-aof exits with %d: %s", cut, loads, status, fault)
	}
	if loads {
		return false
	}
	if c.p.Err() == nil {
		c.t.Errorf("cut at %d, the node gave up with status 0", cut)
	}
	own, other := faultPlace(c.p.Out.String()), faultPlace(fault)
	if own == "" || own != other {
		c.t.Fatalf("cut at %d, the node and check-aof say %q and %q: %s", cut, own, other, fault)
	}
	if !fix {
		return true
	}
	_, fault, status = harness.Execute(c.t, 20*time.Second, "check-aof", "--fix", manifest)
	if mends := status == 0; mends != incremental {
		c.t.Fatalf("cut at %d, in an incremental file: %v; check-aof --fix exits with %d: %s", cut, incremental, status, fault)
	}
	if !incremental {
		return true
	}
	if _, fault, status = harness.Execute(c.t, 20*time.Second, "check-aof", manifest); status != 0 {
		c.t.Fatalf("cut at %d, mended, check-aof exits with %d: %s", cut, status, fault)
	}
	return true
}
