package compose

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// machine is the project of conf/compose/machine on one host. An idle container stands for the host's network.
type machine struct {
	*project
	host, address string
}

// has reports whether the machine's host has an IP address.
func (m machine) has(ip string) bool {
	return harness.HostAt(m.t, docker(m.t, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", m.host)).HasIP(ip)
}

// fail makes the machine the master, and then kills its container under writes.
func (m machine) fail(app *application, withHost bool) {
	containers := m.container("holdfast")
	m.must("docker exec " + containers + " /holdfast switchover --to " + m.address)
	m.awaitWhole()
	what := fmt.Sprintf("the loss of %s (with its host: %v, with the floating address: %v)", m.address, withHost, m.has(app.names[0]))
	if withHost {
		containers = m.host + " " + containers
	}
	c := app.connect()
	m.must("docker kill " + containers)
	c.awaitWrites(200)
	m.must("docker start " + containers)
	m.awaitWhole()
	c.finish(what, replyTimeout+time.Second)
}

func (m machine) awaitWhole() {
	m.t.Helper()
	m.must("docker exec "+m.container("holdfast")+" /holdfast status --wait 2m", "floating address")
}

// Three hosts survive the loss of each, at the floating address.
func (e *engine) testThreeHosts(t *testing.T) {
	site := e.newProject(t)
	docker(t, "network", "create", "--internal", "--subnet", site.subnet+".0/24", "--gateway", site.subnet+".254",
		"--label", strings.TrimPrefix(site.label(), "label="), site.name+"_default")
	blocks := docpage.Procedure(t, "containers.md", "Three hosts").With("10.0.0.", site.subnet+".")
	var machines []machine
	for n := 1; n <= 3; n++ {
		address := fmt.Sprint(site.subnet, ".", n)
		m := machine{e.newClone(t), site.startIdle("--ip", address), address}
		m.write("conf/compose/machine/compose.override.yaml", "services:\n  holdfast:\n    network_mode: container:"+m.host+"\n")
		m.follow(blocks[:1])
		machines = append(machines, m)
	}
	machines[0].follow(blocks[1:])
	machines[0].wantLeastPrivileges()

	app := site.newApplication(site.subnet + ".100")
	app.login.Password = password
	for _, withHost := range []bool{true, false} {
		for _, m := range machines {
			if withHost || *all {
				m.fail(app, withHost)
			}
		}
		holder := slices.IndexFunc(machines, func(m machine) bool { return m.has(app.names[0]) })
		if holder < 0 {
			t.Fatal("no machine has the floating address")
		}
		machines[holder].fail(app, withHost)
	}
	machines[0].must("docker exec " + machines[0].container("holdfast") + " /holdfast compare")
}

// wantLeastPrivileges checks that the node, the sentinel and the proxy have no capability.
func (m machine) wantLeastPrivileges() {
	components := 0
	for line := range strings.Lines(docker(m.t, "top", m.container("holdfast"), "-o", "pid,args")) {
		switch words := strings.Fields(line); {
		case len(words) < 3:
		case words[2] == "node", words[2] == "sentinel", words[2] == "proxy":
			status, err := os.ReadFile(filepath.Join("/proc", words[0], "status"))
			harness.Must(m.t, err)
			harness.Must(m.t, harness.CheckText(string(status), "CapPrm:\t0000000000000000\n"))
			components++
		}
	}
	if components != 3 {
		m.t.Errorf("the container runs %d components", components)
	}
}
