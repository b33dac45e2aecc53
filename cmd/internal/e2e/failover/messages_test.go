package failover

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

func TestMessagesInAGroup(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--down-after-milliseconds 5000 --consistency session")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "notify-keyspace-events", "EA")
	t.Run("reads see the cause", func(t *testing.T) { readsSeeTheCause(t, c) })
	t.Run("reads see a removal", func(t *testing.T) { readsSeeTheRemoval(t, c) })
	t.Run("reads reach replicas", func(t *testing.T) { readsReachReplicasDuringEvents(t, c) })
	t.Run("expiry events", func(t *testing.T) { switchoverKeepsExpiryEvents(t, c) })
}

// messageConn is a connection whose errors fail the test.
type messageConn struct {
	*client.Conn
	t *testing.T
}

func dialMessageConn(t *testing.T, addr string) messageConn {
	t.Helper()
	conn := harness.Dial(t, addr, client.Options{Timeout: time.Minute})
	return messageConn{conn, t}
}

func (c messageConn) next() resp.Value {
	c.t.Helper()
	v, err := c.Receive(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return v
}

// run sends requests, separated by '|', and returns the last reply.
func (c messageConn) run(requests string) (last resp.Value) {
	c.t.Helper()
	for request := range strings.SplitSeq(requests, "|") {
		c.Send(strings.Fields(request)...)
		last = c.next()
	}
	return last
}

// The writer bypasses the proxy, and the reader does not wait for the writer's reply.
func readsSeeTheCause(t *testing.T, c *harness.Cluster) {
	const write = "redis.call('publish', 'c', '') redis.call('spublish', 'c', '') redis.call('set', 'k', ARGV[1])"
	writer, reader := dialMessageConn(t, c.Master().Addr), dialMessageConn(t, c.Proxy())
	for _, listen := range []string{
		"SUBSCRIBE c", "PSUBSCRIBE c*", "SSUBSCRIBE c", "SUBSCRIBE __keyevent@0__:set",
		"CLIENT TRACKING ON BCAST REDIRECT self|SUBSCRIBE __redis__:invalidate",
	} {
		listener := dialMessageConn(t, c.Proxy())
		listener.run(strings.Replace(listen, "self", fmt.Sprint(listener.run("CLIENT ID").Int), 1))
		for i := range 60 {
			writer.Send("EVAL", write, "0", strconv.Itoa(i))
			if err := writer.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
			listener.next()
			if got := reader.run("GET k").Text; got != strconv.Itoa(i) {
				t.Fatalf("%s: read %q after the message of write %d", listen, got, i)
			}
			writer.next()
		}
		listener.Close()
	}
}

// Flushes and evictions remove keys that no request names.
func readsSeeTheRemoval(t *testing.T, c *harness.Cluster) {
	const tracking = "CLIENT TRACKING ON BCAST PREFIX other REDIRECT self|SUBSCRIBE __redis__:invalidate"
	writer, reader := dialMessageConn(t, c.Master().Addr), dialMessageConn(t, c.Proxy())
	for remove, listen := range map[string]string{
		"FLUSHALL ASYNC": tracking,
		"FLUSHDB":        tracking,
		"CONFIG SET maxmemory-policy volatile-random maxmemory 1": "SUBSCRIBE __keyevent@0__:evicted",
	} {
		listener := dialMessageConn(t, c.Proxy())
		listener.run(strings.Replace(listen, "self", fmt.Sprint(listener.run("CLIENT ID").Int), 1))
		for range 10 {
			if got := reader.run("SET k v EX 1000|GET k").Text; got != "v" {
				t.Fatalf("before %s: read %q", remove, got)
			}
			writer.Send(strings.Fields(remove)...)
			writer.Send("PING")
			if err := writer.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
			listener.next()
			if got := reader.run("GET k").Text; got != "" {
				t.Fatalf("read %q after the message of %s", got, remove)
			}
			writer.next()
			writer.next()
			writer.run("CONFIG SET maxmemory 0 maxmemory-policy noeviction")
		}
		listener.Close()
	}
}

// Half reads, half writes, and a subscriber that gets an event for every write.
func readsReachReplicasDuringEvents(t *testing.T, c *harness.Cluster) {
	subscriber := dialMessageConn(t, c.Proxy())
	subscriber.run("PSUBSCRIBE *")
	var events atomic.Int64
	var listening sync.WaitGroup
	t.Cleanup(listening.Wait)
	listening.Go(func() {
		for {
			if _, err := subscriber.Receive(t.Context()); err != nil {
				return
			}
			events.Add(1)
		}
	})
	v := startLoadOf(t, c, 16, 0.5, 0)
	harness.Await(t, time.Minute, "replicas serve 60 % of the reads", func() error {
		replica, master, heard := harness.ProxyReads(t, c, "replica"), harness.ProxyReads(t, c, "master"), events.Load()
		harness.AwaitWrites(t, v, 3000)
		replica, master, heard = harness.ProxyReads(t, c, "replica")-replica, harness.ProxyReads(t, c, "master")-master, events.Load()-heard
		result := fmt.Errorf("%d reads at replicas, %d at the master, %d events", replica, master, heard)
		if t.Log(result); 2*replica < 3*master || heard < 1000 {
			return result
		}
		return nil
	})
}

// A key expires every millisecond, from before the switchover until after it.
func switchoverKeepsExpiryEvents(t *testing.T, c *harness.Cluster) {
	const keys = 600
	subscriber, reader, old := dialMessageConn(t, c.Proxy()), dialMessageConn(t, c.Proxy()), c.Master().Addr
	subscriber.run("SUBSCRIBE __keyevent@0__:expired")
	harness.MustDo(t, c.Proxy(), "EVAL", "for i = 1, ARGV[1] do redis.call('set', i, 1, 'px', i) end", "0", strconv.Itoa(keys))
	c.SwitchMaster()
	harness.Await(t, time.Minute, "the master has changed and the keys have expired", func() error {
		if left := reader.run("KEYS [0-9]*").Elems; len(left) > 0 || c.Master().Addr == old {
			return fmt.Errorf("%d keys are left", len(left))
		}
		return nil
	})
	for seen := map[string]bool{}; len(seen) < keys; {
		key := subscriber.next().Elems[2].Text
		if seen[key] {
			t.Fatalf("key %s has expired twice", key)
		}
		seen[key] = true
	}
}
