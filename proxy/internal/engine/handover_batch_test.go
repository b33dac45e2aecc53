package engine

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/netio/unixmsg"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/reload"
)

// reloadScene is a proxy in front of Redis that is about to be reloaded.
type reloadScene struct {
	t      *testing.T
	p      *Proxy
	addr   string
	direct *conn
}

// client connects, and sends requests that must succeed.
func (s *reloadScene) client(requests ...string) *conn {
	s.t.Helper()
	c := connect(s.t, s.addr)
	for _, r := range requests {
		if got := c.do(strings.Fields(r)...); strings.HasPrefix(got, "-") {
			s.t.Fatalf("%s: %s", r, got)
		}
	}
	return c
}

func (s *reloadScene) expect(c *conn, replies ...string) {
	s.t.Helper()
	for _, want := range replies {
		if got := c.receive(); got != want {
			s.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// Each function sets up a state of clients, and returns the check that follows the reloads.
var statesAcrossReloads = []func(*reloadScene) (check func()){
	func(s *reloadScene) func() { // a blocked command with requests behind it
		c := s.client()
		for _, r := range []string{"BLPOP jobs 0", "INCR done", "MULTI", "INCR done", "EXEC"} {
			c.Send(strings.Fields(r)...)
		}
		c.flush()
		testkit.Eventually(s.t, "blocked", func() bool { return strings.Contains(s.direct.do("INFO", "clients"), "blocked_clients:1") })
		return func() {
			s.direct.want("1", "RPUSH", "jobs", "j")
			s.expect(c, "[jobs j]", "1", "OK", "QUEUED", "[2]")
		}
	},
	func(s *reloadScene) func() { // WAIT
		c := s.client()
		id := c.do("CLIENT", "ID")
		c.Send("WAIT", "1", "0")
		c.flush()
		testkit.Eventually(s.t, "blocked", func() bool { return strings.Contains(s.direct.do("INFO", "clients"), "blocked_clients:2") })
		return func() {
			other := s.client()
			testkit.Eventually(s.t, "unblocked", func() bool { return other.do("CLIENT", "UNBLOCK", id) == "1" })
			s.expect(c, "0")
		}
	},
	func(s *reloadScene) func() { // WATCH
		intact, broken := s.client("WATCH a", "MULTI", "INCR a"), s.client("WATCH b", "MULTI", "INCR b")
		s.direct.want("1", "INCR", "b")
		return func() {
			intact.want("[1]", "EXEC")
			broken.want("nil", "EXEC")
		}
	},
	func(s *reloadScene) func() { // a transaction about its own connection
		c := s.client("MULTI", "SET db 0", "SELECT 2", "CLIENT SETNAME me", "SET db 2")
		return func() {
			c.want("[OK OK OK OK]", "EXEC")
			c.want("2", "GET", "db")
			c.want("me", "CLIENT", "GETNAME")
		}
	},
	func(s *reloadScene) func() { // logins with a password that has changed since
		s.direct.want("OK", "ACL", "SETUSER", "app", "on", ">one", "~*", "+@all")
		var all []*conn
		for range 3 {
			all = append(all, s.client("AUTH app one", "WATCH k", "UNWATCH", "MULTI"))
		}
		s.direct.want("OK", "ACL", "SETUSER", "app", ">two", "<one")
		return func() {
			for _, c := range all {
				c.want("QUEUED", "ACL", "WHOAMI")
				c.want("[app]", "EXEC")
				c.want("1", "RPUSH", "own", "j")
				c.want("[own j]", "BLPOP", "own", "0")
			}
			if got := s.client().do("AUTH", "app", "one"); !strings.HasPrefix(got, "-WRONGPASS") {
				s.t.Errorf("a new client with the old password: %s", got)
			}
		}
	},
	func(s *reloadScene) func() { // redirected invalidations
		var pushed []string
		dialled, err := dial.Dial(s.t.Context(), s.addr, dial.Options{OnPush: func(v resp.Value) { pushed = append(pushed, text(v)) }})
		if err != nil {
			s.t.Fatal(err)
		}
		target := &conn{dialled, s.t, s.t.Context()}
		target.do("HELLO", "3")
		id := target.do("CLIENT", "ID")
		tracked := s.client("HELLO 3", "CLIENT TRACKING ON REDIRECT "+id, "GET cached")
		return func() {
			defer target.Close()
			tracked.want(id, "CLIENT", "GETREDIR")
			s.direct.want("OK", "SET", "cached", "v")
			testkit.Eventually(s.t, "invalidated", func() bool { return target.do("PING") == "PONG" && len(pushed) > 0 })
			if !slices.Equal(pushed, []string{"[invalidate [cached]]"}) {
				s.t.Errorf("invalidations: %q", pushed)
			}
		}
	},
	func(s *reloadScene) func() { // redirections that begin during a reload
		var stop atomic.Bool
		var flow sync.WaitGroup
		tracked := s.client("HELLO 3")
		flow.Go(func() {
			for !stop.Load() {
				target := s.client()
				tracked.want("OK", "CLIENT", "TRACKING", "ON", "REDIRECT", target.do("CLIENT", "ID"))
				tracked.want("OK", "CLIENT", "TRACKING", "OFF")
				target.Close()
			}
		})
		return func() {
			stop.Store(true)
			flow.Wait()
		}
	},
	func(s *reloadScene) func() { // own and shared subscriptions in a flow of messages
		all := []*conn{s.client("SUBSCRIBE c")}
		shareSubscriptions(s.p)
		testkit.Eventually(s.t, "sharing on both loops", func() bool {
			all = append(all, s.client("SUBSCRIBE c"))
			return len(all) > 4 && s.direct.do("PUBSUB", "NUMSUB", "c") == "[c 3]"
		})
		var stop atomic.Bool
		var flow sync.WaitGroup
		publisher := s.client()
		flow.Go(func() {
			for n, last := 0, false; !last; n++ {
				last = stop.Load()
				publisher.want("3", "PUBLISH", "c", itoa(n))
				for _, c := range all {
					s.expect(c, fmt.Sprintf("[message c %d]", n))
				}
			}
		})
		return func() {
			stop.Store(true)
			flow.Wait()
			for _, c := range all {
				c.want("[unsubscribe c 0]", "UNSUBSCRIBE")
			}
			testkit.Eventually(s.t, "unsubscribed", func() bool { return s.direct.do("PUBSUB", "NUMSUB", "c") == "[c 0]" })
		}
	},
}

func TestReloadKeepsEveryStateOnEveryLink(t *testing.T) {
	t.Parallel()
	for _, link := range []string{"plain", "tls"} {
		t.Run(link, func(t *testing.T) {
			t.Parallel()
			file, secure := selfsigned.File(t, "proxy"), freeport.Addr(t)
			_, port := hostPort(secure)
			flags := []string{"--tls-cert-file", file, "--tls-key-file", file, "--tls-ca-cert-file", file}
			r := redistest.Start(t, append(flags, "--tls-port", port)...)
			if flags = append(flags, "--master", secure, "--tls-replication", "yes"); link == "plain" {
				flags = []string{"--master", r.Addr}
			}
			s := &reloadScene{t: t, direct: connect(t, r.Addr)}
			s.p, s.addr = startProxy(t, append(flags, "--event-loops", "2")...)
			var checks []func()
			for _, setUp := range statesAcrossReloads {
				checks = append(checks, setUp(s))
			}
			first := s.p
			for _, loops := range []string{"3", "1", "2"} {
				s.p = replace(t, s.p, s.addr, append(flags, "--event-loops", loops)...)
			}
			for _, check := range checks {
				check()
			}
			s.p.Close()
			first.AwaitRelays()
		})
	}
}

// The clients stay with the old process if its successor exits or hangs with an unconfirmed batch of clients.
func TestSuccessorFailsWithTheClientBatch(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	r := redistest.Start(t)
	s := &reloadScene{t: t, direct: connect(t, r.Addr)}
	s.p, s.addr = startProxy(t, "--master", r.Addr, "--event-loops", "1", "--hold-timeout", "2s")
	c := s.client("PING")
	shareSubscriptions(s.p)
	c.want("[subscribe c 1]", "SUBSCRIBE", "c")
	for _, failure := range []string{"ended", "not answered"} {
		ours, next, err := unixmsg.PairOfConns()
		if err != nil {
			t.Fatal(err)
		}
		defer next.Close()
		failed := make(chan error, 1)
		go func() { failed <- s.p.HandOver(ours) }()
		listeners, _ := next.Receive(new(reload.Welcome))
		defer unixmsg.CloseAll(listeners) // a process that hangs keeps them
		_ = next.Send(reload.Ready{Version: reload.Version, TakesBatch: true})
		var header reload.Client
		if _, err := next.Receive(&header); err != nil || header.BatchSize != 2 {
			t.Fatalf("a batch of %d items, %v", header.BatchSize, err)
		}
		s.direct.want("1", "PUBLISH", "c", failure)
		if failure == "ended" {
			next.Close()
		}
		if err := <-failed; err == nil || !strings.Contains(err.Error(), failure) {
			t.Errorf("got %v, want %q", err, failure)
		}
		s.expect(c, "[message c "+failure+"]")
		c.want("[subscribe c 1]", "SUBSCRIBE", "c")
	}
	s.client("PING")
}
