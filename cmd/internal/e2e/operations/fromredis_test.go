package operations

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/testonly/docpage"
)

// Three machines with Redis and Redis Sentinel move to Holdfast and back by the commands of the manual, under a client
// that finds the master through the sentinels. It loses no write that was acknowledged. Clients of the proxies
// see no error on the way in.
func TestManualFromRedisAndBack(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.RequireProgram(t, "redis-server")
	testkit.RequireProgram(t, "redis-cli")
	s := newSite(t)
	for m := 1; m <= 3; m++ {
		s.install(m, harness.Program())
		s.write(m, "/var/lib/redis/nothing", "")
		node := "bind 0.0.0.0\nport 6379\ndir /var/lib/redis\nrequirepass SECRET\nmasterauth SECRET\nreplica-announce-ip 0.0.0.0\n"
		if m > 1 {
			node += "replicaof 10.0.0.1 6379\n"
		}
		s.write(m, "/etc/redis/redis.conf", s.here(m, node))
		s.write(m, "/etc/redis/sentinel.conf", s.here(m, "bind 0.0.0.0\nport 26379\ndir /var/lib/redis\nsentinel announce-ip 0.0.0.0\n"+
			"sentinel monitor mymaster 10.0.0.1 6379 2\nsentinel auth-pass mymaster SECRET\nsentinel down-after-milliseconds mymaster 3000\n"))
		s.shell(m, "systemctl start redis-server redis-sentinel")
	}
	w := s.writeThroughSentinels()
	w.goesOn("with Redis")
	s.do(docpage.Procedure(t, "redis-sentinel.md", "Run it as a service"), 1, 2, 3)
	sha := strings.TrimSpace(s.shell(1, s.here(1, `holdfast cli script load "return 42"`)))
	s.withoutErrorsAtProxies(func() { s.do(docpage.Procedure(t, "migration.md", "Migrate from Redis Sentinel"), 1, 2, 3) })
	s.shell(1, s.here(1, "holdfast cli evalsha ")+sha+" 0 | grep 42")
	w.goesOn("with Holdfast")
	if said := s.shell(2, s.here(2, "redis-cli info server")); !strings.Contains(said, "holdfast_version") {
		t.Errorf("it is still a Redis: %s", said)
	}
	harness.Await(t, 30*time.Second, "the master is that of the manual", func() error { // a busy machine may have cost a failover
		v, err := harness.Do(t, 5*time.Second, s.sentinel(1), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		if err == nil && strings.Join(v.Strings(), ":") != s.node(2) {
			harness.Do(t, 5*time.Second, s.sentinel(1), "SENTINEL", "FAILOVER", "mymaster")
			err = fmt.Errorf("it is %v", v.Strings())
		}
		return err
	})
	s.do(docpage.Procedure(t, "migration.md", "Migrate back to Redis Sentinel"), 1, 2, 3)
	for m := 1; m <= 3; m++ { // after 8 seconds, such a sentinel would make the master a replica of itself
		if replicas := s.shell(m, s.here(m, "redis-cli -p 26379 sentinel replicas mymaster")); strings.Contains(replicas, s.node(3)) {
			t.Errorf("sentinel %d lists the master as a replica", m)
		}
	}
	w.goesOn("with Redis again")
	w.lostNothing()
	harness.AwaitLogged(t, s.root(1)+"/holdfast-proxy.log", "ignoring a Redis Sentinel", 1)
	s.do(docpage.Procedure(t, "migration.md", "Return to Redis Sentinel"), 1)
	s.set(1, "back", "1")
}

// withoutErrorsAtProxies makes a change under a pipelined load on three proxies, and audits the data.
func (s *site) withoutErrorsAtProxies(change func()) {
	harness.UnderLoad(s.t, "through the proxies", load.VerifiedOptions{
		Login: load.Login{Password: s.password}, Addrs: []string{s.proxy(1), s.proxy(2), s.proxy(3)},
		Clients: 6, Pipeline: 4, Interval: 10 * time.Millisecond, Reads: 0.3,
	}, 200, change)
}

// sentinelWriter writes one key after another.
type sentinelWriter struct {
	t       *testing.T
	client  *redis.Client
	stop    func() (acknowledged []string, pause time.Duration)
	written chan struct{}
}

func (s *site) writeThroughSentinels() *sentinelWriter {
	w := &sentinelWriter{t: s.t, written: make(chan struct{})}
	w.client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", Password: "SECRET", MaxRetries: -1,
		SentinelAddrs: []string{s.sentinel(1), s.sentinel(2), s.sentinel(3)}, DialTimeout: time.Second, ReadTimeout: 3 * time.Second})
	ctx, cancel := context.WithCancel(context.Background())
	var acknowledged []string
	var pause time.Duration
	done := make(chan struct{})
	go func() {
		defer close(done)
		last := time.Now()
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprint("write:", i)
			if w.client.Set(ctx, key, i, 0).Err() != nil {
				time.Sleep(10 * time.Millisecond)
				continue
			}
			acknowledged = append(acknowledged, key)
			pause, last = max(pause, time.Since(last)), time.Now()
			select {
			case w.written <- struct{}{}:
			case <-time.After(time.Millisecond):
			}
		}
	}()
	w.stop = func() ([]string, time.Duration) {
		cancel()
		<-done
		return acknowledged, pause
	}
	s.t.Cleanup(func() { w.stop(); w.client.Close() })
	return w
}

// goesOn waits for acknowledged writes.
func (w *sentinelWriter) goesOn(where string) {
	w.t.Helper()
	for range 20 {
		select {
		case <-w.written:
		case <-time.After(harness.Patience * 20 * time.Second):
			w.t.Fatalf("no write is acknowledged %s", where)
		}
	}
}

func (w *sentinelWriter) lostNothing() {
	w.t.Helper()
	acknowledged, pause := w.stop()
	values, err := w.client.MGet(w.t.Context(), acknowledged...).Result()
	if err != nil {
		w.t.Fatal(err)
	}
	lost := 0
	for _, v := range values {
		if v == nil {
			lost++
		}
	}
	w.t.Logf("%d acknowledged writes, %d lost, the longest pause %v", len(acknowledged), lost, pause.Round(time.Millisecond))
	if lost > 0 {
		w.t.Errorf("%d acknowledged writes are lost", lost)
	}
}
