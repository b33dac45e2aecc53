package operations

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// SIGHUP replaces a proxy under its clients. None of them loses its connection, and what they do takes
// effect once, also when the master dies just before a replacement.
func TestProxyIsReplacedUnderItsClients(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	// With the strict policy, a busy machine cannot lower write-acks just before a kill.
	c := harness.StartCluster(t, harness.Fast+"--proxy.event-loops 2 --write-acks-policy strict")
	c.AwaitHealthy()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var working sync.WaitGroup
	var turns atomic.Int64
	var ended atomic.Bool
	for i := range 20 {
		a, b := dialFor(ctx, t, c.Proxy()), dialFor(ctx, t, c.Proxy())
		working.Go(func() {
			for n := 1; !ended.Load() && !t.Failed(); n++ {
				a(fmt.Sprint("INCR k:", i), fmt.Sprint(n))
				b(fmt.Sprint("GET k:", i), fmt.Sprint(n))
				a("MULTI", "OK")
				a("INCR all", "QUEUED")
				a(fmt.Sprintf("RPUSH q:%d %d", i, n), "QUEUED")
				a("EXEC", "")
				b(fmt.Sprintf("BLPOP q:%d 0", i), fmt.Sprintf("q:%d %d", i, n))
				turns.Add(1)
				harness.Sleep(i) // the first client never pauses, so every reload meets requests in flight
			}
		})
	}
	work := func() {
		t.Helper()
		from := turns.Load()
		harness.Await(t, time.Minute, "the clients have gone on", func() error {
			if done := turns.Load() - from; done < 100 {
				return fmt.Errorf("%d turns", done)
			}
			return nil
		})
	}
	proxy := c.State().Proxies[0]
	for range 2 {
		work()
		harness.ReplaceProxy(t, proxy.PID, filepath.Join(c.Opts.Dir, "p1", "log"))
		work()
		c.Kill(c.Master())
		harness.ReplaceProxy(t, proxy.PID, filepath.Join(c.Opts.Dir, "p1", "log"))
	}
	work()
	ended.Store(true)
	working.Wait()
	if got := harness.MustDo(t, c.Proxy(), "GET", "all"); got != fmt.Sprint(turns.Load()) {
		t.Errorf("%s increments took effect, and %d were made", got, turns.Load())
	}
	if now := c.State().Proxies[0].PID; now != proxy.PID {
		t.Errorf("the proxy was process %d and is %d", proxy.PID, now)
	}
}

// dialFor connects, and returns a function that checks the reply to a request; want "" takes any.
func dialFor(ctx context.Context, t *testing.T, addr string) func(request, want string) {
	t.Helper()
	c := harness.Dial(t, addr, client.Options{Timeout: 2 * time.Minute})
	return func(request, want string) {
		v, err := c.Do(ctx, strings.Fields(request)...)
		got := v.Text
		switch {
		case v.Elems != nil:
			got = strings.Join(v.Strings(), " ")
		case v.Kind == ':':
			got = fmt.Sprint(v.Int)
		}
		if err != nil || want != "" && got != want {
			t.Errorf("%s answers %q, %v; want %q", request, got, err, want)
		}
	}
}

// The new process reads the current configuration file. If the file is invalid, the old process
// keeps serving.
func TestProxyIsReplacedWithAnotherFile(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir, port := t.TempDir(), freeport.Port(t)
	master := harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--managed", "no"))
	file, log := filepath.Join(dir, "proxy.toml"), filepath.Join(dir, "log")
	write := func(line string) {
		t.Helper()
		text := fmt.Sprintf("bind = [\"127.0.0.1\"]\nport = %d\nadmin = \"\"\nlogfile = %q\npidfile = %q\nmaster = %q\ndrain-timeout = \"3m\"\n%s\n",
			port, log, filepath.Join(dir, "pid"), master, line)
		harness.WriteFile(t, file, text)
	}
	write("")
	p := harness.Spawn(t, exec.Command(harness.Program(), "proxy", file))
	at := harness.Local(port)
	harness.AwaitDo(t, time.Minute, at, "PING")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	stays := dialFor(ctx, t, at)
	stays("PING", "PONG")

	write("requirepas = \"secret\"")
	if err := p.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	harness.AwaitLogged(t, log, "exited before it took over", 1)
	p.AwaitOutput("requirepas")
	stays("PING", "PONG")
	harness.MustDo(t, at, "PING")

	before := harness.CountInFile(t, log, "took over the clients")
	// A reload cannot end while the old process owes a client a reply, so the master withholds one.
	harness.MustDo(t, master, "CLIENT", "PAUSE", "600000", "WRITE")
	answered := harness.Pipelined(t, at, []string{"SET", "k", "v"})
	testkit.AwaitReply(t, master, "blocked_clients:1\r", "INFO clients")
	write("requirepass = \"early\"")
	harness.HangUpUntil(t, p.PID, log, "proxy ready")
	write("")
	harness.HangUpUntil(t, p.PID, log, "another one is queued")
	harness.MustDo(t, master, "CLIENT", "UNPAUSE")
	harness.WantNext(t, "the write that delayed the reload", answered, "OK")
	harness.AwaitLogged(t, log, "took over the clients", before+2)
	harness.MustDo(t, at, "PING") // the last file counts

	write("requirepass = \"secret\"")
	harness.ReplaceProxy(t, p.PID, log)
	stays("PING", "PONG") // it has logged in
	if _, err := harness.Do(t, time.Minute, at, "PING"); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
		t.Errorf("a new client without the password got %v", err)
	}
	if pid, _ := os.ReadFile(filepath.Join(dir, "pid")); strings.TrimSpace(string(pid)) != fmt.Sprint(p.PID) {
		t.Errorf("pidfile has %s, and the process that was started is %d", pid, p.PID)
	}
	p.Shutdown()
	harness.Await(t, time.Minute, "nobody listens", func() error {
		if _, err := harness.Do(t, time.Second, at, "PING"); !errors.Is(err, syscall.ECONNREFUSED) {
			return fmt.Errorf("PING: %v", err)
		}
		return nil
	})
}
