package chaos

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/serve"
)

var repairedFiles = []string{"sentinel/raft.db", "sentinel/sentinel.toml", "node/node.toml", "proxy/proxy.toml", "serve.json"}

func (s *server) dataFile(name string) string { return filepath.Join(s.dir, "data", name) }

func (s *server) awaitOutput(text string) {
	testkit.Eventually(s.t, "it prints "+text, func() bool { return strings.Contains(s.out.String(), text) })
}

func TestServeRepairsDamagedFiles(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	inNetwork(t, func(t *testing.T, hub string) {
		all := newServers(t, hub)
		all.each((*server).start)
		all.awaitWhole()
		s, others := all[0], all[1:]
		s.await(":6380", "SET", "abc", "kept")
		all.each((*server).stop)
		older, err := os.ReadFile(s.dataFile("sentinel/raft.db"))
		s.must(errors.Join(err, os.Truncate(s.dataFile("sentinel/raft.db"), 200)))
		s.write("holdfast.toml", `sentinel.admin = "`+s.ip+`:9121"`)
		s.start()
		s.awaitOutput("The automatic repair waits")
		s.awaitStatus("raft.db is damaged")
		for page, want := range map[string]string{"livez": " 200 ", "readyz": " 503 ", "metrics": `file="raft.db"`} {
			if got := harness.MustRun(t, testkit.RequireProgram(t, "curl"), "-si", "--noproxy", "*", "http://"+s.ip+":9121/"+page); !strings.Contains(got, want) {
				t.Errorf("%s: %s", page, got)
			}
		}
		others.each((*server).start)
		all.awaitWhole()

		s.stop()
		s.write("data/sentinel/raft.db", string(older))
		s.write("holdfast.toml", "metrics = true")
		for _, name := range repairedFiles[1:] {
			s.must(os.Truncate(s.dataFile(name), 200))
		}
		s.start()
		all.awaitWhole()
		metrics := harness.MustRun(t, testkit.RequireProgram(t, "curl"), "-s", "--noproxy", "*", "http://"+s.ip+":9120/metrics")
		others[0].must(others[0].command("status", "--history").Run())
		for _, name := range repairedFiles {
			name = filepath.Base(name)
			others[0].awaitStatus(name + " was damaged")
			others[0].awaitOutput(name + " was damaged, and is kept")
			if !regexp.MustCompile(`sentinel_damaged_file.*file="` + name + `".*} [1-9]`).MatchString(metrics) {
				t.Errorf("no metric names %s:\n%s", name, metrics)
			}
		}
		if got := s.await(":6380", "GET", "abc"); got != "kept" || strings.Contains(s.out.String(), "starting it again") {
			t.Errorf("the key is %q, or a component has exited", got)
		}
	})
}

func TestOnlyMachineExitsWithTheRemedy(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	inNetwork(t, func(t *testing.T, hub string) {
		s := newServer(t, hub, 1)
		start := func() {
			var err error
			s.out = new(harness.SafeBuffer)
			s.process, err = child.Start(s.command("serve", "--peers", s.ip, "--password-file", "password"))
			s.must(err)
		}
		start()
		s.await(":6380", "SET", "abc", "kept")
		for _, name := range repairedFiles {
			s.stop()
			s.must(errors.Join(os.Truncate(s.dataFile(name), 200), os.RemoveAll(s.dataFile(name+".copy"))))
			start()
			testkit.Eventually(t, "it exits", func() bool { return !s.process.Running() })
			if e, ok := errors.AsType[*exec.ExitError](s.process.Err()); !ok || e.ExitCode() != serve.ExitForGood || !strings.Contains(s.out.String(), name) {
				t.Fatalf("%s: %v", name, s.process.Err())
			}
			s.must(os.Rename(s.dataFile(name), s.dataFile(name+".old")))
			start()
			if got := s.await(":6380", "GET", "abc"); got != "kept" {
				t.Fatalf("without %s, the key is %q", name, got)
			}
		}
	})
}
