package archive_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/resp"
)

var nodeIDs = strings.NewReplacer("<a>", strings.Repeat("a", 40), "<b>", strings.Repeat("b", 40))

// nodeLog encodes commands that are separated by semicolons. Annotations stay as they are.
func nodeLog(script string) string {
	var b []byte
	for line := range strings.SplitSeq(nodeIDs.Replace(script), ";") {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") {
			b = append(b, line+"\r\n"...)
		} else if line != "" {
			b = resp.AppendCommand(b, strings.Fields(line)...)
		}
	}
	return string(b)
}

// nodeBase returns an empty snapshot of epoch 1. An offset of 0 stands for a snapshot of Redis.
func nodeBase(created int64, offset uint64) string {
	info := rdb.Info{Created: created}
	if offset > 0 {
		info.StreamID, info.StreamOffset, info.DataEpoch = nodeIDs.Replace("<a>"), offset, 1
	}
	w := rdb.NewWriter(false)
	w.Header(info)
	return string(w.Seal(w.Take(rdb.Piece{}), true))
}

// putNodeFile writes a file that was last modified in second 200.
func putNodeFile(t *testing.T, path, text string) {
	t.Helper()
	at := time.Unix(200, 0)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, at, at)); err != nil {
		t.Fatal(err)
	}
}

// putNodeLog writes the append-only files of a node, and returns dir.
func putNodeLog(t *testing.T, dir, base string, incr ...string) string {
	t.Helper()
	name := "log.1.base.aof"
	if strings.HasPrefix(base, "REDIS") {
		name = "log.1.base.rdb"
	}
	manifest := "file " + name + " seq 1 type b\n"
	putNodeFile(t, filepath.Join(dir, "journal", name), base)
	for i, text := range incr {
		name := fmt.Sprintf("log.%d.incr.aof", i+1)
		manifest += fmt.Sprintf("file %s seq %d type i\n", name, i+1)
		putNodeFile(t, filepath.Join(dir, "journal", name), text)
	}
	putNodeFile(t, filepath.Join(dir, "journal", "log.manifest"), manifest)
	return dir
}

func openNodeDir(t *testing.T, dir string) archive.History {
	t.Helper()
	timeline, err := archive.OpenNode(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { timeline.(io.Closer).Close() })
	return timeline
}

// nodeWrites is an aof.Sink that lists the last argument of each write, after its database if that is not 0.
type nodeWrites struct{ strings.Builder }

func (*nodeWrites) Place(aof.Place) error { return nil }

func (*nodeWrites) Snapshot(r *bufio.Reader) error {
	_, _, err := rdb.Check(r, func(rdb.Entry) {})
	return err
}

func (w *nodeWrites) Unit(u *aof.Unit) error {
	for _, c := range u.Commands {
		if c.Writes() {
			fmt.Fprintf(w, "%.0d%s", max(c.DB, 0), c.Args[len(c.Args)-1])
		}
	}
	return nil
}

// restoreNode returns the position of a target, and the writes before it in brackets, or else the error.
func restoreNode(t *testing.T, timeline archive.Timeline, target archive.Target) (position, writes string) {
	t.Helper()
	p, err := timeline.Resolve(t.Context(), target)
	if err != nil {
		return "", err.Error()
	}
	r, err := timeline.Read(t.Context(), p, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var w nodeWrites
	if err := aof.ReadStream(r, &w); err != nil {
		return p.Position, err.Error()
	}
	return p.Position, "[" + w.String() + "]" + strings.Join(p.Warnings, " ")
}

func TestNodeTargets(t *testing.T) {
	const latest, lastFlush, untimed = 0, -1, "no timestamps"
	base, log := nodeBase(100, 1000), nodeLog
	for name, tc := range map[string]struct {
		base string
		incr []string
		want map[int64]string
	}{
		"timestamps": {base, []string{log("#TS:110; DEL a; PING; DEL b; #TS:120; FLUSHALL; #TS:130; MULTI; DEL c; FLUSHDB; EXEC; DEL d; #HF+40")},
			map[int64]string{100: "too early", 101: "[]", 110: "[]", 111: "[ab]", 120: "[ab]", 121: "[abFLUSHALL]", 300: "last written",
				1 << 40: "future", lastFlush: "[abFLUSHALL]", latest: "[abFLUSHALLcFLUSHDBd]"}},
		"none":               {base, []string{log("DEL a; FLUSHALL")}, map[int64]string{101: untimed, 200: untimed, 201: "[aFLUSHALL]", lastFlush: "[a]"}},
		"flush of a restore": {base, []string{log("DEL a; FLUSHALL; DEL b; " + archive.RestoreFlush)}, map[int64]string{lastFlush: "[a]"}},
		"on later":           {base, []string{log("DEL a; #TS:120; DEL b")}, map[int64]string{110: untimed, 120: untimed, 121: "[ab]", lastFlush: "no FLUSHALL"}},
		"off for a while":    {base, []string{log("#TS:110; DEL a; #UNTIMED; DEL b; #TS:130; DEL c")}, map[int64]string{110: "[]", 111: untimed, 131: "[abc]"}},
		"off after a start":  {base, []string{log("#TS:110; DEL a; #HF:<b>:1020:1; DEL b")}, map[int64]string{111: untimed}},
		"off in a new file":  {base, []string{log("#TS:110; DEL a"), log("DEL b")}, map[int64]string{111: untimed}},
		"decoy":              {base, []string{log("#TS:110; #HF:<b>:01000:1; DEL a; #TS:120; DEL b")}, map[int64]string{111: "[a]"}},
		"records": {base, []string{log("PING hf:backup:105:0; #TS:110; DEL a; PING hf:backup:107:0; DEL b; PING hf:epoch:2:x; #TS:120; DEL c")},
			map[int64]string{105: "[]", 106: "[a]", 108: "[ab]", 120: "[ab]", 121: "[abc]"}},
		"clock set back": {base, []string{log("#TS:150; DEL a; #TS:110; DEL b")}, map[int64]string{120: "[]A clock was set back"}},
		"clock was ahead": {base, []string{log("#TS:110; DEL a; #TS:9000000000; DEL b; #TS:112; DEL c; #TS:114; DEL d")},
			map[int64]string{113: "[abc]A clock was set back", 115: "[abcd]A clock was set back"}},
		"clock was behind": {base, []string{log("#TS:110; DEL a; #TS:120; DEL b; #TS:105; DEL c; #TS:130; DEL d")},
			map[int64]string{115: "[a]A clock was set back", 125: "[abc]"}},
		"commands as base": {log("#TS:100; SELECT 2; DEL y; DEL z; #HF:<a>:1000:1"), []string{log("#TS:110; DEL a; FLUSHALL")},
			map[int64]string{100: "too early", 101: "[2y2z]", lastFlush: "[2y2za]"}},
		"Redis": {nodeBase(100, 0), []string{log("#TS:110; DEL a; #TS:120; FLUSHALL")}, map[int64]string{101: "[]", 111: "[a]", lastFlush: "[a]"}},
		"two flushes": {base, []string{log("#TS:110; DEL a; FLUSHALL; #TS:120; FLUSHALL")},
			map[int64]string{lastFlush: "earlier FLUSHALL at 1970-01-01T00:01:50Z. The position 1-" + nodeIDs.Replace("<a>@1020")}},
		"incomplete end": {base, []string{log("#TS:110; DEL a; MULTI; DEL b") + "*1\r"}, map[int64]string{latest: "[a]"}},
		"damage": {base, []string{log("#TS:110; DEL a; #TS:120; DEL b") + "junk\n" + log("FLUSHALL")},
			map[int64]string{120: "[a]", 121: "damaged", latest: "@1040 (before the damage)", lastFlush: "damaged"}},
		"shortened file": {base, []string{log("DEL a"), log("#HF:<a>:1040:1; DEL c")}, map[int64]string{latest: "missing"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := putNodeLog(t, t.TempDir(), tc.base, tc.incr...)
			timeline := openNodeDir(t, dir)
			for second, want := range tc.want {
				target := archive.Target{LastFlush: second == lastFlush}
				if second > 0 {
					target.Time = time.Unix(second, 0)
				}
				position, got := restoreNode(t, timeline, target)
				if !strings.Contains(got, want) {
					t.Errorf("%d: got %q, want %q", second, got, want)
				}
				if _, again := restoreNode(t, openNodeDir(t, dir), archive.Target{Position: position}); position != "" && !strings.HasPrefix(got, again) {
					t.Errorf("%d: its position %s gives %q, want %q", second, position, again, got)
				}
			}
			for _, r := range timeline.Ranges() {
				for at := r.From; !at.After(r.To); at = at.Add(time.Second) {
					if _, err := timeline.Resolve(t.Context(), archive.Target{Time: at}); err != nil {
						t.Fatalf("%v is listed: %v", at.Unix(), err)
					}
				}
			}
		})
	}
}

func TestNodePositionsLastUntilARewrite(t *testing.T) {
	for _, offset := range []uint64{0, 1000} {
		dir := putNodeLog(t, t.TempDir(), nodeBase(100, offset), nodeLog("DEL a; #HF+10"))
		opened := openNodeDir(t, dir)
		position, _ := restoreNode(t, opened, archive.Target{})
		target := archive.Target{Position: position}

		putNodeLog(t, dir, nodeBase(100, offset), nodeLog("DEL a; #HF+99; DEL b"))
		if _, got := restoreNode(t, openNodeDir(t, dir), target); got != "[a]" {
			t.Errorf("after more writes: %q", got)
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		putNodeLog(t, dir, nodeBase(150, 2*offset), nodeLog("DEL c"))
		if _, got := restoreNode(t, openNodeDir(t, dir), target); !strings.Contains(got, "has removed") {
			t.Errorf("after a rewrite: %q", got)
		}
		if _, got := restoreNode(t, opened, target); got != "[a]" {
			t.Errorf("from the files that were open during the rewrite: %q", got)
		}
	}
}

func TestNodeFileThatShrinksIsAnError(t *testing.T) {
	dir := putNodeLog(t, t.TempDir(), nodeBase(100, 1000), nodeLog("DEL a; DEL b"))
	timeline := openNodeDir(t, dir)
	putNodeLog(t, dir, nodeBase(100, 1000), nodeLog("DEL a"))
	if _, got := restoreNode(t, timeline, archive.Target{}); !strings.Contains(got, "was truncated") {
		t.Errorf("got %q", got)
	}
}

func TestOpenNodeFindsTheFiles(t *testing.T) {
	root := t.TempDir()
	node := putNodeLog(t, filepath.Join(root, "lib [1]/data/node"), nodeBase(100, 1000), nodeLog("DEL a"))
	putNodeFile(t, filepath.Join(node, "unused-aof-1/log.manifest"), "broken")
	putNodeFile(t, filepath.Join(node, "dump.rdb"), nodeBase(100, 1010))
	for _, stray := range []string{"../dump.rdb", "../../dump.rdb"} {
		putNodeFile(t, filepath.Join(node, stray), nodeBase(100, 0))
	}
	putNodeFile(t, filepath.Join(node, "copy/log.manifest"), "broken")
	if err := os.Chtimes(filepath.Join(node, "journal/log.1.incr.aof"), time.Time{}, time.Unix(201, 0)); err != nil {
		t.Fatal(err)
	}
	putNodeFile(t, filepath.Join(root, "saved/dump.rdb"), nodeBase(100, 0))
	putNodeFile(t, filepath.Join(root, "old/appendonly.aof"), nodeBase(100, 0)+nodeLog("DEL a"))
	for path, want := range map[string]string{
		node: "[a]", node + "/..": "[a]", node + "/../..": "[a]", node + "/journal": "[a]", node + "/journal/log.manifest": "[a]",
		node + "/journal/log.1.incr.aof": "[a]", root + "/old": "[a]", root + "/saved": "[]", root + "/saved/dump.rdb": "[]",
	} {
		if _, got := restoreNode(t, openNodeDir(t, path), archive.Target{}); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	if _, got := restoreNode(t, openNodeDir(t, root+"/saved"), archive.Target{Time: time.Unix(150, 0)}); !strings.Contains(got, "Only --to latest") {
		t.Errorf("a time in a snapshot: %q", got)
	}
	if err := openNodeDir(t, root+"/saved").FindKey(t.Context(), "a", io.Discard); !strings.Contains(fmt.Sprint(err), "no commands") {
		t.Errorf("a key in a snapshot: %v", err)
	}
	for _, path := range []string{root, root + "/missing"} {
		if _, err := archive.OpenNode(t.Context(), path); !errors.Is(err, archive.ErrNoNode) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestOpenNodeCombinesTheNodesOfAGroup(t *testing.T) {
	dir := t.TempDir()
	putNodeLog(t, dir+"/n1", nodeBase(100, 1000), nodeLog("#TS:110; DEL a; #TS:111; DEL x; DEL y; DEL z; FLUSHALL")) // a replaced master
	putNodeLog(t, dir+"/n2", nodeBase(100, 1000), nodeLog("#TS:110; DEL a; #HF:<b>:1020:2; #TS:120; FLUSHDB; PING"))
	putNodeLog(t, dir+"/n3", nodeLog("#TS:150; DEL base; #HF:<b>:1051:2"), nodeLog("PING")) // rewritten
	timeline := openNodeDir(t, dir)
	for target, want := range map[archive.Target][2]string{
		{}: {"[base]", "n3"}, {LastFlush: true}: {"[a]", "n2"}, {Time: time.Unix(115, 0)}: {"[a]", "n2"},
	} {
		p, _ := timeline.Resolve(t.Context(), target)
		if _, got := restoreNode(t, timeline, target); !strings.HasPrefix(got, want[0]) || !strings.Contains(p.Files, "/"+want[1]+"/") {
			t.Errorf("%+v: got %q from %s, want %q", target, got, p.Files, want)
		}
	}
	putNodeFile(t, dir+"/n1/epoch", `{"group":"other"}`)
	if _, err := archive.OpenNode(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "different groups") {
		t.Errorf("nodes of two groups: %v", err)
	}
}
