package repl

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"holdfast/backend/netio/bufpool"
)

// pipe passes a master's stream through a splitter into a replica's stream.
type pipe struct {
	master, replica *Stream
	reader          *Reader
	cut             splitter
}

func newPipe() *pipe {
	p := &pipe{master: NewStream(DefaultBacklog), replica: NewStream(DefaultBacklog), cut: splitter{maxUnit: 1 << 30}}
	p.master.Activate()
	p.replica.Follow()
	p.reader = p.master.log.Reader(0, nil)
	return p
}

// drain passes on what the master has appended, in reads of at most so many bytes.
func (p *pipe) drain(t *testing.T, read int, apply func(Command)) {
	p.master.Publish()
	for next := p.reader.Next(); len(next) > 0; next = p.reader.Next() {
		n := copy(roomIn(&p.cut), next[:min(len(next), read)])
		p.cut.filled(n)
		p.reader.Advance(n)
		b, err := p.cut.next()
		if err != nil {
			t.Fatal(err)
		}
		if b != nil {
			for _, c := range b.Commands {
				apply(c)
			}
			p.replica.Relay(b)
			p.cut.done()
		}
	}
}

func TestValuesOfAllSizesSurviveReusedBuffers(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random, noise, p := rand.New(source), make([]byte, 4<<20), newPipe()
	_, _ = source.Read(noise)
	value := func() []byte { return noise[random.IntN(1<<20):][:1<<random.IntN(22)+random.IntN(3)-1] }
	for range 30 {
		var sent [][][]byte
		for range 1 + random.IntN(3) {
			p.master.Begin()
			for range 1 + random.IntN(3) {
				sent = append(sent, [][]byte{[]byte("SET"), value(), value()})
				p.master.add(random.IntN(2), sent[len(sent)-1], random.IntN(2) == 0)
			}
			p.master.End()
		}
		p.drain(t, 1000+random.IntN(100_000), func(c Command) {
			if !slices.EqualFunc(c.Args, sent[0], bytes.Equal) {
				t.Fatalf("a command before offset %d has changed", c.End)
			}
			sent = sent[1:]
		})
		if len(sent) > 0 {
			t.Fatalf("%d commands are missing", len(sent))
		}
	}
}

func TestLargeValuesNeedNoNewMemory(t *testing.T) {
	bufpool.Drain() // earlier tests may have filled it with other sizes
	for _, size := range []int{16 << 10, 300 << 10, 3 << 20} {
		for _, borrow := range []bool{false, true} {
			p, args := newPipe(), [][]byte{[]byte("SET"), []byte("k"), make([]byte, size)}
			allocated := func() uint64 {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				for range 3 << 20 / size {
					p.master.Begin()
					p.master.add(0, args, borrow)
					p.master.End()
					p.drain(t, size, func(Command) {})
				}
				runtime.ReadMemStats(&after)
				return after.TotalAlloc - before.TotalAlloc
			}
			if least := min(allocated(), allocated(), allocated(), allocated()); least > 32<<10 {
				t.Errorf("values of %d bytes, borrow %v: %d bytes were allocated", size, borrow, least)
			}
		}
	}
}

func TestOnlyLargeValuesWidenTheReplicasReads(t *testing.T) {
	p := newPipe()
	for _, c := range []struct{ values, size, window int }{
		{1, 100_000, largeBuffer}, {1, 64, keepBuffer}, {3, 16 << 10, largeBuffer}, {2000, 64, keepBuffer}, {1, largeBuffer, keepBuffer},
	} {
		p.master.Append(0, append(words("RPUSH list"), slices.Repeat([][]byte{make([]byte, c.size)}, c.values)...))
		if p.drain(t, keepBuffer, func(Command) {}); p.cut.window() != c.window {
			t.Errorf("after %d values of %d bytes, a read asks for %d bytes, want %d", c.values, c.size, p.cut.window(), c.window)
		}
	}
}
