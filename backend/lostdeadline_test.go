package backend_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
)

func TestReplayOfPassedDeadlinesSparesRenewedKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old, promoted := begin(t, dir, "--appendonly", "yes", "--appendfsync", "always").loaded(), begin(t, t.TempDir()).loaded()
	old.must("SET order paid EX 3600")
	payload := old.must("DUMP order").Text
	const text, hash, field = "SET # new EX 3600", "HSET # f new,EXPIRE # 3600", "HSETEX # EX 3600 FIELDS 1 f new"
	cases := map[string]string{
		"SET # v EX 1": text, "SETEX # 1 v": text, "SET # v,INCR n,EXPIRE # 1": text, "set # pxat,GETEX # EX 1": text,
		"MSETEX 1 # v EX 1": text, "RESTORE # 1000 @ REPLACE": text, "SET # v EX 99,EXPIRE # 1": text,
		"MULTI,SET # v,EXPIRE # 1,EXEC": text, "HSET # f v,EXPIRE # 1": hash,
		"HSETEX # EX 1 FIELDS 2 f v g v": field, "HSET # f v,HEXPIRE # 1 FIELDS 1 f": field,
	}
	run := func(p *process, lines, key string) {
		for line := range strings.SplitSeq(lines, ",") {
			words := strings.Fields(line)
			for i := range words {
				words[i] = strings.NewReplacer("#", key, "@", payload).Replace(words[i])
			}
			doAll(t, p.data, words)
		}
	}
	for writes, renewal := range cases {
		run(old, writes, "live "+writes)
		run(old, writes, "gone "+writes)
		run(promoted, renewal, "live "+writes)
	}
	testkit.Eventually(t, "the keys expire", func() bool { return old.must("DBSIZE").Int == 2 })

	each := func(pattern string, visit func(*aof.Unit) error) {
		names, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, name := range names {
			file, _ := os.ReadFile(name)
			if err := aof.Units(bytes.NewReader(file), 0, visit); err != nil {
				t.Fatal(err)
			}
		}
	}
	lost := aof.NewDiscardedFile(nil, dir, aof.DiscardedRange{}, 0)
	each("*/*.incr.aof", lost.Unit)
	if _, err := lost.Commit(); err != nil {
		t.Fatal(err)
	}
	each("lost-*", func(u *aof.Unit) error {
		for _, c := range u.Commands {
			var words []string
			for _, arg := range c.Args {
				words = append(words, string(arg))
			}
			if _, err := ask(t, promoted.data, words...); err != nil && !strings.Contains(err.Error(), "BUSYKEY") {
				return err
			}
		}
		return nil
	})
	for writes := range cases {
		for key, want := range map[string]int64{"live " + writes: 1, "gone " + writes: 0, "order": 1} {
			if got, _ := ask(t, promoted.data, "EXISTS", key); got.Int != want {
				t.Errorf("EXISTS %q: %d", key, got.Int)
			}
		}
	}
}
