package archives

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// password is that of all archives of `holdfast serve`.
const password = "sample"

// newServedGroup prepares `holdfast serve` on the given machines. The last byte of a machine's address names its
// directory in parent.
func newServedGroup(t *testing.T, a archive, parent string, ips []string, args ...string) *group {
	g := &group{t: t, password: password}
	passwordFile := a.file(t, "password", password)
	for _, ip := range ips {
		dir := filepath.Join(a.dir, parent, ip[strings.LastIndexByte(ip, '.')+1:])
		command := append([]string{"serve"}, args...)
		command = append(command, "--peers", strings.Join(ips, ","), "--address", ip, "--dir", dir, "--password-file", passwordFile)
		g.addSupervisor(ip, command...)
		g.nodes = append(g.nodes, ip+":6379")
		g.sentinels = append(g.sentinels, ip+":26379")
		g.proxies = append(g.proxies, ip+":6380")
	}
	return g
}

func newMachines(t *testing.T, a archive) *group {
	return newServedGroup(t, a, "machines", []string{"127.0.1.1", "127.0.1.2", "127.0.1.3"})
}

// testMachines opens the directories of three machines.
func testMachines(t *testing.T, a archive) {
	g := newMachines(t, a)
	g.start()
	checkLife(t, a, g.failOver, g)
}

// testKilled opens three machines of which the last was killed. That node has no snapshot, and so takes its offset
// from an append-only file that omits messages and has decoy positions. Each node's zone is in a masked line.
func testKilled(t *testing.T, a archive) {
	g := newMachines(t, a)
	text, err := os.ReadFile(filepath.Join(a.dir, "machines", "offset"))
	harness.Must(t, err)
	offset, err := strconv.Atoi(strings.TrimSpace(string(text)))
	harness.Must(t, err)

	g.supervisors[2].start() // alone, so that no master can correct it
	g.await(g.nodes[2], "CONFIG", "GET", "port")
	harness.Await(t, 10*time.Second, "the killed node has its offset", func() error {
		if loaded := g.infoNumber(g.nodes[2], "master_repl_offset"); loaded != offset {
			return fmt.Errorf("it has %d, not %d", loaded, offset)
		}
		return nil
	})

	g.start()
	checkLife(t, a, g.failOver, g)
	for i, node := range g.nodes {
		zone := harness.Joined(g.await(node, "CONFIG", "GET", "availability-zone"))
		if want := fmt.Sprint("availability-zone z", i+1); zone != want {
			t.Errorf("%s has %q, want %q", node, zone, want)
		}
	}
}

// testSites opens two sites of one machine each, of which the first is the standby. Its promotion is the failover.
func testSites(t *testing.T, a archive) {
	settings := a.file(t, "site.toml", fmt.Sprintf("source-password-file = %q\n", a.file(t, "password", password)))
	first := newServedGroup(t, a, "sites", []string{"127.0.2.1"}, settings)
	second := newServedGroup(t, a, "sites", []string{"127.0.2.2"}, settings)
	for i, g := range []*group{first, second} {
		g.start()
		awaitTool(t, "confirm", "--dir", filepath.Join(a.dir, "sites", strconv.Itoa(i+1))) // an unpacked single machine is a copy
	}
	promote := func() {
		first.checkRefusesWrites()
		awaitTool(t, "promote", "--dir", filepath.Join(a.dir, "sites", "1"))
	}
	checkLife(t, a, promote, first, second)
	second.checkRefusesWrites()
}

// checkRefusesWrites checks that the group is a standby.
func (g *group) checkRefusesWrites() {
	g.t.Helper()
	_, err := harness.DoWith(g.t, g.login(), time.Minute, g.proxies[0], "SET", "refused", "new")
	if err == nil || !strings.Contains(err.Error(), "READONLY") {
		g.t.Fatalf("a write at the standby %s returns %v", g.proxies[0], err)
	}
}

// awaitTool repeats a subcommand until it succeeds.
func awaitTool(t *testing.T, args ...string) {
	t.Helper()
	harness.AwaitSlowly(t, 30*time.Second, args[0]+" succeeds", func() error {
		stdout, stderr, status := harness.Execute(t, 2*time.Minute, args...)
		if status != 0 {
			return fmt.Errorf("it exits with %d:\n%s%s", status, stdout, stderr)
		}
		return nil
	})
}
