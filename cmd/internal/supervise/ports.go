package supervise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/internal/journal"
	"holdfast/cmd/internal/poll"
)

// Listener is a TCP address on which a component must be able to listen.
type Listener struct {
	Owner  string // names the component in messages
	Addr   string
	Advice string // tells the user how to get another port
}

// Listeners lists the addresses of all components on this machine.
type Listeners []Listener

// CheckDistinct returns an error if two listeners would exclude each other.
func (all Listeners) CheckDistinct() error {
	for i, l := range all {
		for _, other := range all[:i] {
			if l.overlaps(other) {
				_, port := l.split()
				return fmt.Errorf("%s and %s would share port %s; %s", other.Owner, l.Owner, port, l.Advice)
			}
		}
	}
	return nil
}

func (l Listener) split() (host, port string) {
	host, port, _ = net.SplitHostPort(l.Addr)
	return host, port
}

// overlaps reports whether two listeners have the same port, on the same address or on all addresses of its
// family.
func (l Listener) overlaps(other Listener) bool {
	a, port := l.split()
	b, otherPort := other.split()
	sameFamily := strings.Contains(a, ":") == strings.Contains(b, ":")
	return port == otherPort && port != "0" && (a == b || sameFamily && (isWildcard(a) || isWildcard(b)))
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// NotOwn follows a host on which this machine cannot listen.
const NotOwn = "is no address of this machine: correct it or, behind NAT, give it as --announce-ip instead of --address"

// CheckFree returns an error if a component would be unable to listen now.
func (all Listeners) CheckFree() error {
	_, err := all.firstTaken()
	return err
}

func (all Listeners) firstTaken() (Listener, error) {
	for _, l := range all {
		ln, err := net.Listen("tcp", l.Addr)
		if err != nil {
			host, port := l.split()
			if errors.Is(err, syscall.EADDRNOTAVAIL) {
				return l, fmt.Errorf("%s cannot listen on port %s: %w; %s %s", l.Owner, port, err, host, NotOwn)
			}
			if errors.Is(err, syscall.EACCES) {
				return l, fmt.Errorf("%s cannot listen on port %s: %w; choose one from 1024, or grant CAP_NET_BIND_SERVICE", l.Owner, port, err)
			}
			return l, fmt.Errorf("%s cannot listen on port %s: %w; stop what uses the port, %s", l.Owner, port, err, l.Advice)
		}
		ln.Close()
	}
	return Listener{}, nil
}

// connectionWait is the time limit for a port that happens to be the source port of an outgoing TCP
// connection. Linux normally assigns source ports from 32768 upward. No process can listen on such a port
// while the connection exists, or for a minute afterward.
const connectionWait = 75 * time.Second

// AwaitFree waits until all ports are free, for at most wait. If only an outgoing connection uses a port, it
// says so on out, and waits at least connectionWait.
func (all Listeners) AwaitFree(ctx context.Context, wait time.Duration, out io.Writer) error {
	for began, told := time.Now(), false; ; {
		l, err := all.firstTaken()
		passing := errors.Is(err, syscall.EADDRINUSE) && l.hasNoListener()
		if waited := time.Since(began); err == nil || waited >= wait && (!passing || waited >= connectionWait) {
			return err
		}
		if _, port := l.split(); passing && !told {
			fmt.Fprintf(journal.At(out, slog.LevelWarn), "waiting for port %s: an outgoing connection on this machine is using it; ports below 32768 avoid this\n", port)
			told = true
		}
		if !poll.Sleep(ctx, 20*time.Millisecond) {
			return err
		}
	}
}

// hasNoListener reports whether it is certain that no process listens at l. A connection cannot show that for
// a wildcard, because it tries only one address.
func (l Listener) hasNoListener() bool {
	if host, _ := l.split(); isWildcard(host) {
		return false
	}
	c, err := net.DialTimeout("tcp", l.Addr, time.Second)
	if err == nil {
		c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
