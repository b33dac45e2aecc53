// Package redistest starts redis-server for tests that compare with it, or connect to it.
package redistest

import (
	"bufio"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
)

// Server is a redis-server that ends with its test.
type Server struct {
	Addr string // host:port
	Host string
	Port string

	path string
	args []string
	cmd  *exec.Cmd // the redis-server process; nil while it is not running
}

// startLimit is how long redis-server may take to start. It is generous because the machine may be
// busy with other tests.
const startLimit = time.Minute

// Path returns the path of redis-server. If the program is not installed, Path skips the test, or
// fails it if the environment variable HOLDFAST_REQUIRE lists "redis".
func Path(t testing.TB) string {
	t.Helper()
	return testkit.RequireProgram(t, "redis-server")
}

// Start starts a redis-server on a free port of this machine, in a folder of its own and
// without snapshots, and waits until it answers. Options in args override these. The first of
// args may be a configuration file.
func Start(t testing.TB, args ...string) *Server {
	t.Helper()
	return StartAt(t, freeport.Addr(t), args...)
}

// StartAt is like Start, but the server listens on addr.
func StartAt(t testing.TB, addr string, args ...string) *Server {
	t.Helper()
	return start(t, Path(t), addr, args)
}

// StartProgram is like Start, but runs the given Redis or Valkey server.
func StartProgram(t testing.TB, path string, args ...string) *Server {
	t.Helper()
	return start(t, path, freeport.Addr(t), args)
}

func start(t testing.TB, path, addr string, args []string) *Server {
	t.Helper()
	s := &Server{Addr: addr, path: path}
	s.Host, s.Port, _ = net.SplitHostPort(s.Addr)
	if len(args) > 0 && !strings.HasPrefix(args[0], "--") {
		s.args, args = args[:1:1], args[1:]
	}
	s.args = append(s.args, "--bind", s.Host, "--port", s.Port, "--dir", t.TempDir(), "--save", "", "--repl-diskless-sync-delay", "0")
	s.args = append(s.args, args...)
	t.Cleanup(s.Kill)
	s.Restart(t)
	return s
}

// Restart kills the server if it is running, starts it again with the same arguments, and waits until
// it answers.
func (s *Server) Restart(t testing.TB) {
	t.Helper()
	s.Kill()
	s.cmd = exec.Command(s.path, s.args...)
	s.cmd.Stdout, s.cmd.Stderr = t.Output(), t.Output()
	s.cmd.WaitDelay = time.Second // a forked BGSAVE child may keep the output pipe open
	if err := s.cmd.Start(); err != nil {
		s.cmd = nil
		t.Fatal(err)
	}
	for deadline := time.Now().Add(startLimit); !s.answers(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("redis-server at %s does not answer within %v", s.Addr, startLimit)
		}
	}
}

// answers reports whether the server replies to PING with anything but -LOADING. Other error replies
// count as success, because the server may require a password.
func (s *Server) answers() bool {
	conn, err := net.Dial("tcp", s.Addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(startLimit))
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	reply, err := bufio.NewReader(conn).ReadString('\n')
	return err == nil && !strings.HasPrefix(reply, "-LOADING ")
}

// Kill ends the process at once, as a crash does.
func (s *Server) Kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}

// Freeze stops the process, which keeps its connections, until Thaw.
func (s *Server) Freeze(t testing.TB) { s.signal(t, syscall.SIGSTOP) }

// Thaw resumes a process that Freeze has suspended.
func (s *Server) Thaw(t testing.TB) { s.signal(t, syscall.SIGCONT) }

func (s *Server) signal(t testing.TB, sig syscall.Signal) {
	t.Helper()
	if err := s.cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
}
