package archives

import (
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// kinds has the test for each kind of archive. An archive is named COMMIT-KIND.tar.gz.
var kinds = map[string]func(*testing.T, archive){
	"group":    testGroup,
	"machines": testMachines,
	"killed":   testKilled,
	"sites":    testSites,
	"backup":   testBackup,
}

// An archive is the unpacked files of a release.
type archive struct {
	name string // COMMIT-KIND
	dir  string
}

// Every node has all data of an archive when it starts, after a failover, and after a restart.
func TestArchives(t *testing.T) {
	testkit.Long(t)
	files, _ := filepath.Glob("testdata/*.tar.gz")
	if len(files) == 0 {
		t.Fatal("there is no archive")
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".tar.gz")
		_, kind, _ := strings.Cut(name, "-")
		if kinds[kind] == nil {
			t.Fatalf("%s is of no known kind", file)
		}
		t.Run(name, func(t *testing.T) { open(t, name, kinds[kind]) })
	}
	// By default, `holdfast up` of the first two builds wrote no append-only files.
	for _, name := range []string{"27fc1ed-group", "e987f11-group"} {
		t.Run(name+"-snapshots", func(t *testing.T) { open(t, name, testSnapshots) })
	}
}

// open unpacks an archive, and runs test in a network namespace, because the addresses are part of the data.
func open(t *testing.T, name string, test func(*testing.T, archive)) {
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		a := archive{name: name, dir: t.TempDir()}
		harness.MustRun(t, "tar", "-xzf", "testdata/"+name+".tar.gz", "-C", a.dir)
		test(t, a)
	})
}

// file writes a private file beside the archive's files, and returns its path.
func (a archive) file(t *testing.T, name, text string) string {
	path := filepath.Join(a.dir, name)
	harness.WriteFile(t, path, text)
	return path
}

// checkLife takes the groups of an archive through their start, a failover and a restart. The first group takes the
// writes after the failover.
func checkLife(t *testing.T, a archive, failOver func(), groups ...*group) {
	want := recorded(t, a.name, func() contents { return groups[0].read(groups[0].nodes[0]) })
	check := func(when string) {
		t.Helper()
		for _, g := range groups {
			g.awaitWhole()
			g.awaitContents(when, want)
		}
	}
	write := func(key string) {
		t.Helper()
		groups[0].await(groups[0].proxies[0], "SET", key, "new")
		want = want.withString(key, "new")
	}
	check("after the start")

	failOver()
	write("failed-over")
	check("after the failover")

	for _, g := range groups {
		g.stop()
	}
	for _, g := range groups {
		g.start()
	}
	write("restarted")
	check("after the restart")
}
