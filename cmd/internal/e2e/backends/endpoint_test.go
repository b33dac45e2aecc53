package backends

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/sessions"
	"holdfast/cmd/internal/view"
)

// endpoint is a running back end with its proxies. Only the goroutine of t may call its methods.
type endpoint struct {
	setup
	backEnd
	t       *testing.T
	ctx     context.Context // has the access to the nodes and sentinels
	proxies []*proxy
	tags    []string // hash tags of the keys in use; events disturb the shard of the first
}

type proxy struct {
	*harness.Service
	addr, admin string
	frozen      bool
	idle        []*client.Conn // the subscribers that use up the connections of their own
}

func startEndpoint(t *testing.T, s setup) *endpoint {
	e := &endpoint{setup: s, t: t, ctx: t.Context(), tags: []string{homeTag}}
	e.backEnd = s.start(e)
	e.settle()
	return e
}

// ownConnections is how many connections the subscribers of a crowded proxy get: half of its dedicated-max.
const ownConnections = 500

// keepSubscribers returns the directives with which subscribers stay connected when their master changes.
func (e *endpoint) keepSubscribers() []string {
	if e.kind == sessions.Group {
		return nil
	}
	return []string{"subscriber-gaps allow"}
}

// addProxy starts a proxy. With shared, its subscribers share connections to the masters.
func (e *endpoint) addProxy(shared bool, more ...string) *proxy {
	loops := "event-loops 2"
	if shared {
		loops = "event-loops 1"
		more = append(more, fmt.Sprint("dedicated-max ", 2*ownConnections))
	}
	port := freeport.Range(e.t, 2)
	p := &proxy{addr: harness.Local(port), admin: harness.Local(port + 1)}
	p.Service = e.startComponent("proxy", port, append(slices.Concat(e.directives(), more),
		"admin "+p.admin, "connect-timeout 10s", "drain-timeout 2s", holdTimeout(*patience), loops)...)
	e.proxies = append(e.proxies, p)
	e.t.Cleanup(p.stop)
	e.awaitRecovery()
	if shared {
		e.useUpOwnConnections(p)
	}
	return p
}

// removeProxy stops the proxy that was added last.
func (e *endpoint) removeProxy() {
	last := len(e.proxies) - 1
	e.proxies[last].stop()
	e.proxies = e.proxies[:last]
}

func (p *proxy) stop() {
	p.Thaw()
	p.Process.Stop(context.Background(), 10*time.Second)
	for _, c := range p.idle {
		c.Close()
	}
}

func holdTimeout(d time.Duration) string { return fmt.Sprint("hold-timeout ", d.Milliseconds()) }

// useUpOwnConnections adds idle subscribers until further ones share a connection.
func (e *endpoint) useUpOwnConnections(p *proxy) {
	const batch = 50
	shards := len(e.masters())
	own := (ownConnections + shards - 1) / shards // subscribers that get a connection of their own
	for range own/batch + 1 {
		var conns [batch]*client.Conn
		for i := range conns {
			c, err := client.Dial(e.ctx, p.addr, client.Options{Timeout: *patience})
			e.must(err)
			p.idle = append(p.idle, c)
			c.Send("SUBSCRIBE", "idle")
			e.must(c.Flush(e.ctx))
			conns[i] = c
		}
		for _, c := range conns {
			_, err := c.Receive(e.ctx)
			e.must(err)
		}
	}
	if got := harness.MustDo(e.t, p.addr, "PUBLISH", "idle", ""); got != fmt.Sprint(own+1) {
		e.t.Fatalf("the master has %s subscribers, want %d and one shared connection", got, own)
	}
}

func (e *endpoint) startComponent(component string, port int, lines ...string) *harness.Service {
	s := harness.NewService(e.t, component, e.t.TempDir(), port, lines...)
	e.launch(s)
	e.t.Cleanup(func() {
		if harness.CountInFile(e.t, s.Log, "\ngoroutine ") > 0 {
			e.t.Errorf("%s has crashed", s.Name)
		}
	})
	return s
}

// launch starts a component, whose log also gets the trace of a panic.
func (e *endpoint) launch(s *harness.Service) {
	log, err := os.OpenFile(s.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	e.must(err)
	defer log.Close()
	cmd := exec.Command(harness.Program(), s.Component, s.File)
	cmd.Stderr = log
	s.Process, err = child.Start(cmd)
	e.must(err)
}

func (e *endpoint) reload() {
	const done = "took over the clients"
	var before []int
	for _, p := range e.proxies {
		before = append(before, harness.CountInFile(e.t, p.Log, done))
		e.must(harness.Signal(p.Process.PID, syscall.SIGHUP))
	}
	for i, p := range e.proxies {
		harness.AwaitLogged(e.t, p.Log, done, before[i]+1)
	}
}

// running returns the proxies that are not frozen.
func (e *endpoint) running() []*proxy {
	return slices.DeleteFunc(slices.Clone(e.proxies), func(p *proxy) bool { return p.frozen })
}

// reconfigure replaces directives in the files of the proxies, and reloads them if that changes anything.
func (e *endpoint) reconfigure(lines ...string) {
	changed := false
	for _, p := range e.proxies {
		before, err := os.ReadFile(p.File)
		e.must(err)
		text := string(before)
		for _, line := range lines {
			name, _, _ := strings.Cut(line, " ")
			text = regexp.MustCompile("(?m)^"+name+" .*$").ReplaceAllLiteralString(text, line)
		}
		changed = changed || text != string(before)
		e.must(os.WriteFile(p.File, []byte(text), 0o600))
	}
	if changed {
		e.reload()
	}
}

// cause makes an event happen, and returns when the endpoint has recovered.
func (e *endpoint) cause(ev event, start, wait func()) {
	began := time.Now()
	ev.run(start, wait)
	e.settle()
	e.awaitRecovery()
	e.t.Logf("%s %s took %v", began.Format("15:04:05.000"), ev.name, time.Since(began).Round(time.Millisecond))
}

// awaitRecovery waits until each proxy writes to the current master.
func (e *endpoint) awaitRecovery() {
	key := "{" + e.tags[0] + "}recovery"
	for _, p := range e.running() {
		e.await("the proxy writes to the master", func() error {
			value := time.Now().String()
			if _, err := harness.Do(e.t, *patience, p.addr, "SET", key, value); err != nil {
				return err
			}
			master, _ := e.shard()
			v, err := e.try(master.addr, "GET", key)
			if err == nil && v.Text != value {
				err = fmt.Errorf("%s lacks the write", master.addr)
			}
			return err
		})
	}
}

// awaitNotice waits until no proxy has the outdated text in INFO proxy.
func (e *endpoint) awaitNotice(outdated string) {
	for _, p := range e.running() {
		e.await("the proxy has noticed the change", func() error {
			if report := harness.MustDo(e.t, p.addr, "INFO", "proxy"); strings.Contains(report, outdated) {
				return errors.New(report)
			}
			return nil
		})
	}
}

// awaitBlocked waits until the servers together have n blocked clients. If they have fewer, the test fails but
// continues, so that it shows which client is missing.
func awaitBlocked(ctx context.Context, t *testing.T, n int, servers ...string) {
	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	for blocked := 0; blocked < n; time.Sleep(5 * time.Millisecond) {
		sum := 0
		for _, addr := range servers {
			info, err := ask(ctx, addr, "INFO", "clients")
			if err != nil {
				t.Errorf("%v have %d blocked clients, want %d: %v", servers, blocked, n, err)
				return
			}
			sum += int(resp.ParseInfo(info.Text).Int("blocked_clients"))
		}
		blocked = sum
	}
}

// awaitReplication waits until the replica has what the master has now.
func (e *endpoint) awaitReplication() {
	master, replica := e.shard()
	offset := func(n node) int64 { return e.info(n.addr, "replication").Int("master_repl_offset") }
	want := offset(master)
	e.await("the replica has caught up", func() error {
		if got := offset(replica); got < want {
			return fmt.Errorf("it is at %d of %d", got, want)
		}
		return nil
	})
}

// ask sends a command to a node or sentinel on a new connection.
func ask(ctx context.Context, addr string, args ...string) (resp.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	c, err := view.Dial(ctx, addr)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	return c.Do(ctx, args...)
}

func (e *endpoint) try(addr string, args ...string) (resp.Value, error) {
	return ask(e.ctx, addr, args...)
}

func (e *endpoint) do(addr string, args ...string) resp.Value {
	e.t.Helper()
	v, err := e.try(addr, args...)
	if err != nil {
		e.t.Fatalf("%v at %s: %v", args, addr, err)
	}
	return v
}

func (e *endpoint) info(addr, section string) resp.Info {
	e.t.Helper()
	return resp.ParseInfo(e.do(addr, "INFO", section).Text)
}

func (e *endpoint) await(what string, check func() error) {
	e.t.Helper()
	harness.Await(e.t, 20*time.Second, what, check)
}

func (e *endpoint) must(err error) {
	e.t.Helper()
	harness.Must(e.t, err)
}
