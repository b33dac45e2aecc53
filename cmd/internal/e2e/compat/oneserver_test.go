package compat

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Clients must not be able to tell the endpoint from one server, also where a server's state holds up or
// refuses their requests, while they share connections to it.

// A write blocked by CLIENT PAUSE does not block other clients or prevent them from ending the
// pause.
func TestPausedWritesHoldUpTheirClientsOnly(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+noFailover+"--shared-connections 1 --read-policy master ")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
	harness.MustDo(t, c.Proxy(), "CLIENT", "PAUSE", "600000", "WRITE")
	alone := harness.Pipelined(t, c.Proxy(), []string{"GET", "k"}, []string{"INCR", "n"}, []string{"GET", "n"})
	whole := harness.Pipelined(t, c.Proxy(), []string{"MULTI"}, []string{"INCR", "m"}, []string{"EXEC"})
	harness.Await(t, time.Minute, "both writes are held up", func() error {
		return harness.CheckText(harness.MustDo(t, c.Proxy(), "INFO", "clients"), "blocked_clients:2\r\n")
	})
	if got := harness.MustDo(t, c.Proxy(), "GET", "k"); got != "v" {
		t.Errorf("a read of another client got %q", got)
	}
	harness.MustDo(t, c.Proxy(), "CLIENT", "UNPAUSE")
	harness.WantNext(t, "a client of its own", alone, "v", "1", "1")
	harness.WantNext(t, "a transaction", whole, "OK", "QUEUED", "1")
}

// A transaction learns at once that the master would refuse its command.
func TestTransactionIsRefusedWhereOneServerWouldRefuseIt(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--busy-reply-threshold 100 --read-policy master ")
	c.AwaitHealthy()
	const aborted = "-EXECABORT Transaction discarded because of"
	set, get, multi, exec := []string{"SET", "k", "v"}, []string{"GET", "k"}, []string{"MULTI"}, []string{"EXEC"}

	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "maxmemory", "1")
	harness.WantNext(t, "out of memory", harness.Pipelined(t, c.Proxy(), multi, set, exec, multi, set, []string{"DISCARD"}, get),
		"OK", "-OOM ", aborted+" previous errors", "OK", "-OOM ", "OK", "")
	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "maxmemory", "0")
	harness.WantNext(t, "with memory again", harness.Pipelined(t, c.Proxy(), multi, set, exec), "OK", "QUEUED", "OK")

	slow := harness.Pipelined(t, c.Proxy(), []string{"EVAL", "while true do end", "0"})
	harness.AwaitLongRequest(t, c.Master().Addr)
	harness.Await(t, time.Minute, "the proxy knows of the script", func() error {
		if _, err := harness.Do(t, time.Minute, c.Proxy(), "PING"); err == nil || !strings.HasPrefix(err.Error(), "BUSY ") {
			return errors.New("PING is answered")
		}
		return nil
	})
	harness.WantNext(t, "beside a script", harness.Pipelined(t, c.Proxy(), multi, set, exec), "OK", "-BUSY ", aborted+": BUSY ")
	harness.MustDo(t, c.Proxy(), "SCRIPT", "KILL")
	harness.WantNext(t, "the script", slow, "-ERR Script killed by user")
}

// A RESP2 client redirects its invalidation messages to another client, also after a failover.
func TestInvalidationsAreRedirected(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+noFailover)
	c.AwaitHealthy()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	open := func() *client.Conn {
		return harness.Dial(t, c.Proxy(), client.Options{})
	}
	reader, told := open(), open()
	ask := func(conn *client.Conn, args ...string) string {
		t.Helper()
		v, err := conn.Do(ctx, args...)
		if err != nil {
			t.Fatalf("%s: %v", strings.Join(args, " "), err)
		}
		return harness.Flatten(v)
	}
	hear := func(want string) {
		t.Helper()
		v, err := told.Receive(ctx)
		if got := harness.Flatten(v); err != nil || got != want {
			t.Fatalf("heard %q, %v; want %q", got, err, want)
		}
	}
	id, err := told.Do(ctx, "CLIENT", "ID")
	if err != nil {
		t.Fatal(err)
	}
	ask(told, "SUBSCRIBE", "__redis__:invalidate")
	ask(reader, "CLIENT", "TRACKING", "ON", "REDIRECT", id.Text)
	if got := ask(reader, "CLIENT", "TRACKINGINFO"); !strings.Contains(got, "redirect") {
		t.Errorf("TRACKINGINFO: %q", got)
	}
	ask(reader, "GET", "k")
	harness.MustDo(t, c.Proxy(), "SET", "k", "1")
	hear("message __redis__:invalidate k")
	c.BeginSwitchover()
	hear("message __redis__:invalidate ") // all keys
	ask(reader, "GET", "k")
	harness.MustDo(t, c.Proxy(), "SET", "k", "2")
	hear("message __redis__:invalidate k")
}
