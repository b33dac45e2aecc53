package operations

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	settingsSteps = flag.Int("settings.steps", 14, "random steps of TestSettingsFollowTheRule and TestUsersFollowTheRule")
	settingsSeed  = flag.Uint64("settings.seed", 1, "seed of TestSettingsFollowTheRule and TestUsersFollowTheRule")
)

// knob is a setting, as "Change settings" in docs/maintenance.md classifies it.
type knob struct {
	component, name, initial string
	class                    string // shared, local, restart or group
	values                   []string
}

var knobs = []*knob{
	{"node", "maxmemory", "0", "shared", []string{"200000000", "300000000", "400000000"}},
	{"node", "maxmemory-policy", "noeviction", "shared", []string{"noeviction", "allkeys-lru", "volatile-ttl"}},
	{"proxy", "timeout", "0", "shared", []string{"0", "600", "700"}},
	{"node", "hz", "10", "local", []string{"10", "12", "13"}},
	{"sentinel", "loglevel", "notice", "local", []string{"verbose", "warning"}},
	{"node", "event-loops", "0", "restart", []string{"1", "2"}},
	{"sentinel", "parallel-syncs", "1", "group", []string{"1", "2", "3"}},
}

type knobValues map[*knob]string

// ruledMachine is a machine, and what the manual's rule needs to know about it.
type ruledMachine struct {
	*servedMachine
	file, read, started knobValues // its file now, at the last start or reload, and at the last start
	commanded, saved    knobValues // local commands, and those that were saved
}

// ruledGroup performs an operator's steps, and follows them in a model of "What is in force" in docs/maintenance.md.
type ruledGroup struct {
	*scene
	all       []*ruledMachine
	commanded knobValues
}

// machinesWithFiles returns three machines that read holdfast.toml. The caller writes that file and starts them.
func (s *scene) machinesWithFiles(program string) []*servedMachine {
	for _, m := range s.newMachines(3) {
		m.program, m.args = program, slices.Insert(m.args, 1, "holdfast.toml")
	}
	return s.machines
}

func startRuledGroup(t *testing.T, program string) *ruledGroup {
	g := &ruledGroup{scene: &scene{t: t}, commanded: knobValues{knobs[6]: "1"}}
	for _, served := range g.machinesWithFiles(program) {
		m := &ruledMachine{servedMachine: served, file: knobValues{}, saved: knobValues{}}
		g.all = append(g.all, m)
		m.edit(knobs[0], "")
		m.begin()
	}
	g.awaitWhole()
	return g
}

// edit changes a line of the file, or deletes it if value is empty.
func (m *ruledMachine) edit(k *knob, value string) {
	m.file[k] = value
	var text string
	for _, k := range knobs {
		if m.file[k] != "" {
			text += fmt.Sprintf("%s.%s = %q\n", k.component, k.name, m.file[k])
		}
	}
	m.must(os.WriteFile(filepath.Join(m.dir, "holdfast.toml"), []byte(text), 0o600))
}

func (m *ruledMachine) noteRead() {
	for _, k := range knobs {
		if m.file[k] != m.read[k] {
			delete(m.commanded, k)
		}
		if m.file[k] != "" {
			delete(m.saved, k)
		}
	}
	m.read = maps.Clone(m.file)
}

func (m *ruledMachine) noteSaved(component string) {
	for k, value := range m.commanded {
		if k.component == component && m.read[k] == "" {
			m.saved[k] = value
		}
	}
}

func (m *ruledMachine) begin() {
	m.noteRead()
	m.started, m.commanded = m.read, knobValues{}
	m.start()
}

func (m *servedMachine) tool(args ...string) (output string, status int) {
	stdout, stderr, status := harness.Execute(m.t, time.Minute, append(args, "--dir", m.dir+"/data")...)
	return stdout + stderr, status
}

func (m *ruledMachine) reload() (said string) {
	_, said, status := harness.Execute(m.t, time.Minute, "reload", strconv.Itoa(m.process.PID))
	if m.noteRead(); status != 0 {
		m.t.Fatal(said)
	}
	return said
}

func (m *ruledMachine) value(k *knob) string {
	request := []string{"CONFIG", "GET", k.name}
	if k.class == "group" {
		request = []string{"MASTER", "mymaster"}
	}
	if k.component == "sentinel" {
		request = append([]string{"SENTINEL"}, request...)
	}
	v, err := harness.Do(m.t, 5*time.Second, m.addr(k.component), request...)
	for name, value := range v.Pairs() {
		if name == k.name {
			return value.Text
		}
	}
	return fmt.Sprint(err)
}

// rule returns the value that the manual promises, and whether it promises a warning.
func (g *ruledGroup) rule(m *ruledMachine, k *knob) (value string, warned bool) {
	if k.class == "restart" {
		return cmp.Or(m.started[k], k.initial), m.started[k] != m.read[k]
	}
	value = cmp.Or(g.commanded[k], m.commanded[k], m.read[k], m.saved[k], k.initial)
	return value, m.read[k] != "" && m.read[k] != value
}

func (g *ruledGroup) leader() *ruledMachine { return g.all[slices.Index(g.machines, g.master())] }

// insist repeats a request that a sentinel may refuse during an election.
func (g *ruledGroup) insist(addr string, args ...string) {
	harness.AwaitDo(g.t, 30*time.Second, addr, args...)
}

func (g *ruledGroup) set(m *ruledMachine, k *knob, value string) {
	switch {
	case k.class == "shared":
		g.insist(m.addr("proxy"), "CONFIG", "SET", k.name, value)
		g.commanded[k] = value
	case k.class == "group":
		g.insist(m.addr("sentinel"), "SENTINEL", "SET", "mymaster", k.name, value)
		g.commanded[k] = value
	case k.component == "sentinel":
		g.insist(m.addr("sentinel"), "SENTINEL", "CONFIG", "SET", k.name, value)
		m.commanded[k] = value
		m.noteSaved("sentinel")
	case k.class == "local":
		g.insist(m.addr("node"), "CONFIG", "SET", k.name, value)
		m.commanded[k] = value
	}
}

func (g *ruledGroup) reset(k *knob, running ...*ruledMachine) {
	if k.class == "group" {
		return
	}
	harness.Await(g.t, 30*time.Second, "the reset succeeds", func() error {
		if said, status := running[0].tool("config", "reset", k.name); status != 0 {
			return fmt.Errorf("%s", said)
		}
		return nil
	})
	delete(g.commanded, k)
	for _, m := range running {
		delete(m.commanded, k)
		delete(m.saved, k)
	}
}

func (g *ruledGroup) step(what string, m *ruledMachine, k *knob, value string) {
	g.t.Logf("%s at %s (%s %s)", what, m.host, k.name, value)
	for action := range strings.FieldsSeq(what) {
		switch action {
		case "edit":
			m.edit(k, value)
		case "delete":
			m.edit(k, "")
		case "reload":
			said := m.reload()
			for _, k := range knobs {
				if _, warned := g.rule(m, k); warned && !strings.Contains(said, k.name) {
					g.t.Fatalf("the reload does not name %s: %q", k.name, said)
				}
			}
		case "stop":
			m.process.Stop(g.t.Context(), time.Minute)
		case "start":
			m.begin()
			g.awaitWhole()
		case "set":
			g.set(m, k, value)
		case "rewrite":
			master := g.leader()
			g.insist(master.addr("node"), "CONFIG", "REWRITE")
			master.noteSaved("node")
		case "reset":
			g.reset(k, g.all...)
		case "reset-elsewhere":
			g.reset(k, slices.DeleteFunc(slices.Clone(g.all), func(other *ruledMachine) bool { return other == m })...)
		case "failover":
			old := g.master()
			g.await("another master serves", func() bool {
				harness.Do(g.t, time.Minute, m.addr("sentinel"), "SENTINEL", "FAILOVER", "mymaster") // refused while one runs
				g.awaitWhole()
				return g.master() != old
			})
		}
	}
	harness.Await(g.t, 20*time.Second, "the values follow the rule", g.checkValues)
	harness.Await(g.t, 20*time.Second, "status has the right warnings", g.checkStatus)
}

func (g *ruledGroup) checkValues() error {
	for _, m := range g.all {
		for _, k := range knobs {
			if want, _ := g.rule(m, k); m.value(k) != want {
				return fmt.Errorf("the %s at %s has %s %s, want %s", k.component, m.host, k.name, m.value(k), want)
			}
		}
	}
	return nil
}

// checkStatus requires exactly the promised warnings, about all machines, from the first one.
func (g *ruledGroup) checkStatus() error {
	said, _ := g.all[0].tool("status")
	names := func(kind, who string, k *knob) bool {
		return slices.ContainsFunc(strings.Split(said, "\n"), func(line string) bool {
			return strings.Contains(line, kind) && strings.Contains(line, who) && strings.Contains(line, ": "+k.name+" ")
		})
	}
	for _, k := range knobs {
		values := map[string]bool{}
		for _, m := range g.all {
			value, warned := g.rule(m, k)
			if values[value] = true; names("not-in-force", m.addr(k.component), k) != warned {
				return fmt.Errorf("a warning of %s at %s is wanted: %v\n%s", k.name, m.host, warned, said)
			}
		}
		if differ := k.component == "node" && k.class == "shared" && len(values) > 1; names("settings-differ", "", k) != differ {
			return fmt.Errorf("the nodes differ in %s: %v\n%s", k.name, differ, said)
		}
	}
	return nil
}

func TestSettingsFollowTheRule(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startRuledGroup(t, "")
	g.step("edit reload", g.leader(), knobs[0], knobs[0].values[0])
	steps := []string{"edit", "edit reload", "edit reload", "edit reload", "delete reload", "reload", "edit stop start", "set", "set", "set", "set rewrite",
		"reset", "failover", "set rewrite stop reset-elsewhere start"}
	r := rand.New(rand.NewPCG(*settingsSeed, 0))
	m, k := g.all[0], knobs[0]
	for i := range *settingsSteps {
		if i%len(steps) == 0 { // so that a short run has each kind
			r.Shuffle(len(steps), func(a, b int) { steps[a], steps[b] = steps[b], steps[a] })
		}
		if r.IntN(5) == 0 { // precedence shows only when several steps meet at one setting of one machine
			k = knobs[r.IntN(len(knobs))]
		}
		if r.IntN(3) == 0 {
			m = g.all[r.IntN(3)]
		}
		g.step(steps[i%len(steps)], m, k, k.values[r.IntN(len(k.values))])
	}
}

// The values of CONFIG SET stay in force through an upgrade, also over a line in the file, until a reset.
func TestUpgradeKeepsTheSettings(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g, memory := startRuledGroup(t, harness.PreviousRelease(t)), knobs[0]
	first := g.leader()
	g.step("edit reload", first, memory, memory.values[1])
	g.set(first, memory, memory.values[0])
	for _, k := range knobs[1:] {
		g.set(first, k, k.values[1])
	}
	g.insist(first.addr("node"), "CONFIG", "REWRITE")
	first.noteSaved("node")
	for _, m := range g.all {
		harness.Await(t, 20*time.Second, "the values stay", g.checkValues)
		m.process.Stop(t.Context(), time.Minute)
		m.program = ""
		m.begin()
		g.awaitWhole()
	}
	g.step("", first, memory, "")
	g.await("the log has the remedy", func() bool { return strings.Contains(first.process.Out.String(), "holdfast config reset maxmemory") })
	said, status := first.tool("config")
	for _, row := range []string{"hz " + first.addr("node") + " saved CONFIG SET 12", "maxmemory-policy all 3 CONFIG SET allkeys-lru", "appendonly all 3 serve yes", "down-after-milliseconds all 3 flag 20000"} {
		if status != 0 || !strings.Contains(strings.Join(strings.Fields(said), " "), row) {
			t.Errorf("status %d; want the row %q in\n%s", status, row, said)
		}
	}
	g.step("edit reload", g.all[1], knobs[2], "700")
	g.step("stop reset-elsewhere start", first, memory, "")
	for _, k := range knobs[1:5] {
		g.step("reset", first, k, "")
	}
}

func TestSettingsOfSeparateUnits(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir := t.TempDir()
	node := harness.NewService(t, "node", dir, freeport.Port(t), "managed yes", "maxmemory 200000000", "masterauth planted")
	sentinel := harness.NewService(t, "sentinel", dir, freeport.Port(t), "raft.single yes", "raft.id a", "raft.listen "+freeport.Addr(t),
		fmt.Sprint("sentinel monitor m 127.0.0.1 ", node.Port, " 1"), "sentinel write-acks m 0", "sentinel fencing m no", "sentinel parallel-syncs m 2", "user app on >planted")
	proxy := harness.NewService(t, "proxy", dir, freeport.Port(t), "sentinels "+harness.Local(sentinel.Port), "group m", "timeout 500", "tls-key-file-pass planted")
	for _, unit := range []*harness.Service{node, sentinel, proxy} {
		unit.Start(t)
	}
	says := func(command string, status int, want ...string) {
		t.Helper()
		harness.Await(t, 30*time.Second, command, func() error {
			stdout, stderr, got := harness.Execute(t, time.Minute, append(strings.Fields(command), "--file", proxy.File)...)
			said := strings.Join(strings.Fields(stdout+stderr), " ")
			if got != status || strings.Contains(said, "planted") || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(said, w) }) {
				return fmt.Errorf("status %d: %s%s", got, stdout, stderr)
			}
			return nil
		})
	}
	says("config", 0, "file 200000000", "file 500", "file (hidden)")
	harness.MustDo(t, harness.Local(proxy.Port), "CONFIG", "SET", "maxmemory", "300000000", "timeout", "600", "masterauth", "planted2")
	harness.MustDo(t, harness.Local(sentinel.Port), "SENTINEL", "SET", "m", "parallel-syncs", "3")
	says("config --json", 0, "config reset maxmemory", "config reset timeout", "config reset masterauth", "SENTINEL SET m parallel-syncs 2")
	proxy.AwaitLog(t, "config reset timeout")
	sentinel.AwaitLog(t, "parallel-syncs is ignored")
	says("config reset MaxMemory timeout", 0, "file 200000000", "file 500")
	harness.MustDo(t, harness.Local(proxy.Port), "CONFIG", "SET", "backup-interval", "10")
	node.AwaitLog(t, "backup-interval 10 has no unit")
	if said, _, _ := harness.Execute(t, time.Minute, "status", "--file", proxy.File); !strings.Contains(said, "backup-interval 10 has no unit") {
		t.Errorf("status does not warn of the bare number:\n%s", said)
	}
	says("config reset maxmemroy", 1, "no component has")
	says("config reset quorum", 1, "SENTINEL SET")

	harness.MustDo(t, harness.Local(node.Port), "ACL", "SETUSER", "app", "on", ">x", "+@all", "-config")
	says("config reset hz --auth-user app --auth-pass x", 1, "config|set")
	says("config --auth-user app --auth-pass x", 1, "settings of proxy", "config|get")
	node.Kill()
	says("config", 1, "node "+harness.Local(node.Port)+" are unknown")
}
