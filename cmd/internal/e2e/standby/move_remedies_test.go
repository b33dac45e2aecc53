package standby

import (
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// fenceSaved is the step of both commands after which the server's file has the fence.
const fenceSaved = 3

// advice runs a subcommand, and returns its output from the given words on.
func (m *watchedMove) advice(command string, status int, from string) string {
	m.t.Helper()
	stdout, stderr, got := harness.Execute(m.t, time.Minute, m.args(command)...)
	_, advice, found := strings.Cut(stdout+stderr, from)
	if got != status || !found {
		m.t.Fatalf("holdfast %s: exit status %d, want %d and %q:\n%s%s", command, got, status, from, stdout, stderr)
	}
	return advice
}

// checkServerLeads restarts the server. It must take writes, and have its data and its own login.
func (m *watchedMove) checkServerLeads(first string) {
	m.t.Helper()
	m.shutDownServer()
	m.server.Restart(m.t)
	m.await(m.server.Addr, "GETSET first "+first, first)
	m.await(m.server.Addr, "CONFIG GET masteruser", "masteruser copier")
	m.await(m.server.Addr, "CONFIG GET masterauth", "masterauth former")
}

func TestRemedyForAnotherGroupsFence(t *testing.T) {
	m := startWatchedMove(t, "")
	other := &move{t, m.server, harness.StartCluster(t, oneMachine)}
	other.run("follow "+m.server.Addr, 0, "is following")
	m.killAt("promote", fenceSaved)
	other.run("promote", 1, "does not name this group")
	other.run("promote --writers-stopped", 1, "does not name this group")
	other.run("promote --force", 1, "the source runs")
	other.awaitStatus("does not name this group")

	m.await(m.node, "CONFIG SET maxmemory 9", "OK")
	m.run("promote", 1, "exceeds maxmemory")
	m.await(m.node, "CONFIG SET maxmemory 0", "OK")
	undo, _, _ := strings.Cut(m.advice("status", 1, "to undo"), "\n")
	m.obey(undo, 0)
	m.awaitCopy(m.server.Addr, m.node)

	m.await(m.server.Addr, "REPLICAOF 127.0.0.1 0", "OK") // as release 0.3.0 leaves it
	m.await(m.server.Addr, "CONFIG REWRITE", "OK")
	m.obey(m.advice("promote", 1, "does not name this group"), 0)
	m.checkServerLeads("write")
	// Until the group gives up the killed command's switch, status advises to finish it, and repair would obey.
	testkit.Eventually(t, "no switch is pending", func() bool { return resp.ParseInfo(m.do(m.node, "INFO"))["holdfast_site_switching"] == "0" })
	m.repair()
	m.run("promote --no-way-back", 0, "is the primary now")
	m.run("promote --no-way-back", 0, "primary already")
	other.run("promote --force", 1, "the source runs")
}

func TestRemedyForAFullServer(t *testing.T) {
	m := startWatchedMove(t, "")
	m.run("promote", 0, "is the primary now")
	m.do(m.node, "SETRANGE large 5000000 x")
	m.repair()
	var advice string
	for _, policy := range []string{"noeviction", "volatile-ttl", "allkeys-lru"} {
		m.await(m.server.Addr, "CONFIG SET maxmemory 4mb maxmemory-policy "+policy, "OK")
		advice = m.advice("promote --back", 1, "would evict keys or refuse writes")
	}
	m.obey(advice, 0)
	m.run("promote --back", 0, "takes the writes now")
	m.run("follow --stop", 0, "independently")
	for _, flags := range []string{"", "--force", "--no-way-back", "--writers-stopped"} {
		m.run("promote "+flags, 1, "not a standby")
	}
	m.checkServerLeads("write")
	m.await(m.server.Addr, "STRLEN large", "5000001")
}

func TestRemedyForADeadGroup(t *testing.T) {
	m := startWatchedMove(t, "")
	m.run("promote", 0, "is the primary now")
	m.await(m.node, "SET first changed", "OK")
	m.repair()
	m.group.KillEverything()
	advice := strings.NewReplacer(`user ""`, "user copier", `auth ""`, "auth former").Replace(m.advice("promote --back", 1, "If the group is lost"))
	for _, request := range regexp.MustCompile(`(?m)^  .*`).FindAllString(advice, -1) {
		m.await(m.server.Addr, request, "OK")
	}
	m.checkServerLeads("changed")

	m.startGroup() // against the advice
	m.awaitStatus("two-primaries")
	m.run("promote --force", 1, "takes writes too")
	m.run("promote --writers-stopped", 1, "no longer fenced")
	m.await(m.server.Addr, "SET first later", "OK")
	advice = m.advice("promote", 1, "otherwise")
	m.run("follow --stop", 0, "independently")
	m.run("promote", 1, "not a standby")
	m.obey(advice, 0)
	m.await(m.node, "GET first", "later")
	m.checkServerLeads("later")
}

func TestRemedyForAServerWithItsOwnWrites(t *testing.T) {
	m := startWatchedMove(t, "")
	m.run("promote", 0, "is the primary now")
	m.repair()
	m.killAt("promote --back", fenceSaved)
	m.await(m.server.Addr, "REPLICAOF NO ONE", "OK") // the fence returns at the restart
	m.await(m.server.Addr, "SET first changed", "OK")
	m.shutDownServer()
	m.server.Restart(t)
	m.run("promote --back", 1, "keeps its data")
	m.obey(m.advice("promote", 0, "otherwise"), 0)
	m.await(m.node, "GET first", "changed")
	m.checkServerLeads("changed")
}

// A copy would erase the data of a server that cannot load it, or whose own configuration has made it a replica again.
func TestRepeatedCommandsEraseNoServer(t *testing.T) {
	m := startWatchedMove(t, "")
	m.killAt("promote", fenceSaved+1)
	m.do(m.node, "HSETEX fields EX 999 FIELDS 1 f v")
	m.run("promote", 0, "or run holdfast promote --no-way-back")
	m.await(m.node, "DEL fields", "1")
	m.repair()

	m.killAt("promote --back", fenceSaved+1)
	for _, request := range []string{"SET first changed", "CONFIG SET masteruser copier", "REPLICAOF " + strings.Replace(m.node, ":", " ", 1), "CONFIG REWRITE"} {
		m.await(m.server.Addr, request, "OK")
	}
	m.shutDownServer()
	m.server.Restart(t)
	m.obey(m.advice("promote --back", 1, "may have writes that this group lacks"), 0)
	m.await(m.node, "GET first", "changed")
}

func TestWayBackGetsNoSnapshotThatItCannotLoad(t *testing.T) {
	m := startWatchedMove(t, "enable-debug-command yes")
	m.run("promote", 0, "is the primary now")
	m.repair()
	m.do(m.node, "HSETEX fields EX 999 FIELDS 1 f v")
	m.await(m.server.Addr, "DEBUG CHANGE-REPL-ID", "OK")
	before := resp.ParseInfo(m.do(m.node, "INFO stats")).Int("sync_partial_err")
	m.shutDownServer()
	m.server.Restart(t)
	testkit.Eventually(t, "the server asks twice for a copy", func() bool {
		return resp.ParseInfo(m.do(m.node, "INFO stats")).Int("sync_partial_err") >= before+2
	})
	m.await(m.server.Addr, "GET first", "write")
	m.await(m.node, "HPERSIST fields FIELDS 1 f", "1")
	m.await(m.server.Addr, "HGET fields f", "v")
}

func TestRemedyForAFencedServerThatRestartsEmpty(t *testing.T) {
	m := startWatchedMove(t, "")
	m.await(m.server.Addr, "ACL SETUSER default -psync", "OK")
	m.do(m.server.Addr, "CLIENT KILL TYPE replica")
	m.awaitStatus("source-disconnected")
	m.run("promote --force", 1, "the source runs")
	m.await(m.server.Addr, "ACL SETUSER default +psync", "OK")
	m.repair()

	m.killAt("promote", fenceSaved)
	m.emptyServer()
	m.obey(m.advice("promote", 1, "otherwise"), 0)
	m.repair()
	m.run("promote --back", 0, "takes the writes now")
	m.checkServerLeads("write")
}

// The server has the only copy. Neither its link nor a command may replace that.
func TestRemedyForAGroupThatRestartsEmpty(t *testing.T) {
	harness.Parallel(t)
	for name, step := range sized(map[string]int{"fenced": 1}, map[string]int{"primary": 0, "fenced": 1, "both fenced": fenceSaved}) {
		t.Run(name, func(t *testing.T) {
			users := filepath.Join(t.TempDir(), "users.acl")
			harness.MustRun(t, "touch", users)
			m := startWatchedMove(t, "", "--node.aclfile", users)
			m.run("promote", 0, "is the primary now")
			m.repair()
			harness.MustDo(t, m.node, "ACL", "SAVE") // the server's login then outlives the data
			m.killAt("promote --back", step)
			node := m.group.Master()
			harness.Signal(node.PID, syscall.SIGSTOP)
			m.removeData(node.Dir)
			m.group.Kill(node)
			m.group.AwaitRestart(node)
			harness.Execute(t, time.Minute, m.args("promote")...)
			advice := m.advice("promote --back", 1, "there, 0 here")
			m.obey(advice[strings.Index(advice, "REPLICAOF NO ONE"):], 0)
			m.await(m.node, "GET first", "write")
			m.checkServerLeads("write")
		})
	}
}
