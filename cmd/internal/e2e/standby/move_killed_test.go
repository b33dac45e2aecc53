package standby

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

var moveSeed = flag.Uint64("move.seed", 1, "chooses the steps at which the short form of TestKilledSwitch kills")

// Each command is killed after each change that it makes at either side, and then one side restarts. An operator who
// does what holdfast status says gets a healthy pair with every acknowledged write.
func TestKilledSwitch(t *testing.T) {
	harness.Parallel(t)
	for i, restart := range sized([]string{"server", "group"}, []string{"server", "group", "nothing", "snapshot"}) {
		t.Run(restart, func(t *testing.T) {
			config := "appendonly yes\nappendfsync no"
			if restart == "snapshot" {
				config = ""
			}
			m := startWatchedMove(t, config)
			audit := m.startWriters()
			random := rand.New(rand.NewPCG(*moveSeed, uint64(i)))
			for step, more := sized(2+random.IntN(3), 1), true; more; step++ {
				more = false
				for _, command := range []string{"promote", "promote --back"} {
					more = m.killAt(command, step) && *full || more
					switch m.checkSides(); restart {
					case "snapshot":
						m.shutDownServer()
						fallthrough
					case "server":
						m.server.Restart(t)
					case "group":
						m.group.KillEverything()
						m.startGroup()
					}
					m.repair()
					m.run(command, 0, "")
					m.repair()
				}
				m.await(m.server.Addr, "CONFIG GET masteruser", "masteruser copier")
			}
			audit()
		})
	}
}

// watchedMove has a group of one machine, which reaches the server through a relay.
type watchedMove struct {
	*move
	relay, node string
	watch       atomic.Pointer[func() (pass bool)] // is called before each request of holdfast promote
}

const oneMachine = harness.Fast + "--nodes 1 --sentinels 1 "

func startWatchedMove(t *testing.T, config string, flags ...string) *watchedMove {
	testkit.Long(t)
	harness.Parallel(t)
	server := startOldServer(t, "masteruser copier\nmasterauth former\nloglevel warning\n"+config)
	m := &watchedMove{move: &move{t, server, harness.StartCluster(t, oneMachine+strings.Join(flags, " "))}}
	m.node, m.relay = m.group.Master().Addr, m.startRelay(m.forward)
	m.await(server.Addr, "SET first write", "OK")
	m.run("follow "+m.relay, 0, "is following")
	return m
}

func (m *watchedMove) forward(from, to net.Conn) {
	buf, isTool := make([]byte, 4096), false
	for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
		request := string(buf[:n])
		isTool = isTool || strings.Contains(request, "NUMSUB")
		if watch := m.watch.Load(); isTool && watch != nil && !(*watch)() {
			return
		}
		io.WriteString(to, request)
	}
}

func (m *watchedMove) startGroup() {
	m.group = harness.StartClusterIn(m.t, m.group.Opts.Dir, m.group.Ports(), oneMachine)
}

func (m *watchedMove) shutDownServer() {
	if v, _ := harness.Do(m.t, time.Minute, m.server.Addr, "SHUTDOWN", "SAVE"); v.Err() != nil {
		m.t.Fatal(v.Err())
	}
}

// state describes all that a switch changes.
func (m *watchedMove) state() string {
	server, group := resp.ParseInfo(m.do(m.server.Addr, "INFO")), resp.ParseInfo(m.do(m.node, "INFO"))
	file, err := os.ReadFile(server["config_file"])
	if err != nil {
		m.t.Fatal(err)
	}
	return fmt.Sprintf("server: master %q, %s, file %q; group: %s, switching %s, users %s", server["master_host"],
		m.do(m.server.Addr, "CONFIG GET masteruser"), regexp.MustCompile(`(?m)^(replicaof|masteruser|primaryuser) .*`).FindAll(file, -1),
		group["holdfast_site_state"], group["holdfast_site_switching"], m.do(m.node, "ACL USERS"))
}

// killAt runs a command, and kills it after its nth change. It reports whether there were that many.
func (m *watchedMove) killAt(command string, n int) bool {
	requests, passes, state := make(chan struct{}), make(chan bool), m.state()
	defer close(passes)
	watch := func() bool { requests <- struct{}{}; return <-passes }
	m.watch.Store(&watch)
	defer m.watch.Store(nil)
	tool := harness.Spawn(m.t, exec.Command(harness.Program(), m.args(command)...))
	for changes := 0; ; passes <- true {
		select {
		case <-tool.Done():
			if tool.Err() != nil {
				m.t.Fatalf("holdfast %s: %s", command, tool.Out)
			}
			return false
		case <-requests:
		}
		if now := m.state(); now != state {
			state, changes = now, changes+1
		}
		if changes == n {
			m.t.Logf("killing holdfast %s at step %d: %s", command, n, state)
			tool.Kill()
			return true
		}
	}
}

// checkSides returns the problem that holdfast status reports, if any. There must be one if no side takes writes.
func (m *watchedMove) checkSides() string {
	m.t.Helper()
	atServer, atGroup := m.do(m.server.Addr, "SET probe 1") == "OK", m.do(m.node, "SET probe 1") == "OK"
	stdout, _, status := harness.Execute(m.t, time.Minute, m.args("status")...)
	problem := regexp.MustCompile(`problem \(.*`).FindString(stdout)
	if atServer && atGroup || !atServer && !atGroup && (status == 0 || !remedies.MatchString(problem)) {
		m.t.Fatalf("the server takes writes: %v; the group: %v; holdfast status exits with %d:\n%s", atServer, atGroup, status, stdout)
	}
	return problem
}

var (
	remedies = regexp.MustCompile(`holdfast (promote( --back| --force)?|follow --replace)|REPLICAOF (NO ONE|127.0.0.1 0)|CONFIG (REWRITE|SET maxmemory \w+)|move its data files aside`)
	// alternatives are for an operator who knows of a loss, or wants to give up.
	alternatives = regexp.MustCompile(`; (otherwise|if not|only if|to undo|if you no longer).*`)
)

// obey does what a message says first, and in turn what those commands say if they fail or warn.
func (m *watchedMove) obey(message string, depth int) {
	for _, remedy := range remedies.FindAllString(alternatives.ReplaceAllString(message, ""), -1) {
		m.t.Log("remedy: ", remedy)
		switch command, ours := strings.CutPrefix(remedy, "holdfast "); {
		case ours:
			stdout, stderr, _ := harness.Execute(m.t, time.Minute, m.args(strings.Replace(command, "--replace", "--replace "+m.relay, 1))...)
			if trouble := stderr + regexp.MustCompile(`Warning: the switch.*`).FindString(stdout); trouble != "" && depth > 0 {
				m.t.Log(trouble)
				m.obey(trouble, depth-1)
			}
		case strings.HasPrefix(remedy, "move"):
			m.emptyServer()
		default:
			m.await(m.server.Addr, remedy, "OK")
		}
	}
}

func (m *move) emptyServer() {
	dir := strings.TrimPrefix(m.do(m.server.Addr, "CONFIG GET dir"), "dir ")
	m.server.Kill()
	m.removeData(dir)
	m.server.Restart(m.t)
}

func (m *move) removeData(dir string) {
	for _, name := range []string{"dump.rdb", "appendonlydir"} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			m.t.Fatal(err)
		}
	}
}

// repair obeys holdfast status until one side follows the other.
func (m *watchedMove) repair() {
	m.t.Helper()
	harness.Await(m.t, time.Minute, "the pair is healthy", func() error {
		mark := time.Now().Format(time.RFC3339Nano)
		m.do(m.server.Addr, "SET mark "+mark)
		m.do(m.node, "SET mark "+mark)
		problem := m.checkSides()
		if problem == "" && m.do(m.server.Addr, "GET mark") == mark && m.do(m.node, "GET mark") == mark {
			return nil
		}
		m.obey(problem, 1)
		harness.Sleep(200)
		return fmt.Errorf("holdfast status says %q", problem)
	})
}

// startWriters appends to one list at both sides. Two writable sides, or a loss, would give two entries the same place.
func (m *watchedMove) startWriters() (audit func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var writers sync.WaitGroup
	var places sync.Map
	m.t.Cleanup(writers.Wait)
	sides := []string{m.server.Addr, m.node}
	for _, addr := range sides {
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				entry := fmt.Sprint(addr, "/", n)
				if v, err := harness.Do(m.t, time.Minute, addr, "RPUSH", "journal", entry); err == nil && v.Int > 0 {
					places.Store(entry, int(v.Int))
				}
				harness.Sleep(5)
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
		m.repair()
		for _, addr := range sides {
			journal, n := strings.Fields(m.do(addr, "LRANGE journal 0 -1")), 0
			for entry, place := range places.Range {
				if n++; place.(int) > len(journal) || journal[place.(int)-1] != entry {
					m.t.Fatalf("%s lacks the acknowledged entry %s at place %d", addr, entry, place)
				}
			}
			if m.t.Logf("%s has all %d acknowledged writes", addr, n); n == 0 {
				m.t.Error("nothing was written")
			}
		}
	}
}
