package aof_test

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/repl"
)

func TestTimestampsOnlyForWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, err := aof.OpenDir(aof.DirConfig{Disk: aof.OS, Root: t.TempDir(), Dir: "d", Name: "a", Log: quiet})
		if err != nil {
			t.Fatal(err)
		}
		file, _, err := dir.Continue()
		if err != nil {
			t.Fatal(err)
		}
		var on atomic.Bool
		l := &logged{stream: repl.NewBacklog(1<<20, 0)}
		l.Log = aof.StartLog(aof.LogConfig{
			Dir: dir, Source: l.stream.Reader(0, nil).Unlimited(), Durable: aof.NewDurableOffset(), Policy: aof.Never, File: file, Stamped: true,
			Timestamps: on.Load, Lazy: func() bool { return false }, Delay: func() time.Duration { return 0 }, Moved: func() {}, Changed: func() {}, Log: quiet,
			Messages: aof.Messages{End: func() uint64 { return 1 << 20 }, EpochAt: func(uint64) uint64 { return 0 }},
		})
		began := time.Now().Unix()
		for _, step := range []struct {
			on   bool
			line string
		}{
			{false, "DEL a"}, {true, "DEL b"}, {true, "PING"}, {true, "PUBLISH c m"}, {true, "PING hf:clock:1"}, {true, "REPLCONF GETACK *"},
			{true, "PING hf:setup:g:"}, {false, "PING"}, {false, "DEL c"}, {false, "DEL d"}, {true, "DEL e"},
		} {
			on.Store(step.on)
			l.add(step.line)
			time.Sleep(time.Second)
		}
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(dir.Paths()[0])
		if err != nil {
			t.Fatal(err)
		}
		var stamps []int64
		err = aof.Units(strings.NewReader(string(text)), 0, func(u *aof.Unit) error {
			if u.Writes() {
				stamps = append(stamps, max(u.Stamp-began, 0))
			}
			return nil
		})
		got := fmt.Sprint(stamps, strings.Count(string(text), "#TS:"), strings.Count(string(text), "#UNTIMED"), err)
		if want := "[0 1 6 0 0 10] 3 2 <nil>"; got != want {
			t.Errorf("got %s, want %s, in %q", got, want, text)
		}
	})
}
