package floating

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// reporter is a tool that reports on a group.
type reporter struct {
	line    string
	answer  func(out string) string // extracts the part of the output that no address may change
	limited bool                    // a group refuses more than a few runs at a time
}

func matching(pattern string) func(string) string {
	return func(out string) string {
		return strings.Join(regexp.MustCompile("(?m)"+pattern).FindAllString(out, -1), "\n")
	}
}

var reporters = map[string]reporter{
	"status":    {line: "status", answer: matching(`^group .*|^  (quorum|failover possible|whole): \w+`)},
	"wait":      {line: "status --wait 300ms", answer: matching(`^  whole: \w+`)},
	"json":      {line: "status --json", answer: statusAnswer},
	"history":   {line: "status --history", answer: matching(`^\S+ \S+  failover`)},
	"config":    {line: "config", answer: matching(`^\w+ SETTING|^the settings of (node|sentinel) \S+`)},
	"compare":   {line: "compare", answer: matching(`192\.0\.2\.\d:6379`), limited: true},
	"report":    {line: "report -o FILE", answer: matching(`^  \w+\.txt`)},
	"top":       {line: "top -i 100ms", answer: matching(`proxies: \d+`), limited: true},
	"no master": {line: "compare", answer: matching(`192\.0\.2\.\d:6379`)}, // each run waits 15 s for a failover, and compares nothing
	"tokens":    {line: "token list", answer: matching(`^NAME.*`)},
}

func statusAnswer(out string) string {
	type verdict struct{ Answer string }
	type row struct{ Addr, State, Role string }
	var r struct {
		Healthy                 bool
		Master                  string
		Epoch                   int
		Quorum, Failover, Whole verdict
		Nodes, Sentinels        []row
	}
	_ = json.NewDecoder(strings.NewReader(out)).Decode(&r) // the exit status shows a failure
	return fmt.Sprintf("%+v", r)
}

// address is a way to name the group, from a host.
type address struct {
	name string
	from *harness.Host
	args string
}

// outcome is what a tool has said at an address.
type outcome struct {
	status int
	out    string
}

func (a address) run(t *testing.T, r reporter) outcome {
	line := strings.ReplaceAll(r.line, "FILE", filepath.Join(t.TempDir(), "report.tar.gz"))
	cmd := a.from.Command(t.Context(), slices.Concat([]string{program}, strings.Fields(line+" "+a.args))...)
	if strings.Contains(a.args, "--dir") { // the directory supplies the password
		cmd.Env = append(cmd.Environ(), "HOLDFAST_PASSWORD=")
	}
	out, err := cmd.CombinedOutput()
	if _, exited := err.(*exec.ExitError); err != nil && !exited {
		return outcome{-1, err.Error()}
	}
	return outcome{cmd.ProcessState.ExitCode(), string(out)}
}

// runAt runs a tool at all addresses. Unless it is limited they run at once, and share the wait for a silent machine.
func runAt(t *testing.T, addresses []address, r reporter) []outcome {
	outcomes := make([]outcome, len(addresses))
	var runs sync.WaitGroup
	for i, a := range addresses {
		if runs.Go(func() { outcomes[i] = a.run(t, r) }); r.limited {
			runs.Wait()
		}
	}
	runs.Wait()
	return outcomes
}

// portsOf returns the addresses of a machine's components, as a host outside the group names them.
func portsOf(m *machine, from *harness.Host) []address {
	return []address{
		{"endpoint", from, "-h " + m.IP + ":6380"},
		{"node", from, "-h " + m.IP + ":6379"},
		{"sentinel", from, "-h " + m.IP + ":26379"},
	}
}

// addressesOf returns every kind of address, the directory first.
func addressesOf(m *machine, from *harness.Host) []address {
	dir := "--dir " + m.dir()
	return append([]address{
		{"directory", m.Host, dir},
		{"node, on a machine", m.Host, dir + " -p 6379"},
		{"sentinel, on a machine", m.Host, dir + " -p 26379"},
		{"floating address, on a machine", m.Host, dir + " -h " + floating4.String()},
		{"floating address", from, "-h " + floating4.String() + ":6380"},
	}, portsOf(m, from)...)
}

// awaitAgreement waits until each tool has its wanted exit status, and the same answer, at all addresses.
func awaitAgreement(t *testing.T, fault string, addresses []address, statuses map[string]int) {
	t.Helper()
	for _, tool := range slices.Sorted(maps.Keys(statuses)) {
		r := reporters[tool]
		harness.AwaitSlowly(t, 20*time.Second, fault+": "+r.line+" has one answer", func() error {
			var first string
			for i, got := range runAt(t, addresses, r) {
				a, answer := addresses[i], r.answer(got.out)
				if first = cmp.Or(first, "\n"+answer); got.status != statuses[tool] || first != "\n"+answer {
					return fmt.Errorf("at the %s it exits %d:\n%s\nwant %d, and:%s", a.name, got.status, got.out, statuses[tool], first)
				}
			}
			return nil
		})
	}
}

// wantBlind checks that every tool fails at every address, and says why.
func wantBlind(t *testing.T, addresses []address, flags, why string, except ...string) {
	t.Helper()
	for tool, r := range reporters {
		if r.line += " " + flags; slices.Contains(except, tool) {
			continue
		}
		harness.AwaitSlowly(t, 20*time.Second, r.line+" says "+why, func() (err error) { // on a busy machine it may name a timeout
			for i, got := range runAt(t, addresses, r) {
				if got.status != 1 {
					t.Fatalf("%s at the %s exits %d, want 1:\n%s", r.line, addresses[i].name, got.status, got.out)
				}
				if !regexp.MustCompile(why).MatchString(got.out) {
					err = fmt.Errorf("at the %s it says:\n%s", addresses[i].name, got.out)
				}
			}
			return err
		})
	}
}

func TestToolsAgreeAtEveryAddress(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		harness.WriteFile(t, "/run/password", password+"\n")
		g, hub := newGroup(t, floating4, floats(floating4), patient, `group = "shop"`, `password-file = "/run/password"`), harness.Hub(t)
		g.start().whole()
		old := g.theOne("master", (*machine).isMaster)
		asked, last := g.others(old)[0], g.others(old)[1]
		all := addressesOf(asked, hub)
		awaitAgreement(t, "no fault", all, map[string]int{
			"status": 0, "wait": 0, "json": 0, "history": 0, "config": 0, "compare": 0, "report": 0, "top": 0, "tokens": 0,
		})

		_, err := asked.ask(6380, "ACL", "SETUSER", "app", "on", ">app-password", "allkeys", "+@read", "+@write", "+info", "+ping")
		harness.Must(t, err)
		testkit.Eventually(t, "the replica has the user", func() bool {
			v, _ := asked.ask(6379, "ACL", "USERS")
			return slices.Contains(v.Strings(), "app")
		})
		wantBlind(t, all[4:], "--user app -a app-password", "WRONGPASS|NOPERM|not a proxy")

		app := newHost(t, 9)
		harness.Must(t, app.Command(t.Context(), "nft", "add table ip wall; add chain ip wall out { type filter hook output priority 0; }; "+
			"add rule ip wall out tcp dport 26379 reject with tcp reset").Run())
		wantBlind(t, portsOf(asked, app.Host), "", "connection refused", "top") // top needs only a proxy

		last.signal("proxy", syscall.SIGSTOP)
		awaitAgreement(t, "a proxy hangs", slices.Concat(all, addressesOf(last, hub)[:3], portsOf(last, hub)[1:]), map[string]int{
			"status": 1, "wait": 1, "json": 1, "history": 0, "tokens": 0,
		})
		last.signal("proxy", syscall.SIGCONT)
		g.whole()

		old.Isolate() // the hub still reaches it
		testkit.Eventually(t, "another machine is the master", func() bool { return asked.isMaster() || last.isMaster() })
		awaitAgreement(t, "the master's machine is cut off", append(portsOf(last, hub), portsOf(old, hub)...), map[string]int{
			"json": 1, "wait": 1, "history": 0, "tokens": 0,
		})

		old.KillAll()
		old.Reconnect()
		awaitAgreement(t, "a machine is lost", all, map[string]int{
			"status": 1, "wait": 1, "json": 1, "history": 0, "config": 1, "compare": 1, "report": 0, "top": 0, "tokens": 0,
		})

		master, replica := last, asked
		if asked.isMaster() {
			master, replica = asked, last
		}
		master.KillAll()
		awaitAgreement(t, "two machines are lost", append(portsOf(replica, hub), addressesOf(replica, hub)[:3]...), map[string]int{
			"status": 1, "wait": 1, "json": 1, "history": 0, "config": 1, "no master": 1, "report": 0, "tokens": 1,
		})
	})
}
