package repl

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// stamping is a master that backs up.
type stamping struct {
	*Stream
	steady int64
}

func newStamping() *stamping {
	s := &stamping{Stream: NewStream(minChunk)}
	s.stamps.Enable(&s.steady, func() {})
	s.Lead()
	return s
}

// do executes a command that takes the given time, and returns what the stream gets.
func (s *stamping) do(took time.Duration, words ...string) string {
	from := s.Offset()
	s.stamps.NoteTime(time.Now().Unix())
	time.Sleep(took)
	s.steady += int64(took)
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	s.Append(0, args)
	s.Publish()
	return s.text(from)
}

func (s *stamping) text(from uint64) string {
	e := s.Excerpt(from, s.Published(), 1<<30)
	if e == nil {
		return ""
	}
	defer e.Close()
	text, _ := io.ReadAll(e)
	return string(text)
}

func TestRecordPrecedesTheFirstWriteOfEachSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStamping()
		for i, step := range []struct {
			pause, took time.Duration // the node does not read its steady clock during a pause
			command     string
			record      bool
		}{
			{0, 0, "PUBLISH", true}, // the first command has a SELECT
			{time.Second, 0, "PUBLISH", false}, {0, 0, "SET", true}, {0, 999 * time.Millisecond, "SET", false}, {0, time.Millisecond, "SET", true},
			{0, 5 * time.Second, "SET", true}, {time.Hour, 0, "PUBLISH", false}, {0, 0, "SET", true}, {0, 0, "SET", false},
		} {
			time.Sleep(step.pause)
			text := s.do(step.took, step.command, "a", "b")
			if strings.Contains(text, backupPrefix) != step.record || step.command == "SET" && s.stamps.TimeAt(s.Offset()) != time.Now().Unix() {
				t.Errorf("step %d at %d: %q", i, time.Now().Unix(), text)
			}
		}
	})
}

func TestOnlyACorrectedClockDecreasesTheTime(t *testing.T) {
	s := newStamping()
	s.stamps.append(1000)
	for now, want := range map[int64]int64{1001: 1001, 999: 1000, 1000 - clockTolerance: 1000, 900: 900} {
		if got := s.stamps.Label(time.Unix(now, 0)); got != want {
			t.Errorf("at %d the time is %d, want %d", now, got, want)
		}
	}
}

// However the stream is cut into reads, a replica knows what its master knows.
func TestReplicaFindsUntimedWrites(t *testing.T) {
	m := newStamping()
	m.do(0, "SET", "a", "timed")
	m.BeginEpoch(1, NewID())
	m.stamps.due = never
	m.Append(0, [][]byte{[]byte("SET"), []byte("a"), []byte("untimed")})
	untimed := m.Offset()
	m.BeginEpoch(2, NewID())
	m.stamps.SetUploaded(7)
	m.stamps.renew()
	m.do(0, "SET", "a", "timed")
	written := m.Offset()
	m.do(0, "PUBLISH", "c", "m")
	for _, step := range []int{1, 7, 50, 1 << 10} {
		r, in := NewStream(minChunk), &splitter{maxUnit: 1 << 20}
		r.Follow()
		for rest := m.text(0); rest != ""; {
			_ = in.makeRoom()
			n := copy(in.space(), rest[:min(step, len(rest))])
			in.filled(n)
			rest = rest[n:]
			if b, _ := in.next(); b != nil {
				r.Relay(b)
				in.done()
			}
		}
		if p := r.Stamps(); p.Earliest() != untimed || p.WriteEnd() != written || p.Uploaded() != 7 {
			t.Errorf("reads of %d bytes give %q, want the offsets %d and %d", step, p, written, untimed)
		}
	}
}

func TestOldestWriteKeepsItsAgeAfterTheBacklogHasReleasedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newStamping()
		m.do(0, "SET", "a", "stored")
		stored := m.Offset()
		m.stamps.SetUploaded(stored)
		oldest := time.Now().Add(time.Second)
		for range 10 {
			m.do(time.Second, "SET", "a", strings.Repeat("x", minChunk))
		}
		if _, seen, _ := m.stamps.NextWrite(stored); m.Reaches(stored) || !seen.Equal(oldest) {
			t.Errorf("the oldest write is from %v, want %v", seen, oldest)
		}
	})
}

// A snapshot may have the last record of a backup that a later master has not continued.
func TestSnapshotDoesNotRenewTheRetention(t *testing.T) {
	m := newStamping()
	m.do(0, "SET", "a", "1")
	m.stamps.SetUploaded(m.Offset())
	m.Lead()
	cut, r := m.Cut(), NewStream(minChunk)
	r.log.BoundRetention(1 << 30)
	r.Reset(m.History(), cut.Offset, 0)
	r.stamps.Restore(cut.Backup)
	for range 4 * backupGrace / minChunk {
		r.Relay(&Batch{Raw: make([]byte, minChunk)})
		r.Publish()
	}
	if first, end := r.log.Window(); end-first > backupGrace {
		t.Errorf("%d bytes are retained", end-first)
	}
}

func TestExcerptReplacesOnlyWhatHasNoWrite(t *testing.T) {
	m := newStamping()
	m.do(0, "SET", "a", "1")
	written := m.Offset()
	m.Ping()
	m.Ping()
	cut := m.Cut()
	m.Reset(m.History(), cut.Offset, 0)
	m.stamps.Restore(cut.Backup)
	m.Lead()
	m.do(0, "SET", "b", "2")
	if m.Reaches(written - 1) {
		t.Error("the stream claims to have a write from before its snapshot")
	}
	if got, want := m.text(written), spaces[:len(pingCommand)]+pingCommand; got != want {
		t.Errorf("two heartbeats are replaced by %q, want %q", got, want)
	}
}

// The snapshot names database 0, but the backup ends in database 5. Without the SELECT before the message, a restore
// would apply the last write there.
func TestExcerptKeepsASelectThatSeemsToChangeNothing(t *testing.T) {
	for _, promoted := range []string{"before the message", "after the message"} {
		m, r := newStamping(), newStamping()
		m.Append(5, [][]byte{[]byte("DEL"), []byte("a")})
		uploaded := m.Offset()
		m.Ping()
		m.Cut()
		cut := m.Cut()
		r.Reset(m.History(), cut.Offset, cut.DB)
		r.stamps.Restore(cut.Backup)
		if promoted == "before the message" {
			r.Lead()
			r.do(0, "PUBLISH", "c", "m")
			r.do(time.Second, "PUBLISH", "c", "m")
			r.do(0, "DEL", "b")
		} else {
			r.Follow()
			in := &splitter{maxUnit: 1 << 20, base: cut.Offset}
			_ = in.makeRoom()
			in.filled(copy(in.space(), m.do(0, "PUBLISH", "c", "m")+m.do(time.Second, "DEL", "b")))
			b, _ := in.next()
			r.Relay(b)
			r.Publish()
		}
		text := r.text(uploaded)
		text += r.text(uploaded + uint64(len(text)))
		if before, _, ok := strings.Cut(text, "DEL"); !ok || !strings.Contains(before, "SELECT") {
			t.Errorf("%s: the backup continues with %q", promoted, text)
		}
	}
}

func TestReplicaAgreesOnTheSelectBeforeAMessage(t *testing.T) {
	for _, messages := range []int{1, 2} { // without and with MULTI
		m, r, in := newStamping(), NewStream(minChunk), &splitter{maxUnit: 1 << 20}
		m.Begin()
		for range messages {
			m.Add(0, [][]byte{[]byte("PUBLISH"), []byte("c"), []byte("m")})
		}
		m.End()
		m.Publish()
		r.Follow()
		_ = in.makeRoom()
		in.filled(copy(in.space(), m.text(0)))
		b, _ := in.next()
		r.Relay(b)
		if got, want := r.stamps.WriteEnd(), m.stamps.WriteEnd(); got != want || want == 0 {
			t.Errorf("%d messages: the last write ends at %d on the replica, and at %d on the master", messages, got, want)
		}
	}
}

func TestWriteWithoutRecordAfterASnapshotIsNoGap(t *testing.T) {
	m := newStamping()
	m.do(0, "SET", "a", "1")
	written := m.Offset()
	m.Ping()
	cut, r := m.Cut(), NewStream(minChunk)
	r.Reset(m.History(), cut.Offset, 0)
	r.stamps.Restore(cut.Backup)
	r.Replay([]byte("*2\r\n$3\r\nDEL\r\n$1\r\na\r\n"), 0, 0)
	r.stamps.NoteWrite(r.Offset())
	if !r.Reaches(written) || r.Reaches(written-1) {
		t.Error("the stream does not reach back exactly to the last write before its snapshot")
	}
}

func TestExcerptEndsWithAUnit(t *testing.T) {
	m := newStamping()
	m.log.BoundRetention(1 << 30)
	m.do(0, "SET", "a", "1")
	from, ends := m.Offset(), map[uint64]bool{}
	m.stamps.SetUploaded(from)
	for _, size := range []int{10, 5 * minChunk, 10, minChunk, minChunk, 3 * minChunk, 10} {
		m.do(0, "SET", "a", strings.Repeat("x", size))
		ends[m.Offset()] = true
	}
	count := 0
	for ; from < m.Published(); count++ {
		e := m.Excerpt(from, m.Published(), minChunk)
		if n, err := io.Copy(io.Discard, e); err != nil || uint64(n) != e.To-from || !ends[e.To] {
			t.Fatalf("the excerpt from %d to %d has %d bytes: %v", from, e.To, n, err)
		}
		e.Close()
		from = e.To
	}
	if count < 3 {
		t.Errorf("the stream is cut into %d excerpts", count)
	}
}
