package operations

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// wantClosed checks that a port refuses clients without a password and with the wrong one, and accepts the right ones.
func wantClosed(t *testing.T, addr, wrong string, right ...string) {
	t.Helper()
	for want, request := range map[string][]string{"NOAUTH": {"PING"}, "WRONGPASS": {"AUTH", "default", wrong}} {
		if v, err := harness.Do(t, time.Minute, addr, request...); !strings.HasPrefix(v.Text, want) {
			t.Errorf("%v at %s: %q, %v", request, addr, v.Text, err)
		}
	}
	for _, password := range right {
		harness.MustDo(t, addr, "AUTH", password)
	}
}

// raftGreets reports whether a raft port answers a caller without a password.
func raftGreets(t *testing.T, addr string) bool {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(conn, "HOLDFAST RAFT 1\n")
	var first [1]byte
	conn.Read(first[:])
	return first[0] == '{' // a port that requires TLS answers with an error
}

// A password of `holdfast up` closes all ports, and appears neither in ps nor in a world-readable file.
func TestGroupPasswordOfUp(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const password = "hush-hush"
	file := filepath.Join(t.TempDir(), "password")
	harness.WriteFile(t, file, password+"\n")
	for flag, value := range map[string]string{"requirepass": password, "password-file": file} {
		t.Run(flag, func(t *testing.T) {
			harness.Parallel(t)
			c := harness.StartCluster(t, "--nodes 1 --sentinels 1 --"+flag+" "+value)
			pids := []int{c.Cmd.Process.Pid}
			for _, p := range c.Components() {
				wantClosed(t, p.Addr, "wrong", password)
				pids = append(pids, p.PID)
			}
			if raftGreets(t, harness.Local(c.Opts.RaftPort)) {
				t.Error("the raft port is open")
			}
			for _, pid := range pids {
				if args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err != nil || bytes.Contains(args, []byte(password)) {
					t.Errorf("ps shows %q (%v)", args, err)
				}
			}
			testkit.AwaitReply(t, harness.Local(c.Opts.SentinelPort), "OK", "AUTH "+password, "SENTINEL SET mymaster auth-pass "+password)
			testkit.AwaitReply(t, c.Proxy(), "OK", "AUTH "+password, "ACL SETUSER app on >"+password)
			testkit.AwaitReply(t, harness.Local(c.Opts.NodePort), "OK", "AUTH "+password, "SAVE")
			wantPrivate(t, c.Opts.Dir, password)
			if value == file {
				testkit.AwaitReply(t, c.Proxy(), "OK", "AUTH "+password, "ACL SETUSER default nopass")
				wantClosed(t, harness.Local(c.Opts.NodePort), "wrong", password)
				wantToolsToLogIn(t, c, password, file)
			}
		})
	}
}

// wantPrivate checks that no world-readable file below dir has the password or its hash.
func wantPrivate(t *testing.T, dir, password string) {
	t.Helper()
	hash, found := fmt.Appendf(nil, "%x", sha256.Sum256([]byte(password))), false
	filepath.Walk(dir, func(name string, info fs.FileInfo, _ error) error {
		if data, _ := os.ReadFile(name); bytes.Contains(data, []byte(password)) || bytes.Contains(data, hash) {
			if found = true; info.Mode()&0o004 != 0 {
				t.Errorf("%s has the password, and mode %v", name, info.Mode())
			}
		}
		return nil
	})
	if !found {
		t.Errorf("no file below %s has the password", dir)
	}
}

func wantToolsToLogIn(t *testing.T, c *harness.Cluster, password, file string) {
	t.Helper()
	port := fmt.Sprint(c.Opts.ProxyPort)
	for _, tool := range []string{"status %s --dir " + c.Opts.Dir, "health %s --timeout 1m " + c.Proxy(), "cli %s -p " + port + " ping", "bench %s -c 1 -n 1 -t get -p " + port} {
		for _, x := range []struct {
			env, flag string
			works     bool
		}{
			{"REDISCLI_AUTH=" + password, "", true},
			{"HOLDFAST_PASSWORD=" + password, "", true},
			{"REDISCLI_AUTH=hush-not", "--password-file " + file, true},
			{"REDISCLI_AUTH=hush-not", "", false},
		} {
			cmd := exec.CommandContext(t.Context(), harness.Program(), strings.Fields(fmt.Sprintf(tool, x.flag))...)
			cmd.Env = []string{x.env}
			out, err := cmd.CombinedOutput()
			if refused := bytes.Contains(out, []byte("WRONGPASS")); refused == x.works || (err == nil) != x.works || bytes.Contains(out, []byte("hush")) {
				t.Errorf("%s %v: %v: %s", x.env, cmd.Args, err, out)
			}
		}
	}
}

// A sentinel with auth-pass warns that it is open, recovers from an outdated password in its log, and keeps its
// passwords from an address that is monitored under the group's name later. So does a proxy.
func TestStoredPasswordsOfASentinel(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir, port := t.TempDir(), freeport.Port(t)
	node := harness.NewService(t, "node", dir, port, "requirepass first", fmt.Sprintf("control-port %d", freeport.Port(t)))
	sentinel := harness.NewService(t, "sentinel", dir, freeport.Port(t), "sentinel raft-single yes", "sentinel raft-listen "+freeport.Addr(t),
		fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 1", port), "sentinel auth-pass mymaster hush-file", "password hush-own", "password-optional yes")
	addr := harness.Local(sentinel.Port)
	proxy := harness.NewService(t, "proxy", dir, freeport.Port(t), "sentinels "+addr, "group mymaster", "auth-pass hush-file", "hold-timeout 200ms")
	node.Start(t)
	sentinel.Start(t)
	sentinel.AwaitLog(t, "client port or raft port can change its groups without a password", "refuses this sentinel's login")
	testkit.AwaitReply(t, addr, "OK", "SENTINEL SET mymaster auth-pass hush-outdated write-acks 0")
	testkit.AwaitReply(t, harness.Local(port), "OK", "AUTH first", "CONFIG SET requirepass hush-file")
	testkit.AwaitReply(t, addr, "phase=stable", "INFO sentinel")

	other, received := recordingServer(t)
	testkit.AwaitReply(t, addr, "OK", "SENTINEL REMOVE mymaster")
	testkit.AwaitReply(t, addr, "OK", "SENTINEL MONITOR mymaster "+strings.Replace(other, ":", " ", 1)+" 1")
	for _, given := range []string{"before-restart", "after-restart"} {
		testkit.AwaitReply(t, addr, "OK", "SENTINEL SET mymaster auth-pass "+given)
		harness.Await(t, 20*time.Second, "the sentinel has tried its logins", func() error {
			if _, rest, _ := strings.Cut(received.String(), given); !strings.Contains(rest, "HELLO") {
				return fmt.Errorf("it sent %q", received)
			}
			return nil
		})
		if given == "before-restart" {
			proxy.Start(t)
			proxy.AwaitLog(t, "connected to sentinel")
			testkit.AwaitReply(t, harness.Local(proxy.Port), "UNAVAILABLE", "GET k")
			sentinel.Process.Signal(syscall.SIGTERM)
			<-sentinel.Process.Done()
			sentinel.Start(t)
		}
	}
	if strings.Contains(received.String(), "hush") {
		t.Errorf("the new address received %q", received)
	}
}

// recordingServer refuses every request and records it.
func recordingServer(t *testing.T) (addr string, received *harness.SafeBuffer) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	received = new(harness.SafeBuffer)
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go func() {
				defer conn.Close()
				buf := make([]byte, 4096)
				for n, err := conn.Read(buf); err == nil; n, err = conn.Read(buf) {
					received.Write(buf[:n])
					io.WriteString(conn, "-NOAUTH Authentication required.\r\n")
				}
			}()
		}
	}()
	return ln.Addr().String(), received
}
