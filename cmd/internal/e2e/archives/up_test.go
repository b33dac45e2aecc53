package archives

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// firstBuild stored neither SENTINEL SET nor the group's scripts, users and settings.
const firstBuild = "27fc1ed"

// testGroup opens the directory of `holdfast up`.
func testGroup(t *testing.T, a archive) {
	g := &group{t: t, proxies: []string{harness.Local(21500)}}
	for i := range 3 {
		g.nodes = append(g.nodes, harness.Local(21510+i))
		g.sentinels = append(g.sentinels, harness.Local(21520+i))
	}
	flags := strings.Fields("--proxy-port 21500 --node-port 21510 --sentinel-port 21520 --raft-port 21530 --restart-after 500ms")
	g.addSupervisor("up", append([]string{"up", "--dir", filepath.Join(a.dir, "group")}, flags...)...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(harness.Shell(t, "tail -n 30 '%s'/group/*/log", a.dir))
		}
	})
	g.start()
	checkLife(t, a, g.failOver, g)

	if !strings.HasPrefix(a.name, firstBuild) {
		settings := words(g.await(g.sentinels[0], "SENTINEL", "MASTER", up.Group))
		if timeout := settings[slices.Index(settings, "failover-timeout")+1]; timeout != "12345" {
			t.Errorf("failover-timeout is %s, not the value of SENTINEL SET", timeout)
		}
	}
}

// testSnapshots opens the directory of `holdfast up` without its append-only files.
func testSnapshots(t *testing.T, a archive) {
	harness.Shell(t, "rm -r '%s'/group/n[123]/appendonlydir", a.dir)
	testGroup(t, a)
}
