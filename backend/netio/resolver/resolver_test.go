package resolver

import (
	"context"
	"errors"
	"net"
	"strconv"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
)

// fixture is a resolver whose lookups hang until the test answers them, and a port that is open on
// 127.0.0.1 and 127.0.0.2.
type fixture struct {
	*Resolver
	t       *testing.T
	answers chan []string // nil: the lookup fails
	addr    string
}

var errNoSuchHost = errors.New("no such host")

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{t: t, answers: make(chan []string)}
	t.Cleanup(func() { close(f.answers) })
	f.Resolver = newResolver(func(context.Context, string) ([]string, error) {
		if ips := <-f.answers; ips != nil {
			return ips, nil
		}
		return nil, errNoSuchHost
	})
	port := strconv.Itoa(freeport.Port(t)) // a port that the kernel chooses may be in use on the second address
	for _, ip := range []string{"127.0.0.1", "127.0.0.2"} {
		ln, err := net.Listen("tcp", net.JoinHostPort(ip, port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ln.Close() })
	}
	f.addr = "node.test:" + port
	return f
}

// answer ends the running lookup.
func (f *fixture) answer(ips ...string) {
	f.mu.Lock()
	l := f.names["node.test"]
	f.mu.Unlock()
	f.answers <- ips
	<-l.done
}

func (f *fixture) reaches(d net.Dialer, want string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	conn, err := f.Dial(ctx, &d, f.addr)
	if err != nil {
		f.t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.RemoteAddr().(*net.TCPAddr).IP.String(); got != want {
		f.t.Fatalf("reached %s, want %s", got, want)
	}
}

func TestSlowFailingAndChangedAnswers(t *testing.T) {
	f := newFixture(t)
	f.Prefetch(f.addr)
	for _, step := range []struct {
		answer []string
		want   string
	}{
		{[]string{"127.0.0.1"}, "127.0.0.1"},
		{nil, "127.0.0.1"},
		{[]string{"127.0.0.2"}, "127.0.0.2"},
		{[]string{"127.0.0.3", "127.0.0.1"}, "127.0.0.1"},
	} {
		f.answer(step.answer...)
		f.reaches(net.Dialer{}, step.want) // while the next lookup hangs
	}
}

func TestLookupOutlivesItsDial(t *testing.T) {
	f := newFixture(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := f.Dial(ctx, new(net.Dialer), f.addr); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v, want a timeout", err)
	}
	f.answer("127.0.0.1")
	f.reaches(net.Dialer{}, "127.0.0.1")
}

func TestAnswerReplacesASilentAddressDuringADial(t *testing.T) {
	f := newFixture(t)
	f.Seed(map[string][]string{"node.test": {"127.0.0.1"}})
	f.reaches(net.Dialer{ControlContext: func(ctx context.Context, _, addr string, _ syscall.RawConn) error {
		if host, _, _ := net.SplitHostPort(addr); host == "127.0.0.1" {
			f.answer("127.0.0.2")
			<-ctx.Done()
		}
		return ctx.Err()
	}}, "127.0.0.2")
}

func TestErrorsKeepTheirCause(t *testing.T) {
	f := newFixture(t)
	go func() { f.answers <- nil }()
	if _, err := f.Dial(t.Context(), new(net.Dialer), f.addr); !errors.Is(err, errNoSuchHost) {
		t.Errorf("an unknown name: %v", err)
	}
	f.Seed(map[string][]string{"node.test": {"127.0.0.3"}})
	if _, err := f.Dial(t.Context(), new(net.Dialer), f.addr); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: %v", err)
	}
}

func TestNamesAreBounded(t *testing.T) {
	f := newFixture(t)
	for i := range maxNames + 2 {
		f.Prefetch("node" + strconv.Itoa(i) + ".test:1")
	}
	if len(f.names) != maxNames {
		t.Errorf("%d names are kept", len(f.names))
	}
}
