package aof_test

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/internal/repl"
)

var omitSeeds = flag.Int("omit.seeds", 40, "random streams that are written without their messages")

var trueID = strings.Repeat("a", repl.IDLen)

// recount loads files, and counts the offset both as this release and as an earlier one does.
type recount struct {
	writes    []string
	offset    uint64
	earlier   uint64
	earlierID string
	belated   bool
	report    string // the last hf:confirmed record
}

func (r *recount) Snapshot(*bufio.Reader) error { return nil }

func (r *recount) Unit(u *aof.Unit) error {
	r.offset += u.Size()
	r.belated = r.belated || u.Belated
	r.earlier += uint64(len(u.Raw))
	for _, c := range u.Commands {
		if string(c.Args[0]) != "PING" {
			r.writes = append(r.writes, fmt.Sprintf("%d:%s %s", c.DB, c.Args[0], c.Args[1]))
		} else if repl.IsConfirmed(c.Args[1]) {
			r.report = string(c.Args[1])
		}
	}
	return nil
}

func (r *recount) Place(p aof.Place) error {
	if p.For != aof.CurrentReleases {
		if r.earlierID != "" && p.Offset > r.earlier {
			return fmt.Errorf("for earlier releases: %w", &aof.Gap{End: r.earlier, Begin: p.Offset})
		}
		r.earlier, r.earlierID = p.Offset, p.ID
	}
	if p.For != aof.EarlierReleases {
		if r.offset > 0 && p.Offset > r.offset {
			return &aof.Gap{End: r.offset, Begin: p.Offset}
		}
		r.offset = p.Offset
	}
	return nil
}

// publisher writes a master's stream to a Log, and remembers what each offset stands for.
type publisher struct {
	*aof.Log
	t       *testing.T
	luck    *rand.Rand
	disk    *disktest.Disk
	dir     *aof.Dir
	durable *aof.DurableOffset
	stream  *repl.Stream
	writes  []string       // since the last base
	report  uint64         // the last offset that was announced as confirmed, since the last base
	ends    map[uint64]int // for the end of each unit, the number of writes before it
}

func newPublisher(t *testing.T, seed uint64, durable bool) *publisher {
	p := &publisher{t: t, luck: rand.New(rand.NewPCG(seed, 1)), disk: disktest.New(), durable: aof.NewDurableOffset(),
		stream: repl.NewStream(1 << 16), ends: map[uint64]int{0: 0}}
	p.dir = openBased(t, p.disk)
	p.stream.Activate()
	file, size, err := p.dir.Continue()
	if err != nil {
		t.Fatal(err)
	}
	never := func() bool { return false }
	p.Log = aof.StartLog(aof.LogConfig{
		Dir: p.dir, Source: p.stream.Backlog().Reader(0, nil).Unlimited(), Durable: p.durable, Policy: aof.Always,
		File: file, Size: size, Head: p.place(), Timestamps: func() bool { return seed%2 == 1 }, Lazy: never,
		Delay: func() time.Duration { return 0 }, Moved: func() {}, Changed: func() {}, Log: quiet,
		Messages: aof.Messages{End: p.stream.MessagesEnd, EpochAt: func(uint64) uint64 { return 0 }, Durable: func() bool { return durable }},
	})
	t.Cleanup(func() { _ = p.Close(context.Background()) })
	return p
}

func (p *publisher) place() []byte {
	return aof.AppendPlace(nil, aof.Place{ID: trueID, Offset: p.stream.Offset()})
}

func (p *publisher) randomUnit() {
	p.stream.Begin()
	for range 1 + p.luck.IntN(4)/2*p.luck.IntN(4) {
		name, db := []string{"SET", "publish", "PUBLISH", "SPublish"}[p.luck.IntN(4)], p.luck.IntN(6)/4
		key, size := fmt.Sprint("k", len(p.ends)), p.luck.IntN(1<<p.luck.IntN(18))
		value := "*1\r\n$4\r\nEXEC\r\n#HF+9\r\n" + strings.Repeat("v", size)
		if name == "SET" {
			p.writes = append(p.writes, fmt.Sprintf("%d:SET %s", db, key))
		}
		p.stream.Add(db, [][]byte{[]byte(name), []byte(key), []byte(value)})
	}
	if p.luck.IntN(2) == 0 {
		p.stream.Mark([]byte("hf:mark:link:7::1\r\n"))
	}
	p.stream.End()
	p.noteEnd()
	p.confirm(p.luck.IntN(5) - 2)
}

func (p *publisher) noteEnd() {
	p.ends[p.stream.Offset()] = len(p.writes)
	p.ends[p.stream.Offset()+uint64(len(commands("SELECT 1")))] = len(p.writes) // SELECT before a single command is a unit
}

// confirm announces the end of the stream as confirmed, in so many steps.
func (p *publisher) confirm(steps int) {
	for end := p.stream.Offset(); steps > 0; steps-- {
		if at := end + 1 - uint64(steps); p.stream.AnnounceConfirmed(at) {
			p.report = at
			p.noteEnd()
		}
	}
}

func (p *publisher) flush() {
	p.stream.Publish()
	p.stream.Wake()
	synctest.Wait()
}

// rewrite begins a new file, and sometimes replaces the earlier ones with a base that has only a position.
func (p *publisher) rewrite() {
	cut := p.stream.Cut()
	base, head := p.place(), p.place()
	if p.luck.IntN(2) == 0 { // as on a replica
		head = slices.Concat(head, commands(fmt.Sprint("SELECT ", cut.DB)), head)
	}
	if err := <-p.Rotate(cut.Offset, head); err != nil {
		p.t.Fatal(err)
	}
	if p.luck.IntN(2) == 0 {
		return
	}
	f, _ := p.dir.NewBase()
	_, _ = f.Write(base)
	_ = f.Sync()
	if err := p.dir.Commit(int64(len(base)), false, p.FileID()); err != nil {
		p.t.Fatal(err)
	}
	p.BaseWritten()
	p.report = 0
	p.writes, p.ends = nil, map[uint64]int{}
	p.noteEnd()
}

// Whenever the power fails, the files have a position that the stream had, with exactly the writes before it.
func TestFilesWithoutMessagesKeepTheirPosition(t *testing.T) {
	for seed := range uint64(*omitSeeds) {
		synctest.Test(t, func(t *testing.T) {
			durable := seed%4 < 2
			p := newPublisher(t, seed, durable)
			for range 60 {
				p.randomUnit()
				switch p.luck.IntN(20) {
				case 0:
					p.rewrite()
				case 1:
					p.Note(p.stream.Offset(), p.place())
				case 2:
					p.disk.Limit(p.luck.Int64N(50))
					p.flush()
					p.disk.Limit(-1)
					time.Sleep(2 * time.Second)
				case 3, 4, 5, 6:
				default:
					p.flush()
				}
			}
			p.flush()
			if got := p.durable.Synced(); got != p.stream.Offset() {
				t.Fatalf("seed %d: durable up to %d of %d", seed, got, p.stream.Offset())
			}
			var all recount
			if err := open(t, p.disk).Load(&all, false, nil); err != nil || all.offset != p.stream.Offset() ||
				p.report > 0 && all.report != fmt.Sprint("hf:confirmed:", p.report) {
				t.Fatalf("seed %d: a kill leaves offset %d of %d, and %q for %d: %v", seed, all.offset, p.stream.Offset(), all.report, p.report, err)
			}
			acked, written := p.stream.Offset(), len(p.writes)
			defer p.disk.Hold()()
			p.randomUnit()
			p.randomUnit()
			p.flush()

			var r recount
			if err := open(t, p.disk.Crash(p.luck)).Load(&r, true, nil); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if n, ok := p.ends[r.offset]; !ok || n < written || !slices.Equal(r.writes, p.writes[:n]) {
				t.Errorf("seed %d: offset %d ends a unit: %v; loaded %q of %q", seed, r.offset, ok, r.writes, p.writes)
			}
			if durable && r.offset < acked {
				t.Errorf("seed %d: back at offset %d after acknowledging %d", seed, r.offset, acked)
			}
			if r.earlierID == trueID && r.earlier != r.offset || r.earlier > r.offset {
				t.Errorf("seed %d: an earlier release is at %s:%d instead of %d", seed, r.earlierID, r.earlier, r.offset)
			}
		})
	}
}

// A program that copies a growing file reads each byte once, so it misses the later updates in place.
func TestStreamedCopyHasTheTruePosition(t *testing.T) {
	corrected := 0
	for seed := range uint64(*omitSeeds) {
		synctest.Test(t, func(t *testing.T) {
			p := newPublisher(t, seed, false)
			name := p.dir.Appended()
			var streamed []byte
			for range 40 {
				p.randomUnit()
				for range p.luck.IntN(4) {
					p.flush()
					if p.luck.IntN(2) == 0 {
						streamed = append(streamed, p.disk.Read(name)[len(streamed):]...)
					}
					p.stream.Append(0, bytes.Fields([]byte("PUBLISH channel message")))
					p.confirm(p.luck.IntN(2))
				}
			}
			p.stream.Append(0, bytes.Fields([]byte("SET last 1")))
			p.flush()
			original := p.disk.Read(name)
			streamed = append(streamed, original[len(streamed):]...)
			for _, content := range [][]byte{original, streamed} {
				p.disk.Put(name, content)
				var r recount
				if err := open(t, p.disk).Load(&r, false, nil); err != nil || r.offset != p.stream.Offset() || r.belated == bytes.Equal(content, original) {
					t.Fatalf("seed %d: offset %d of %d, taken for a copy: %v; %v", seed, r.offset, p.stream.Offset(), r.belated, err)
				}
				if r.belated {
					corrected++
				}
			}
		})
	}
	if corrected == 0 {
		t.Error("no copy has missed an update")
	}
}

func TestMessagesCostNeitherSpaceNorSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPublisher(t, 0, false)
		p.flush()
		before, _ := p.dir.Size()
		syncs := p.disk.Syncs()
		for i := range 5000 {
			p.stream.Append(i%2, bytes.Fields([]byte("PUBLISH channel message")))
			p.flush()
			p.confirm(i / 2500)
			p.flush()
		}
		if size, _ := p.dir.Size(); size-before > 400 || p.disk.Syncs()-syncs > 1 { // one sync for the first SELECT
			t.Errorf("%d more bytes, %d syncs", size-before, p.disk.Syncs()-syncs)
		}
		if got := p.durable.Releasable(); got != p.stream.Offset() {
			t.Errorf("replies are released up to %d of %d", got, p.stream.Offset())
		}
	})
}

func TestFailedUpdateInPlaceIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPublisher(t, 0, false)
		add := func(command string) {
			p.stream.Append(0, bytes.Fields([]byte(command)))
			p.flush()
		}
		add("SET a 1")
		add("PUBLISH c m")
		p.disk.Limit(0)
		add("PUBLISH c m")
		if p.Err() == nil {
			t.Fatal("the update in place has not failed")
		}
		add("SET b 1")
		p.disk.Limit(-1)
		time.Sleep(2 * time.Second)
		var r recount
		if err := open(t, p.disk).Load(&r, false, nil); err != nil || r.offset != p.stream.Offset() {
			t.Errorf("the file ends at offset %d of %d: %v", r.offset, p.stream.Offset(), err)
		}
	})
}

func TestDamagedOmissionsAreRefused(t *testing.T) {
	for _, line := range []string{"#HF+", "#HF+-1", "#HF+1x", "#HF+99999999999999999999", "#HF=" + trueID + ":x:1"} {
		if err := read(bytes.NewReader(commands("SET a 1", line)), &story{}); err == nil {
			t.Errorf("%s is accepted", line)
		}
	}
}

func TestLostFileHasNoMessages(t *testing.T) {
	d := disktest.New()
	l := aof.NewDiscardedFile(d, "/data", about, 100)
	give(t, l, "PUBLISH c m", "MULTI", "SPUBLISH c m", "PING hf:mark:", "EXEC",
		"MULTI", "PUBLISH c m", "SELECT 2", "SET a 1", "SELECT 3", "publish c m", "EXEC", "DEL a")
	keep(t, l, "lost-6.aof")
	var s story
	if err := read(bytes.NewReader(d.Read("/data/lost-6.aof")), &s); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(s.told, "|"), "|2:SET a 1||3:DEL a"; got != want || l.Writes != 2 {
		t.Errorf("it has %d writes, %q; want %q", l.Writes, got, want)
	}
}
