package engine

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// Clients get exactly the replies to what they send, although they send requests without waiting, cut
// anywhere, and take their time to read, while one proxy after the other takes over.
func TestReplacedInTheMiddleOfStreams(t *testing.T) {
	testkit.Long(t)
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--drain-timeout", "60s"}
	p, addr := startProxy(t, flags...)
	const seed, streams, replacements = 1, 8, 5
	var answered atomic.Int64
	var working sync.WaitGroup
	stop := make(chan struct{})
	for i := range uint64(streams) {
		working.Go(func() {
			s := stream{name: fmt.Sprint("stream:", i), rnd: rand.New(rand.NewPCG(seed, i))}
			s.run(t, addr, stop, &answered)
		})
	}
	for range replacements {
		before := answered.Load()
		testkit.Eventually(t, "at work", func() bool { return answered.Load() > before+streams })
		p = replace(t, p, addr, flags...)
	}
	close(stop)
	working.Wait()
}

// stream makes up requests of one client and knows their replies.
type stream struct {
	name    string
	rnd     *rand.Rand
	counter int
	value   string
}

// run sends batches of requests until stop is closed, and compares the replies.
func (s *stream) run(t *testing.T, addr string, stop <-chan struct{}, answered *atomic.Int64) {
	nc, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		t.Error(err)
		return
	}
	defer nc.Close()
	in := bufio.NewReader(nc)
	for {
		select {
		case <-stop:
			return
		default:
		}
		var requests, replies []byte
		for range 1 + s.rnd.IntN(30) {
			requests, replies = s.next(requests, replies)
		}
		sendSeed, readSeed := s.rnd.Uint64(), s.rnd.Uint64()
		_ = nc.SetDeadline(time.Now().Add(patience))
		var sending sync.WaitGroup
		sending.Go(func() {
			inPieces(rand.New(rand.NewPCG(sendSeed, 0)), requests, func(b []byte) error { _, err := nc.Write(b); return err })
		})
		got := make([]byte, len(replies))
		err := inPieces(rand.New(rand.NewPCG(readSeed, 0)), got, func(b []byte) error { _, err := io.ReadFull(in, b); return err })
		sending.Wait()
		if err != nil || string(got) != string(replies) {
			at := 0
			for at < len(got)-1 && got[at] == replies[at] {
				at++
			}
			t.Errorf("%s: %v; from byte %d of %d on: got %.80q, want %.80q", s.name, err, at, len(got), got[at:], replies[at:])
			return
		}
		answered.Add(1)
	}
}

// inPieces passes b on in pieces of random length, and rests after some of them.
func inPieces(rnd *rand.Rand, b []byte, pass func([]byte) error) error {
	for len(b) > 0 {
		n := 1 + rnd.IntN(1<<rnd.IntN(20))
		n = min(n, len(b))
		if err := pass(b[:n]); err != nil {
			return err
		}
		b = b[n:]
		if rnd.IntN(4) == 0 {
			time.Sleep(time.Duration(rnd.IntN(1000)) * time.Microsecond)
		}
	}
	return nil
}

// next appends a request, or a few that belong together, and what is to be answered.
func (s *stream) next(requests, replies []byte) (_, _ []byte) {
	ask := func(reply string, args ...string) {
		requests, replies = resp.AppendCommand(requests, args...), append(replies, reply...)
	}
	switch s.rnd.IntN(7) {
	case 0:
		s.value = strings.Repeat("x", s.rnd.IntN(1<<s.rnd.IntN(22)))
		ask("+OK\r\n", "SET", s.name, s.value)
	case 1:
		ask("+OK\r\n", "SET", s.name, s.value)
		ask(fmt.Sprintf("$%d\r\n%s\r\n", len(s.value), s.value), "GET", s.name)
	case 2:
		s.counter++
		ask(fmt.Sprintf(":%d\r\n", s.counter), "INCR", s.name+":n")
	case 3:
		s.counter += 2
		ask("+OK\r\n", "MULTI")
		ask("+QUEUED\r\n", "INCR", s.name+":n")
		ask("+QUEUED\r\n", "INCR", s.name+":n")
		ask(fmt.Sprintf("*2\r\n:%d\r\n:%d\r\n", s.counter-1, s.counter), "EXEC")
	case 4:
		ask(":1\r\n", "RPUSH", s.name+":list", "job")
		ask(fmt.Sprintf("*2\r\n$%d\r\n%s\r\n$3\r\njob\r\n", len(s.name)+5, s.name+":list"), "BLPOP", s.name+":list", "0")
	case 5:
		ask("*-1\r\n", "BLPOP", s.name+":nothing", "0.001")
	default:
		ask("$2\r\nhi\r\n", "ECHO", "hi")
	}
	return requests, replies
}
