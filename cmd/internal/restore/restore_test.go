package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/cli"
)

const library = "#!lua name=lib\nredis.register_function('f', function() return %d end)"

func TestAllTypesAndFunctions(t *testing.T) {
	s := startNode(t)
	s.do("SET string text; SET expires text PXAT 33000000000000; ZADD scores 1 a 2 b; HSET h f v; HPEXPIREAT h 33000000000000 FIELDS 1 f")
	s.do("SELECT 3; RPUSH list a b c")
	s.command("SET", "", "nameless")
	s.command("FUNCTION", "LOAD", fmt.Sprintf(library, 1))
	snapshot := s.snapshot()
	s.do("DEL list; SET later x; FUNCTION FLUSH")

	s.refuses(snapshot, Options{}, "has 6 keys", "has 6.", "--replace", "--keep-existing")
	s.restores(snapshot, Options{Replace: true, Libraries: true}, "Will delete 6 keys", resume, "\nRestored 6 keys\n")
	s.want("GET later", "")
	s.want("LRANGE list 0 -1", "a b c")
	s.want("FCALL f 0", "1")
	s.want("SELECT 0; GET string", "text")
	s.want("PEXPIRETIME expires", "33000000000000")
	s.want("HPEXPIRETIME h FIELDS 1 f", "33000000000000")
	s.want("ZSCORE scores b", "2")
	if stats := s.do("INFO commandstats"); strings.Contains(stats, "flushall") || strings.Contains(stats, "flushdb") {
		t.Errorf("the restore has flushed: %s", stats)
	}

	s.command("FUNCTION", "LOAD", "REPLACE", fmt.Sprintf(library, 2))
	s.restores(snapshot, Options{KeepExisting: true, Libraries: true}, "Restored 0 keys; kept 6")
	s.restores(snapshot, Options{Replace: true}, "(lib); --functions")
	s.want("FCALL f 0", "2")
	s.restores(snapshot, Options{KeepExisting: true, Functions: true})
	s.want("FCALL f 0", "1")

	s.do("FUNCTION FLUSH")
	s.command("FUNCTION", "LOAD", strings.Replace(fmt.Sprintf(library, 3), "lib", "other", 1))
	s.refuses(snapshot, Options{Replace: true, Libraries: true}, "already exists", "--functions=false")
}

func TestScopes(t *testing.T) {
	node := startNode(t)
	node.do("MSET a1 old a2 old b old; SELECT 1; MSET a1 old b old")
	snapshot := node.snapshot()
	for name, start := range map[string]func(*testing.T) *target{
		"node":  startNode,
		"redis": func(t *testing.T) *target { return connect(t, redistest.Start(t).Addr) },
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t)
			const untouched = "0/a1=new 0/a3=new 0/b=new 1/a3=new 1/b=new"
			for _, c := range []struct {
				o    Options
				want string
			}{
				{Options{Replace: true}, "0/a1=old 0/a2=old 0/b=old 1/a1=old 1/b=old"},
				{Options{KeepExisting: true}, "0/a1=new 0/a2=old 0/a3=new 0/b=new 1/a1=old 1/a3=new 1/b=new"},
				{Options{Replace: true, Scope: Scope{OneDB: true}}, "0/a1=old 0/a2=old 0/b=old 1/a3=new 1/b=new"},
				{Options{Replace: true, Scope: Scope{Pattern: "a*"}}, "0/a1=old 0/a2=old 0/b=new 1/a1=old 1/b=new"},
				{Options{Replace: true, Scope: Scope{Pattern: `\a[^1]`}}, "0/a1=new 0/a2=old 0/b=new 1/b=new"},
				{Options{Replace: true, Scope: Scope{OneDB: true, DB: 1, Pattern: "?[13]"}}, "0/a1=new 0/a3=new 0/b=new 1/a1=old 1/b=new"},
				{Options{Scope: Scope{Pattern: "a2"}}, "0/a1=new 0/a2=old 0/a3=new 0/b=new 1/a3=new 1/b=new"},
				{Options{Replace: true, DryRun: true}, untouched},
			} {
				s.do("FLUSHALL; SELECT 1; MSET a3 new b new; SELECT 0; MSET a1 new a3 new b new")
				s.restores(snapshot, c.o)
				if got := s.strings(); got != c.want {
					t.Errorf("%+v: %s, want %s", c.o, got, c.want)
				}
			}
			s.refuses(snapshot, Options{Replace: true, Scope: Scope{Pattern: "a3"}}, "would only delete the 2")
			s.refuses(handmade(""), Options{Replace: true, Scope: Scope{OneDB: true}}, "would only delete the 3")
			s.refuses(handmade(""), Options{Replace: true, RefuseEmpty: true}, "would only delete the 5")
			s.refuses(snapshot, Options{Scope: Scope{Pattern: "typo*"}}, "has no keys")
			s.refuses(snapshot, Options{Replace: true, Scope: Scope{OneDB: true, DB: 99}}, "SELECT 99")
			s.restores(handmade(""), Options{Replace: true}, "Will delete 5 keys")
			s.want("DBSIZE", "0")
		})
	}
}

// A node of a cluster refuses requests with keys of several slots, and the keys of other nodes.
func TestClusterNode(t *testing.T) {
	source := startNode(t)
	source.fill("a", 100, 1)
	s := connect(t, redistest.Start(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freeport.Port(t))).Addr)
	s.do("CLUSTER ADDSLOTSRANGE 0 16383")
	for !strings.Contains(s.do("CLUSTER INFO"), "cluster_state:ok") {
		time.Sleep(20 * time.Millisecond)
	}
	s.do("SET b x; SET c x")
	s.restores(source.snapshot(), Options{Replace: true}, "Will delete 2 keys", "Restored 100 keys")
	s.want("DBSIZE", "100")
}

func TestExpiredKeysAreNotCountedAsRestored(t *testing.T) {
	const past = "\xfc\x01\x00\x00\x00\x00\x00\x00\x00"
	s, snapshot := startNode(t), handmade(past+"\x00\x01a\x01v"+past+"\x00\x01b\x01v"+"\x00\x01c\x01v")
	s.restores(snapshot, Options{}, "Restored 1 keys; 2 expired")
	s.want("KEYS *", "c")
	s.restores(handmade("\x00\x01c\x01v\x00\x01c\x01w"), Options{Replace: true}, "Restored 1 keys") // a key that occurs twice
	s.do("SET a live")
	s.refuses(snapshot, Options{Replace: true, Scope: Scope{Pattern: "a"}}, "1 more expired")
}

func TestPermissions(t *testing.T) {
	s := startNode(t)
	s.do("MSET a1 old b1 old")
	snapshot := s.snapshot()
	for _, c := range []struct{ rules, pattern, refusal, says string }{
		{rules: "~* +@all -restore", refusal: "NOPERM"},
		{rules: "~a* +@all", refusal: `may not restore the key "b1"`},
		{rules: "~a* ~b1 %R~* +@all", refusal: `may not delete the key "b2"`},
		{rules: "~* +@all -unlink (+unlink ~a*)", refusal: `may not delete the key "b2"`},
		{rules: "~* +@all -scan -flushall", refusal: "FLUSHALL fails too"},
		{rules: "~* +@all -unlink -del", pattern: "b*", refusal: "needs UNLINK or DEL"},
		{rules: "~b? +@all", pattern: "b*", says: "Restored 1 keys"},
		{rules: "~* +@all -unlink -mset -exists -config", says: "Will delete 2 keys."},
		{rules: "~* +info +restore +flushall", says: "with FLUSHALL"},
	} {
		t.Log(c.rules)
		s.do("FLUSHALL; MSET a2 new b2 new; ACL SETUSER ops reset on >pw " + c.rules)
		o := Options{Server: cli.Options{User: "ops", Password: "pw"}, Replace: true, Scope: Scope{Pattern: c.pattern}}
		if c.refusal != "" {
			s.refuses(snapshot, o, c.refusal)
			continue
		}
		s.restores(snapshot, o, c.says, "REDISCLI_AUTH")
		s.want("MGET b2 b1", "old")
	}
	s.do("SELECT 1; SET other x; ACL SETUSER ops +@all -select")
	s.refuses(snapshot, Options{Server: cli.Options{User: "ops", Password: "pw"}, Replace: true}, "SELECT 1")
}

func TestTargetMustTakeTheWrites(t *testing.T) {
	s := startNode(t)
	s.fill("large", 1, 2<<20)
	snapshot := s.snapshot()
	s.do("CONFIG SET proto-max-bulk-len 1mb")
	s.refuses(snapshot, Options{Replace: true}, "large0", "proto-max-bulk-len")
	s.restores(withSetup(snapshot, "setting|proto-max-bulk-len|4194304"), Options{Replace: true, Settings: true})
	s.do("CONFIG SET min-replicas-to-write 1")
	s.refuses(snapshot, Options{Replace: true}, "NOREPLICAS")
	host, port, _ := net.SplitHostPort(startNode(t).addr)
	replica := startNode(t)
	replica.command("REPLICAOF", host, port)
	if _, err := Reach(t.Context(), replica.options(Options{})); !errors.Is(err, ErrUnchanged) || !strings.Contains(err.Error(), "is a replica") {
		t.Errorf("at a replica: %v", err)
	}

	s.do("CONFIG SET min-replicas-to-write 0; FLUSHALL; HSET h f v; HEXPIRE h 9999 FIELDS 1 f")
	if redis := connect(t, redistest.Start(t).Addr); strings.Contains(redis.do("INFO server"), "redis_version:7.0") {
		redis.refuses(s.snapshot(), Options{}, `cannot load the key "h"`)
		s.command("HSET", "h", "large", strings.Repeat("x", 1<<20))
		redis.refuses(s.snapshot(), Options{}, `cannot load the key "h"`)
	}
}

func TestWritesMustBeConfirmable(t *testing.T) {
	for replica, refused := range map[string]bool{"": true, "state=online,lag=0": false, "state=online,lag=9": true, "state=wait_bgsave,lag=0": true} {
		info := resp.Info{"holdfast_write_acks": "1", "connected_slaves": "1", "slave0": replica}
		if why := obstacleToWrites(info); (why != "") != refused {
			t.Errorf("%q: %q", replica, why)
		}
	}
}

// limitMemory leaves the server the given number of bytes.
func (s *target) limitMemory(room int64, policy string) {
	used := resp.ParseInfo(s.command("INFO", "memory").Text).Int("used_memory")
	s.do(fmt.Sprintf("CONFIG SET maxmemory %d maxmemory-policy %s", used+room, policy))
}

func TestDataMustFit(t *testing.T) {
	source := startNode(t)
	source.fill("a", 400, 10000) // 4 MB, which compress to almost nothing
	snapshot := source.snapshot()
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		s := startNode(t)
		s.fill("b", 10, 10)
		s.limitMemory(2<<20, policy)
		s.refuses(snapshot, Options{Replace: true}, "does not fit", "maxmemory")
		s.refuses(snapshot, Options{KeepExisting: true}, "does not fit")

		s.do("CONFIG SET maxmemory 0")
		s.fill("a", 390, 10000)
		s.limitMemory(2<<20, policy)
		s.restores(snapshot, Options{KeepExisting: true}, "Restored 10 keys")
		s.restores(snapshot, Options{Replace: true, Scope: Scope{Pattern: "a*"}}, "Restored 400 keys")
		s.want("DBSIZE", "410")
		s.refuses(withSetup(snapshot, "setting|maxmemory|3000000"), Options{Replace: true, Settings: true}, "does not fit")
	}
}

// A server holds a request while it builds the value, and counts both.
func TestLargestRequestMustFitToo(t *testing.T) {
	s := startNode(t)
	s.command(append([]string{"RPUSH", "list"}, slices.Repeat([]string{strings.Repeat("x", 1000)}, 6000)...)...)
	snapshot := s.snapshot()
	s = startNode(t)
	s.limitMemory(9<<20, "allkeys-lru")
	s.refuses(snapshot, Options{Replace: true}, "does not fit", "their requests")
}

func TestMemoryLimitOfTheNode(t *testing.T) {
	info := resp.Info{"holdfast_memory_limit": "3200", "holdfast_memory_left": "1000", "allocator_resident": "70", "allocator_allocated": "20", "used_memory": "500"}
	for _, c := range []struct {
		maxMemory int64
		evicts    bool
		room      int64
	}{{0, false, 1050}, {0, true, 950}, {9000, false, 1050}, {600, false, 100}} {
		if got := tightestBudget(info, c.maxMemory, c.evicts, 0); got.room != c.room {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

// onResume is an output that calls a function when the restore is about to make its first change.
type onResume func()

func (f onResume) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(resume)) {
		f()
	}
	return 0, io.ErrClosedPipe
}

func TestFailureAfterTheFirstChangeSaysHowToFinish(t *testing.T) {
	s := startNode(t)
	s.fill("a", 400, 10000)
	snapshot := s.snapshot()
	const room = 2 << 20 // the backlog takes up to 1 MB, which no eviction frees
	for want, trouble := range map[string]func(){
		"has evicted":             func() { s.do("FLUSHALL SYNC"); s.limitMemory(room, "allkeys-lru") },
		"OOM":                     func() { s.do("FLUSHALL SYNC"); s.limitMemory(room, "noeviction") },
		"missing 400 keys, such ": func() { s.do("ACL SETUSER default -mset") },
	} {
		s.do("ACL SETUSER default +@all; CONFIG SET maxmemory 0; SET k v")
		err := File(t.Context(), writeFile(t, snapshot), s.options(Options{Replace: true, Out: onResume(trouble)}))
		if err == nil || errors.Is(err, ErrUnchanged) {
			t.Fatalf("got %v, want %q", err, want)
		}
		wantText(t, err.Error(), want, resume)
	}
}

// relay forwards connections to a server. It asks keep about each piece of a request, and closes the
// connection if the answer is no.
func relay(t *testing.T, to string, keep func(piece []byte) bool) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	var tasks sync.WaitGroup
	t.Cleanup(func() { listener.Close(); tasks.Wait() })
	forward := func(from net.Conn) {
		defer from.Close()
		server, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		defer server.Close()
		tasks.Go(func() { _, _ = io.Copy(from, server) })
		for piece := make([]byte, 64<<10); ; {
			n, err := from.Read(piece)
			if err != nil || !keep(piece[:n]) {
				return
			}
			_, _ = server.Write(piece[:n])
		}
	}
	tasks.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			tasks.Go(func() { forward(conn) })
		}
	})
	return listener.Addr().String()
}

func TestLostConnectionsAndInterruptions(t *testing.T) {
	s := startNode(t)
	s.do("SELECT 1")
	s.fill("old", 3000, 100)
	name := writeFile(t, s.snapshot())
	for _, moment := range []string{"$6\r\nnew", "$7\r\nold"} { // while deleting, and while loading
		s.fill("new", 3000, 1)
		ctx, interrupt := context.WithCancel(t.Context())
		var times atomic.Int32
		o := s.options(Options{Replace: true})
		o.Server.Addr = relay(t, s.addr, func(piece []byte) bool {
			if !bytes.Contains(piece, []byte(moment)) || bytes.Contains(piece, []byte("ABSTTL")) {
				return true
			}
			interrupt()
			return times.Add(1) > 2
		})
		wantText(t, fmt.Sprint(File(ctx, name, o)), "partially restored: interrupted", resume)
		succeed(t, File(t.Context(), name, o))
		s.want("DBSIZE", "3000")
		s.want("KEYS new*", "")
	}
}

func TestRequestsAreRepeatedDuringAFailover(t *testing.T) {
	for _, reply := range []string{"UNAVAILABLE no master", "UNKNOWN outcome", "NOACKS not confirmed", "LOADING the data"} {
		if !new(link).mayRecover(resp.Error(reply)) {
			t.Errorf("%s ends the restore", reply)
		}
	}
}

func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := NewProgress(&out, "Reading", 4096)
		_, _ = p.Write(make([]byte, 1024))
		time.Sleep(progressInterval + time.Millisecond)
		p.End()
		if want := "Reading: 1.0 kB of 4.0 kB (25%)\n"; out.String() != want {
			t.Errorf("%q, want %q", out.String(), want)
		}
	})
}
