package standby

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

var (
	moveServer = flag.String("move.server", "", "the `program` from which the data moves; default: redis-server")
	moveKeys   = flag.Int("move.keys", 1000, "the number of keys that move")
)

// move is a server, and the group to which its data moves.
type move struct {
	t      *testing.T
	server *redistest.Server
	group  *harness.Cluster
}

func startMove(t *testing.T, serverConfig string) *move {
	testkit.Long(t)
	harness.Parallel(t)
	server := startOldServer(t, "repl-diskless-sync-delay 0\nenable-debug-command yes\n"+serverConfig)
	return &move{t, server, harness.StartCluster(t, harness.Fast+"--enable-debug-command yes")}
}

func startOldServer(t *testing.T, config string, args ...string) *redistest.Server {
	file := filepath.Join(t.TempDir(), "redis.conf")
	harness.WriteFile(t, file, config)
	return redistest.StartProgram(t, cmp.Or(*moveServer, redistest.Path(t)), append([]string{file}, args...)...)
}

func (m *move) args(command string) []string {
	return append(strings.Fields(command), "--dir", m.group.Opts.Dir)
}

// run runs a subcommand at the group, and checks its exit status and a part of its output.
func (m *move) run(command string, status int, says string) {
	m.t.Helper()
	began := time.Now()
	stdout, stderr, got := harness.Execute(m.t, 5*time.Minute, m.args(command)...)
	m.t.Logf("holdfast %s, %v:\n%s%s", command, time.Since(began).Round(time.Millisecond), stdout, stderr)
	if got != status || !strings.Contains(stdout+stderr, says) {
		m.t.Fatalf("exit status %d, want %d and %q", got, status, says)
	}
}

func (m *move) do(addr, request string) string {
	m.t.Helper()
	v, err := harness.Do(m.t, time.Minute, addr, strings.Fields(request)...)
	if err != nil && v.Err() == nil {
		m.t.Fatalf("%s at %s: %v", request, addr, err)
	}
	return harness.Flatten(v)
}

func (m *move) await(addr, request, part string) {
	m.t.Helper()
	harness.Await(m.t, time.Minute, fmt.Sprintf("%s at %s has %q", request, addr, part), func() error {
		return harness.CheckText(m.do(addr, request), part)
	})
}

func (m *move) awaitStatus(problem string) {
	m.t.Helper()
	harness.Await(m.t, time.Minute, "holdfast status reports "+problem, func() error {
		if stdout, _, status := harness.Execute(m.t, time.Minute, m.args("status")...); status == 0 || !strings.Contains(stdout, problem) {
			return fmt.Errorf("it says %s", stdout)
		}
		return nil
	})
}

// awaitCopy waits until the copies have all that the primary has now.
func (m *move) awaitCopy(primary string, copies ...string) {
	m.t.Helper()
	mark := time.Now().Format(time.RFC3339Nano)
	m.await(primary, "SET mark "+mark, "OK")
	for _, addr := range copies {
		m.await(addr, "GET mark", mark)
	}
}

// The steps are those of migration.md. The clients of a separate proxy see no error.
func TestMoveInAndBackOut(t *testing.T) {
	m := startMove(t, "masteruser copier\nmasterauth former")
	old, endpoint := m.server.Addr, m.group.Proxy()
	m.await(old, fmt.Sprint("DEBUG POPULATE ", *moveKeys), "OK")
	replica := startOldServer(t, "enable-debug-command yes\nreplicaof "+m.server.Host+" "+m.server.Port)
	var sentinels []*redistest.Server
	var addrs []string
	for range 3 {
		s := startOldServer(t, "sentinel monitor old "+m.server.Host+" "+m.server.Port+" 2", "--sentinel")
		sentinels, addrs = append(sentinels, s), append(addrs, s.Addr)
	}
	toServer := "master " + old
	toGroup := "sentinels " + strings.Join(harness.AddressesOf(m.group.State().Sentinels), " ")
	proxy := harness.NewService(t, "proxy", t.TempDir(), freeport.Range(t, 1), "group mymaster", "hold-timeout 60s", toServer)
	proxy.Start(t)
	front := harness.Local(proxy.Port)
	harness.AwaitDo(t, time.Minute, front, "PING")

	copying := m.underLoad("the copy", front, func() {
		m.run("follow "+strings.Join(addrs, ",")+" --master-name old", 0, "is following")
		m.await(old, "PUBSUB NUMSUB __sentinel__:hello", "3")
		for _, s := range sentinels {
			m.run("promote", 1, "stop and disable every Sentinel")
			s.Kill()
		}
		m.awaitCopy(old, endpoint, replica.Addr)
	})
	in := m.underLoad("in", front, func() {
		m.run("promote", 0, "made the fence durable")
		m.repoint(proxy, toServer, toGroup)
		m.awaitCopy(endpoint, old, replica.Addr)
	})
	m.await(old, "SET a b", "READONLY")
	m.await(endpoint, "ACL DRYRUN holdfast-way-back:copier GET a", "no permissions")
	m.group.AwaitHealthy()
	m.group.SwitchMaster()
	m.await(old, "ROLE", strings.Replace(m.group.Master().Addr, ":", " ", 1)+" connected")
	m.awaitCopy(endpoint, old, replica.Addr)

	copies := resp.ParseInfo(m.do(old, "INFO stats"))["sync_full"]
	back := m.underLoad("back", front, func() {
		m.repoint(proxy, toGroup, toServer)
		m.run("promote --back", 0, "takes the writes now")
	})
	m.awaitCopy(old, endpoint, replica.Addr)
	m.await(old, "INFO stats", "sync_full:"+copies+"\r")
	m.await(endpoint, "SET a b", "READONLY")
	m.await(endpoint, "ACL DRYRUN holdfast-way-back:copier PING", "not found")
	m.await(old, "CONFIG GET masteruser", "masteruser copier")
	m.await(old, "CONFIG GET masterauth", "masterauth former")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, writes := range []*load.Verified{copying, in, back} {
		if audit, err := writes.AuditAt(ctx, old); err != nil || !audit.Clean() {
			t.Errorf("audit: %v, %v", audit, err)
		}
	}
	digest := m.do(old, "DEBUG DIGEST")
	m.await(m.group.Master().Addr, "DEBUG DIGEST", digest)
	m.await(replica.Addr, "DEBUG DIGEST", digest)
	if n := harness.MustDo(t, old, "EVAL", "return #redis.call('KEYS', 'key:*') .. ''", "0"); n != strconv.Itoa(*moveKeys) {
		t.Errorf("%s of %d keys came back", n, *moveKeys)
	}
}

// repoint replaces a line of the proxy's file, and reloads it.
func (m *move) repoint(proxy *harness.Service, from, to string) {
	m.t.Helper()
	harness.MustRun(m.t, "sed", "-i", "s/^"+from+"$/"+to+"/", proxy.File)
	harness.MustRun(m.t, harness.Program(), "reload", strconv.Itoa(proxy.Process.PID))
}

// underLoad runs a step under verified writers, a script, a blocked client and a subscriber. None may see an error,
// except that a switch closes the subscriber.
func (m *move) underLoad(name, addr string, step func()) *load.Verified {
	t := m.t
	writes := harness.StartLoad(t, load.VerifiedOptions{
		Addrs: []string{addr}, Clients: 8, Pipeline: 4, Interval: harness.LoadInterval(), Reads: 0.3, Prefix: name,
	})
	blocked, subscriber, stopScripts := m.send(addr, "BLPOP", "jobs", "0"), m.send(addr, "SUBSCRIBE", "news"), m.countByScript(addr, name)
	m.receive(subscriber, "subscribe")
	harness.AwaitWrites(t, writes, 200)
	step()
	harness.AwaitWrites(t, writes, 200)
	stopScripts()
	result := writes.Stop()
	t.Logf("%s: %d writes, paused for %v, the slowest took %v", name, result.Writes, result.WritePause.Round(time.Millisecond), result.Slowest.Round(time.Millisecond))
	if len(result.Errors) > 0 {
		t.Errorf("%s: the clients saw %v", name, result.Errors)
	}
	m.do(addr, "RPUSH jobs work")
	m.receive(blocked, "work")
	m.do(addr, "PUBLISH news moved")
	if name == "the copy" {
		m.receive(subscriber, "moved")
	} else if v, err := subscriber.Receive(t.Context()); !errors.Is(err, io.EOF) {
		t.Errorf("%s: the subscriber got %s, %v, want a closed connection", name, harness.Flatten(v), err)
	}
	subscriber.Close()
	return writes
}

func (m *move) send(addr string, request ...string) *client.Conn {
	conn := harness.Dial(m.t, addr, client.Options{Timeout: time.Minute})
	conn.Send(request...)
	_ = conn.Flush(m.t.Context()) // receive reports a failure
	return conn
}

func (m *move) receive(conn *client.Conn, part string) string {
	m.t.Helper()
	v, err := conn.Receive(m.t.Context())
	if err != nil || !strings.Contains(harness.Flatten(v), part) {
		m.t.Fatalf("got %s, %v, want %q", harness.Flatten(v), err, part)
	}
	return v.Text
}

func (m *move) countByScript(addr, key string) (stop func()) {
	conn := m.send(addr, "SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1]) -- "+key)
	sha, stopped, failure := m.receive(conn, ""), make(chan struct{}, 1), make(chan error, 1)
	go func() {
		defer close(failure)
		for n := int64(1); len(stopped) == 0; n++ {
			if v, err := conn.Do(m.t.Context(), "EVALSHA", sha, "1", key); v.Int != n {
				failure <- fmt.Errorf("%s: call %d of a script returned %d, %v", key, n, v.Int, err)
				return
			}
			time.Sleep(harness.LoadInterval())
		}
	}()
	return func() {
		stopped <- struct{}{}
		if err := <-failure; err != nil {
			m.t.Error(err)
		}
	}
}

// Each refusal leaves the writes where they are.
func TestMoveRefusals(t *testing.T) {
	m := startMove(t, "")
	old, endpoint := m.server.Addr, m.group.Proxy()
	m.run("promote --back", 1, "no server follows")
	m.run("follow "+old, 0, "is following")
	sentinel := startOldServer(t, "sentinel monitor old "+m.server.Host+" "+m.server.Port+" 1", "--sentinel")
	m.await(old, "PUBSUB NUMSUB __sentinel__:hello", "1")
	m.run("promote", 1, "monitored by Redis Sentinel")
	sentinel.Kill()
	for _, c := range []struct{ cause, says, cure string }{
		{"CONFIG SET replica-read-only no", "even as a replica", "CONFIG SET replica-read-only yes"},
		{"ACL SETUSER default -config", "--writers-stopped", "ACL SETUSER default +config"},
		{"ACL SETUSER default -replicaof", "is canceled", "ACL SETUSER default +replicaof"},
		{"ACL SETUSER default -config|set", "--no-way-back", "ACL SETUSER default +config"},
	} {
		m.await(old, c.cause, "OK")
		m.run("promote", 1, c.says)
		m.await(old, c.cure, "OK")
		m.awaitCopy(old, endpoint)
	}
	if strings.Contains(m.do(old, "INFO server"), "valkey_version:9") {
		m.await(old, "HSETEX h EX 1000 FIELDS 1 f v", "1")
		m.awaitCopy(old, endpoint)
		m.run("promote", 1, "hash fields in db0 expire")
		m.await(old, "DEL h", "1")
		m.awaitCopy(old, endpoint)
	}

	m.await(old, "ACL SETUSER default -config|rewrite", "OK")
	m.run("promote", 0, "the fence is not durable")
	m.awaitCopy(endpoint, old)
	m.run("promote --back", 0, "CONFIG REWRITE failed")
	m.awaitCopy(old, endpoint)
	m.run("promote", 0, "the fence is not durable")
	m.server.Restart(t)
	m.run("promote", 1, "no longer fenced")
	m.run("promote --back", 1, "does not follow")
	m.await(old, "REPLICAOF 127.0.0.1 0", "OK")
	m.await(old, "CONFIG REWRITE", "OK")
	m.emptyServer()
	m.run("promote", 0, "made the fence durable")
	m.awaitCopy(endpoint, old)

	if strings.Contains(m.do(old, "HPERSIST h FIELDS 1 f"), "unknown command") {
		m.await(endpoint, "HSETEX h EX 1000 FIELDS 1 f v", "1")
		m.run("promote --back", 1, "failed to apply")
		m.awaitStatus("failed to apply")
		m.await(old, "CONFIG RESETSTAT", "OK")
		m.run("promote --back", 1, "the server has only")
		m.awaitCopy(endpoint)
	}
	m.run("promote --no-way-back", 0, "made the fence durable")
	m.server.Restart(t)
	m.await(old, "SET a b", "READONLY")

	m.await(old, "REPLICAOF NO ONE", "OK")
	m.await(old, "ACL SETUSER default -config -replicaof", "OK")
	m.run("follow --replace "+old, 0, "is following")
	stopWriter := m.countByScript(old, "forgotten")
	m.run("promote --writers-stopped", 1, "still gets writes")
	stopWriter()
	m.await(old, "SET last write", "OK")
	m.run("promote --writers-stopped", 0, "is not fenced")
	m.run("promote --writers-stopped", 0, "primary already")
	m.await(endpoint, "GETDEL last", "write")
}

// The permissions of migration.md are enough, and the lack of one never leaves both sides fenced.
func TestMoveWithFewPermissions(t *testing.T) {
	const needed = "+pubsub|numsub +replicaof +multi +exec +client|list +client|kill +config|get"
	const ofTest = " ~* +get +set +acl"
	m := startMove(t, "user default on nopass +ping +info +replconf +psync +client|setname +config|set +config|rewrite "+needed+ofTest)
	old, endpoint := m.server.Addr, m.group.Proxy()
	m.run("follow "+old, 0, "is following")
	for _, c := range []struct{ command, from, to string }{{"promote", old, endpoint}, {"promote --back", endpoint, old}} {
		for rule := range strings.FieldsSeq(needed) {
			m.await(old, "ACL SETUSER default -"+rule[1:], "OK")
			m.run(c.command, 1, "NOPERM")
			m.await(old, "ACL SETUSER default "+rule, "OK")
			m.awaitCopy(c.from, c.to)
		}
		m.run(c.command, 0, "now")
		m.awaitCopy(c.to, c.from)
	}

	m.run("promote", 0, "is the primary now")
	m.awaitCopy(endpoint, old)
	m.await(endpoint, "ACL SETUSER holdfast-way-back off", "OK")
	m.do(m.group.Master().Addr, "CLIENT KILL USER holdfast-way-back")
	m.awaitStatus("the server has no link")
	m.server.Kill()
	m.run("promote --no-way-back", 1, "follow --stop")
	m.run("follow --stop", 0, "independently")
	m.await(endpoint, "ACL DRYRUN holdfast-way-back PING", "not found")
}
