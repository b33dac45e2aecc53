package compose

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

const (
	// The timeouts of the clients.
	replyTimeout = 3 * time.Second
	dialTimeout  = time.Second
	// longestGap is the longest time for which a client may be unable to write.
	longestGap = 1500 * time.Millisecond
)

// application stands for the clients in a container of the project's network.
type application struct {
	*project
	idle     string   // the ID of that container
	names    []string // what the clients connect to
	login    load.Login
	resolver *net.Resolver // Docker's, as a container sees it
	rotates  bool          // after a failure, the clients begin with another address than before
}

func (p *project) newApplication(names ...string) *application {
	idle := p.startIdle()
	inside := harness.HostAt(p.t, docker(p.t, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", idle))
	dial := func(_ context.Context, network, _ string) (conn net.Conn, err error) {
		inside.Inside(func() { conn, err = net.DialTimeout(network, "127.0.0.11:53", dialTimeout) })
		return conn, err
	}
	return &application{project: p, idle: idle, names: names, resolver: &net.Resolver{PreferGo: true, Dial: dial}}
}

// addresses returns what the names resolve to now.
func (a *application) addresses(ctx context.Context) (addrs []string) {
	for _, name := range a.names {
		if net.ParseIP(name) == nil {
			name += "."
		}
		ips, _ := a.resolver.LookupIP(ctx, "ip4", name) // a stopped container has no name
		for _, ip := range ips {
			addrs = append(addrs, net.JoinHostPort(ip.String(), "6380"))
		}
	}
	return addrs
}

// reconnect tries the addresses in turn, as client libraries do.
func (a *application) reconnect(ctx context.Context, first string) (*load.Conn, error) {
	addrs, err := a.addresses(ctx), errors.New("no name resolves")
	if a.rotates {
		addrs = append(slices.DeleteFunc(addrs, func(addr string) bool { return addr == first }), first)
	}
	for _, addr := range addrs {
		attempt, cancel := context.WithTimeout(ctx, dialTimeout)
		var conn *load.Conn
		conn, err = load.Dial(attempt, addr, a.login)
		cancel()
		if err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// clients write at the same time, each with its own record.
type clients struct {
	*application
	loads []*load.Verified
}

// connect starts a client at each address, so that none hides the gap of another.
func (a *application) connect() clients {
	c := clients{application: a}
	for _, addr := range a.addresses(a.t.Context()) {
		c.loads = append(c.loads, harness.StartLoad(a.t, load.VerifiedOptions{
			Login: a.login, Addrs: []string{addr}, Clients: 1, Reads: 0.2,
			Interval: 5 * time.Millisecond, Timeout: replyTimeout, Reconnect: a.reconnect,
		}))
	}
	if len(c.loads) == 0 {
		a.t.Fatalf("%v has no address", a.names)
	}
	c.awaitWrites(20)
	return c
}

// awaitWrites waits until each client has made n more writes.
func (c clients) awaitWrites(n int64) {
	c.t.Helper()
	var goals []int64
	for _, v := range c.loads {
		goals = append(goals, v.Written()+n)
	}
	for i, v := range c.loads {
		harness.AwaitWrites(c.t, v, goals[i]-v.Written())
	}
}

// finish stops the clients. No acknowledged write may be lost or undone, and no gap may exceed the limit.
func (c clients) finish(what string, limit time.Duration) {
	c.t.Helper()
	c.awaitWrites(20)
	var results []*load.VerifiedResult
	for _, v := range c.loads {
		results = append(results, v.Stop())
	}
	summary := what + ":"
	for i, r := range results {
		audit, err := c.loads[i].AuditAt(c.t.Context(), c.addresses(c.t.Context())[0])
		harness.Must(c.t, err)
		summary += fmt.Sprintf(" [%d writes, gap %v, errors %v]", r.Writes, r.WritePause.Round(time.Millisecond), r.Errors)
		if !audit.Clean() || r.WritePause > harness.WithSlack(limit) {
			c.t.Errorf("%s: a gap of %v with a limit of %v; %v %v", what, r.WritePause, limit, audit, audit.Examples)
		}
	}
	c.t.Log(summary)
}
