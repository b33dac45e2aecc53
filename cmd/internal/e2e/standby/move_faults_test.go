package standby

import (
	"fmt"
	"io"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// A switch meets a fault before each request that changes the server, and is then repeated. At every such step both
// sides are offered a write.
func TestMoveMeetsFaults(t *testing.T) {
	harness.Parallel(t)
	for _, fault := range sized([]string{"kill"}, []string{"kill", "second", "failover", "restart", "kill,failover", "kill,restart"}) {
		t.Run(fault, func(t *testing.T) {
			m := &steppedMove{move: startMove(t, "appendonly yes"), steps: make(chan chan bool)}
			m.relay = m.startRelay(m.forward)
			m.run("follow "+m.relay, 0, "is following")
			for step, more := 1, true; more; step++ {
				more = m.interrupt("promote", step, fault)
				m.finish("promote", m.group.Proxy(), m.server.Addr)
				more = m.interrupt("promote --back", step, fault) || more
				m.finish("promote --back", m.server.Addr, m.group.Proxy())
			}
		})
	}
}

// A deposed master has seen the server follow the group, and sends its REPLICAOF only after the switch.
func TestMoveBackOutlivesALateMaster(t *testing.T) {
	m := startMove(t, "")
	m.run("follow "+m.server.Addr, 0, "is following")
	m.run("promote", 0, "is the primary now")
	m.awaitCopy(m.group.Proxy(), m.server.Addr)
	late := m.send(m.server.Addr, "CLIENT", "SETNAME", "holdfast-way-back")
	m.receive(late, "OK")
	m.run("promote --back", 0, "takes the writes now")
	host, port, _ := net.SplitHostPort(m.group.Master().Addr)
	if _, err := late.Do(t.Context(), "REPLICAOF", host, port); err == nil {
		t.Error("the promotion was undone")
	}
}

func TestMoveBackKeepsTheServersOwnWrites(t *testing.T) {
	m := startMove(t, "")
	old, endpoint := m.server.Addr, m.group.Proxy()
	m.run("follow "+old, 0, "is following")
	m.run("promote", 0, "is the primary now")
	m.awaitCopy(endpoint, old)
	for _, request := range []string{"REPLICAOF NO ONE", "SET only here", "REPLICAOF 127.0.0.1 0"} {
		m.await(old, request, "OK")
	}
	m.run("promote --back", 1, "keeps its data")
	m.run("promote", 0, "keeps its data")
	m.await(old, "GET only", "here")

	m.await(m.group.Master().Addr, `HOLDFAST SITE {"action":"yield"}`, "fenced")
	m.run("follow --stop", 1, "is fenced")
	m.await(endpoint, "ACL DRYRUN holdfast-way-back PING", "OK")
	m.run("promote --back", 1, "may have writes that this group lacks")
	m.await(endpoint, "SET k v", "READONLY")

	m.await(old, "DEBUG CHANGE-REPL-ID", "OK") // nothing shows the promotion any more, as after a restart
	m.run("promote --back", 1, "may have writes that this group lacks")
	m.await(old, "GET only", "here")
	m.await(endpoint, "SET k v", "READONLY")
}

func TestMoveIsNotForcedPastAnObstacleOfTheStandby(t *testing.T) {
	m := startMove(t, "")
	m.run("follow "+m.server.Addr, 0, "is following")
	m.await(m.group.Master().Addr, `HOLDFAST SITE {"action":"get"}`, `"connected":true`)
	for _, c := range []struct{ setting, obstacle string }{{"maxmemory", "exceeds maxmemory"}, {"min-replicas-to-write", "NOREPLICAS"}} {
		m.await(m.group.Master().Addr, "CONFIG SET "+c.setting+" 9", "OK")
		m.run("promote", 1, c.obstacle)
		m.run("promote --force", 1, "leave out --force")
		m.await(m.group.Master().Addr, "CONFIG SET "+c.setting+" 0", "OK")
	}
}

// steppedMove reaches the server through a relay that can hold requests.
type steppedMove struct {
	*move
	relay    string
	stepping atomic.Bool
	steps    chan chan bool // a request waits to hear whether it may pass
	written  int
}

var changesServer = regexp.MustCompile(`\n(REPLICAOF|REWRITE|SET|EXEC)\r`)

func (m *move) startRelay(forward func(from, to net.Conn)) (addr string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		m.t.Fatal(err)
	}
	var running sync.WaitGroup
	m.t.Cleanup(func() { listener.Close(); m.server.Kill(); running.Wait() })
	running.Go(func() {
		for from, err := listener.Accept(); err == nil; from, err = listener.Accept() {
			to, err := net.Dial("tcp", m.server.Addr)
			if err != nil {
				from.Close()
				continue
			}
			running.Go(func() { io.Copy(from, to); from.Close() })
			running.Go(func() { forward(from, to); to.Close() })
		}
	})
	return listener.Addr().String()
}

// forward also holds the request after a change of the role, of which the group does not know yet.
func (m *steppedMove) forward(from, to net.Conn) {
	completesChange := regexp.MustCompile(sized("EXEC", "EXEC|REWRITE"))
	buf, isTool, previous := make([]byte, 4096), false, ""
	for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
		request := string(buf[:n])
		isTool = isTool || strings.Contains(request, "normal") // CLIENT LIST, with which a switch begins after its checks
		if isTool && m.stepping.Load() && (changesServer.MatchString(request) || completesChange.MatchString(previous)) {
			pass := make(chan bool, 1)
			if m.steps <- pass; !<-pass {
				return
			}
		}
		previous = request
		io.WriteString(to, request)
	}
}

// interrupt runs a command, and reports whether it came to the step with the fault.
func (m *steppedMove) interrupt(command string, at int, fault string) bool {
	m.stepping.Store(true)
	defer m.stepping.Store(false)
	tool := harness.Spawn(m.t, exec.Command(harness.Program(), m.args(command)...))
	for step := 1; ; step++ {
		select {
		case <-tool.Done():
			m.t.Logf("holdfast %s, with %s at step %d:\n%s", command, fault, at, tool.Out)
			m.write()
			return step > at
		case pass := <-m.steps:
			defer close(pass)
			if m.write(); step == at {
				m.stepping.Store(false)
				m.inject(fault, command, tool)
			}
			pass <- tool.Running()
		}
	}
}

func (m *steppedMove) inject(faults, command string, tool *harness.Daemon) {
	for fault := range strings.SplitSeq(faults, ",") {
		switch fault {
		case "kill":
			tool.Kill()
		case "second":
			harness.Execute(m.t, time.Minute, m.args(command)...)
		case "failover":
			epoch := m.group.Epoch()
			m.group.Kill(m.group.Master())
			m.group.AwaitEpochPast(epoch)
		case "restart":
			m.server.Restart(m.t)
		}
		m.write()
	}
}

// write increments a counter at each side that lets it. A loss, or a second writable side, repeats a value.
func (m *steppedMove) write() {
	m.t.Helper()
	writable := 0
	for _, addr := range []string{m.server.Addr, m.group.Proxy()} {
		got := m.do(addr, "INCR counter")
		if strings.Contains(got, "READONLY") || strings.Contains(got, "LOADING") {
			continue
		}
		m.written++
		if writable++; writable > 1 || got != strconv.Itoa(m.written) {
			m.t.Fatalf("write %d returned %s at %s; %d sides take writes", m.written, got, addr, writable)
		}
	}
}

// finish repeats a command until it succeeds. Only after a fault of a server may it have to follow the advice to copy again.
func (m *steppedMove) finish(command, primary, standby string) {
	m.t.Helper()
	mayCopy := strings.Contains(m.t.Name(), "restart") || strings.Contains(m.t.Name(), "kill,failover")
	harness.Await(m.t, time.Minute, "holdfast "+command+" succeeds", func() error {
		stdout, stderr, status := harness.Execute(m.t, time.Minute, m.args(command)...)
		m.t.Logf("repeated:\n%s%s", stdout, stderr)
		m.write()
		if mayCopy && strings.Contains(stdout+stderr, "move its data files aside") {
			m.emptyServer()
			return fmt.Errorf("%s%s", stdout, stderr)
		}
		if status == 0 {
			return nil
		}
		if mayCopy && (strings.Contains(stderr, "follow --replace") || strings.Contains(stderr, "stuck")) {
			m.await(m.server.Addr, "REPLICAOF NO ONE", "OK")
			m.copyAgain()
		}
		return fmt.Errorf("%s", stderr)
	})
	if strings.Contains(m.t.Name(), "restart") && primary == m.server.Addr {
		m.copyAgain()
	}
	m.awaitCopy(primary, standby)
	m.await(standby, "GET counter", strconv.Itoa(m.written))
	m.await(m.server.Addr, "INFO persistence", "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0")
	m.group.AwaitHealthy()
}

func (m *steppedMove) copyAgain() {
	harness.Await(m.t, time.Minute, "the group follows", func() error {
		if _, stderr, status := harness.Execute(m.t, time.Minute, m.args("follow --replace "+m.relay)...); status != 0 {
			return fmt.Errorf("%s", stderr)
		}
		return nil
	})
}
