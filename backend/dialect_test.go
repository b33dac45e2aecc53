package backend_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/check"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// disputedKeys has a key for each place of a listpack. @ stands for an element whose encoding differs between servers.
var disputedKeys = map[string]struct{ writes, reads string }{
	"value":   {"XADD # 1-1 f a,XADD # 2-1 f @,XADD # 3-1 f b", bothWays},
	"master":  {"XADD # 1-1 @ a,XADD # 2-1 @ @", bothWays},
	"field":   {"XADD # 1-1 f a,XADD # 2-1 @ b", bothWays},
	"deleted": {"XADD # 1-1 f a,XADD # 2-1 f @,XADD # 3-1 f b,XDEL # 2-1", bothWays},
	"list":    {"RPUSH # a @ b", "LRANGE # 0 -1,LINDEX # -3"},
	"hash":    {"HSET # @ @", "HGETALL #"},
	"zset":    {"ZADD # 1 @ 2 b", "ZREVRANGE # 0 -1"},
	"set":     {"SADD # @", "SMEMBERS #"},
}

const bothWays = "XRANGE # - +,XREVRANGE # + -"

func nodeWithDisputedKeys(t *testing.T, dir string, size int) *process {
	node := begin(t, dir).loaded()
	node.must("CONFIG SET repl-diskless-sync-delay 0 stream-node-max-bytes 0 list-max-listpack-size -5")
	node.must("CONFIG SET hash-max-listpack-value 3000000 zset-max-listpack-value 3000000")
	for key, k := range disputedKeys {
		for line := range strings.SplitSeq(k.writes, ",") {
			node.must(strings.NewReplacer("#", key, "@", strings.Repeat("v", size)).Replace(line))
		}
	}
	return node
}

func TestDisputedKeysReachRedis(t *testing.T) {
	t.Parallel()
	sendDisputedKeys(t, redistest.Start(t), 16378)
}

func TestDisputedKeysReachNewerServers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, program := range redistest.Newer(t) {
		for _, size := range []int{16378, 2097146} {
			sendDisputedKeys(t, redistest.StartProgram(t, program), size)
		}
	}
}

func sendDisputedKeys(t *testing.T, s *redistest.Server, size int) {
	node, server := nodeWithDisputedKeys(t, t.TempDir(), size), &process{t: t}
	_, port, _ := net.SplitHostPort(s.Addr)
	server.port, _ = strconv.Atoi(port)
	server.data = server.dial(server.port)
	server.must("CONFIG SET sanitize-dump-payload yes")
	compare := func(after string) {
		for key, k := range disputedKeys {
			for read := range strings.SplitSeq(strings.ReplaceAll(k.reads, "#", key), ",") {
				if !reflect.DeepEqual(server.must(read), node.must(read)) {
					t.Errorf("size %d: %s differs after %s", size, read, after)
				}
			}
		}
	}
	server.must("ACL SETUSER default -info")
	if _, err := ask(t, node.data, "MIGRATE", "127.0.0.1", port, "value", "0", "20000"); !strings.Contains(fmt.Sprint(err), `"value"`) {
		t.Errorf("MIGRATE to an unknown server: %v", err)
	}
	server.must("ACL SETUSER default +info")
	for key := range disputedKeys {
		node.must("MIGRATE 127.0.0.1 " + port + " " + key + " 0 20000 COPY")
	}
	compare("MIGRATE")

	server.must(fmt.Sprint("REPLICAOF 127.0.0.1 ", node.port))
	if !strings.HasPrefix(server.info("redis_version"), "7.") { // its handshake does not tell its dialect
		testkit.Eventually(t, "the resync fails", func() bool { n, _ := strconv.Atoi(node.info("sync_full")); return n > 1 })
		compare("a refused resync")
		return
	}
	testkit.Eventually(t, "the server follows", func() bool { return server.info("master_link_status") == "up" })
	compare("a full resync")
	doAll(t, node.data, []string{"MULTI"}, []string{"RESTORE", "value", "0", node.must("DUMP master").Text, "REPLACE"},
		[]string{"SET", "done", "1"}, []string{"EXEC"})
	testkit.Eventually(t, "the server has the key", func() bool { v, _ := ask(t, server.data, "EXISTS", "done"); return v.Int == 1 })
	compare("RESTORE")
	server.must("CLIENT KILL TYPE master")
	testkit.Eventually(t, "the server resumes", func() bool { return node.info("sync_partial_ok") == "1" })
	if got := node.info("sync_full"); got != "2" {
		t.Errorf("%s full resyncs, want 2", got)
	}
}

func TestDisputedKeysOfFilesAreNamed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	nodeWithDisputedKeys(t, dir, 16378).must("SAVE")
	name := filepath.Join(dir, "dump.rdb")
	report, err := check.RDB(name, nil)
	if err != nil {
		t.Fatal(err)
	}
	file, _ := os.ReadFile(name)
	var copied, said bytes.Buffer
	err = check.WarnOfDisputes(func(w io.Writer) error { _, err := w.Write(file); return err }, &said)(&copied)
	if err != nil || !bytes.Equal(copied.Bytes(), file) {
		t.Fatalf("the copy differs: %v", err)
	}
	for key, k := range disputedKeys {
		for _, text := range []string{said.String(), fmt.Sprint(report.Warnings)} {
			if want := k.reads == bothWays || key == "list"; strings.Contains(text, strconv.Quote(key)) != want {
				t.Errorf("%s should be named: %v; got %s", key, want, text)
			}
		}
	}
}
