package backend_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"holdfast/backend"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// appendOnlyText encodes commands that are separated by semicolons. Annotations stay as they are.
func appendOnlyText(script string) string {
	var b []byte
	for line := range strings.SplitSeq(script, ";") {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") {
			b = append(b, line+"\r\n"...)
		} else {
			b = resp.AppendCommand(b, strings.Fields(line)...)
		}
	}
	return string(b)
}

func rebuildText(t *testing.T, input string) string {
	t.Helper()
	var out strings.Builder
	if _, _, err := backend.Rebuild(t.Context(), strings.NewReader(input), &out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// rebuiltKeys returns the header of a snapshot, and a line for each key.
func rebuiltKeys(t *testing.T, snapshot string) (rdb.Info, string) {
	t.Helper()
	data, err := store.New(5000)
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	info, err := rdb.LoadWhole(strings.NewReader(snapshot), data, rdb.Watch{})
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	walk, _ := data.StartWalk(func(db int, key []byte, v store.Value, expire int64) error {
		line := fmt.Sprintf("%d/%s=%.8s", db, key, v.Bytes)
		if v.Type == store.Hash {
			line = fmt.Sprintf("%d/%s=", db, key)
			h := v.Hash()
			h.EachWithExpiry(func(field, _ []byte, at int64) bool { line += fmt.Sprintf("%s@%d,", field, at); return true })
		}
		if expire != store.NoExpire {
			line += fmt.Sprint("@", expire)
		}
		lines = append(lines, line)
		return nil
	})
	walk.Step(1 << 30)
	slices.Sort(lines)
	return info, strings.Join(lines, " ")
}

func TestRebuildReplays(t *testing.T) {
	testkit.Long(t)
	text := appendOnlyText
	for name, tc := range map[string]struct{ input, want string }{
		"nothing":         {"", ""},
		"expired key":     {text("SET a 1 PXAT 1000; SET b 2; PEXPIREAT b 2000"), "0/a=1@1000 0/b=2@2000"},
		"extended life":   {text("SET a 1 PXAT 1000; INCR a; PERSIST a"), "0/a=2"},
		"expired field":   {text("HSET h f 1; HPEXPIREAT h 1000 FIELDS 1 f"), "0/h=f@1000,"},
		"many databases":  {text("SELECT 2000; SET a 1; MOVE a 2500; SET b 2; COPY b c DB 3000 REPLACE; SWAPDB 2000 4000"), "2500/a=1 3000/c=2 4000/b=2"},
		"flush":           {text("SET a 1; FLUSHALL; SET b 2"), "0/b=2"},
		"script of Redis": {string(resp.AppendCommand(nil, "EVAL", "redis.call('set', 'a', 1)", "0")), "0/a=1"},
		"large value":     {text("SET a " + strings.Repeat("x", 5<<20)), "0/a=xxxxxxxx"},
		"stream": {text("#TS:5; PING; PING hf:backup:5:0; REPLCONF GETACK *; MULTI; PUBLISH c m; SET a 1; EXEC") + "   \n" +
			text("PING hf:gap; #HF+20; INCR a"), "0/a=2"},
	} {
		t.Run(name, func(t *testing.T) {
			snapshot := rebuildText(t, tc.input)
			for _, s := range []string{snapshot, rebuildText(t, snapshot)} {
				if _, got := rebuiltKeys(t, s); got != tc.want {
					t.Errorf("got %q, want %q", got, tc.want)
				}
			}
		})
	}
}

func TestRebuildCountsKeys(t *testing.T) {
	input := appendOnlyText("SET a 1 PXAT 1000; SET b 1 PXAT 9000000000000; SELECT 1; SET c 1")
	if keys, expired, err := backend.Rebuild(t.Context(), strings.NewReader(input), io.Discard); keys != 3 || expired != 1 || err != nil {
		t.Errorf("got %d keys, %d expired, %v; want 3 and 1", keys, expired, err)
	}
}

func TestRebuildBeginsAHistoryOfItsOwn(t *testing.T) {
	enc := rdb.NewWriter(false)
	source := rdb.Info{StreamID: strings.Repeat("a", 40), StreamOffset: 500, StreamDB: 3, DataEpoch: 7, CommitInfo: "x", ReplyCache: "y",
		ScanOrder: store.NewScanOrder().Secret()}
	enc.Header(source)
	snapshot := rebuildText(t, string(enc.Seal(enc.Take(rdb.Piece{}), true))+appendOnlyText("SET a 1"))
	if _, keys := rebuiltKeys(t, snapshot); keys != "3/a=1" {
		t.Errorf("got %q, want the key in the database that the header names", keys)
	}
	got, _, err := rdb.ReadHeader(strings.NewReader(snapshot))
	if err != nil || len(got.StreamID) != 40 || got.StreamID == source.StreamID || got.StreamOffset == 0 || got.DataEpoch != 0 ||
		got.CommitInfo != "" || got.ReplyCache != "" || got.ScanOrder == source.ScanOrder {
		t.Errorf("the header is %+v, %v", got, err)
	}
}

func TestRebuildKeepsTheSetupWithoutApplyingIt(t *testing.T) {
	setup := func(changes ...string) string {
		b := []byte("g:")
		for _, c := range changes {
			b = resp.AppendCommand(b, strings.Split(c, "|")...)
		}
		return string(b)
	}
	record := func(changes ...string) string {
		return string(resp.AppendCommand(nil, "PING", "hf:setup:"+setup(changes...)))
	}
	const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
	base := rebuildText(t, record("user|old|on")+record("whole||", "user|ann|on", "user|bob|on", "loaded||return 1", "setting|maxmemory|1")+
		string(resp.AppendCommand(nil, "FUNCTION", "LOAD", library)))
	info, keys := rebuiltKeys(t, rebuildText(t, base+
		record("user|bob|", "flush||", "loaded||return 2", "setting|maxmemory-policy|allkeys-lru", "setting|hll-sparse-max-bytes|0")+
		record("setting|group.pause|1 all", string(groupsetup.SavedConfig)+"|1|")+appendOnlyText("SET a 1; SET b 2")))
	want := setup("whole||", "loaded||return 2", "setting|hll-sparse-max-bytes|0", "setting|maxmemory|1", "setting|maxmemory-policy|allkeys-lru",
		"user|ann|on", "user|bob|")
	if info.Setup != want || keys != "0/a=1 0/b=2" || !slices.Equal(info.Functions, []string{library}) {
		t.Errorf("got the keys %q, the functions %q and the setup\n%q, want\n%q", keys, info.Functions, info.Setup, want)
	}
}

func TestRebuildFails(t *testing.T) {
	text, base := appendOnlyText, rebuildText(t, appendOnlyText("SET a 1"))
	place := "#HF:" + strings.Repeat("a", 40)
	for input, want := range map[string]string{
		text("JSON.SET a $ 1"):                           "does not know",
		text("SET a x; INCR a"):                          "not an integer",
		text("MULTI; SET a 1"):                           aof.ErrTruncated.Error(),
		text("SET a 1")[:20]:                             aof.ErrTruncated.Error(),
		text("PING hf:setup:g:*3"):                       "damaged",
		text(place + ":0:1; SET a 1;" + place + ":99:1"): "missing",
		text("SELECT 99999999999; SET a 1"):              "no server has",
		base[:len(base)-3]:                               "cannot load",
		base + "junk\n":                                  aof.ErrFormat.Error(),
	} {
		if _, _, err := backend.Rebuild(t.Context(), strings.NewReader(input), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", input, err, want)
		}
	}
	broken := errors.New("broken")
	for _, before := range []string{"", base[:5], base[:40], base, base + text("SET b 2")} {
		in := io.MultiReader(strings.NewReader(before), iotest.ErrReader(broken))
		if _, _, err := backend.Rebuild(t.Context(), in, io.Discard); !errors.Is(err, broken) {
			t.Errorf("a reader that fails after %d bytes: got %v", len(before), err)
		}
	}
	_, closed := io.Pipe()
	closed.Close()
	if _, _, err := backend.Rebuild(t.Context(), strings.NewReader(base), closed); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a writer that fails: got %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := backend.Rebuild(ended, strings.NewReader(base), io.Discard); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled context: got %v", err)
	}
}

// BenchmarkRebuild rebuilds a million small keys, from commands and from a snapshot.
func BenchmarkRebuild(b *testing.B) {
	var commands []byte
	for i := range 1_000_000 {
		commands = resp.AppendCommand(commands, "SET", fmt.Sprint("key:", i), fmt.Sprintf("value:%026d", i*7919))
	}
	var snapshot bytes.Buffer
	if _, _, err := backend.Rebuild(b.Context(), bytes.NewReader(commands), &snapshot); err != nil {
		b.Fatal(err)
	}
	for name, input := range map[string][]byte{"commands": commands, "snapshot": snapshot.Bytes()} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, _, err := backend.Rebuild(b.Context(), bytes.NewReader(input), io.Discard); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
