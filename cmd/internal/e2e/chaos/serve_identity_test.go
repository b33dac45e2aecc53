package chaos

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

// The machine from which a group grew always has a command line that names only itself. Whatever happens to
// its files while the other machine is down, the group's data wins.
func TestServeFounderReturnsToItsGroup(t *testing.T) {
	t.Parallel()
	inNetwork(t, func(t *testing.T, hub string) {
		three := newServers(t, hub)
		all, founder, other, newcomer := three[:2], three[0], three[1], three[2]
		start := func(s *server, flag string) {
			var err error
			s.process, err = child.Start(s.command("serve", flag, founder.ip, "--password-file", "password"))
			s.must(err)
		}
		data, backup := filepath.Join(founder.dir, "data"), filepath.Join(founder.dir, "backup")
		start(founder, "--peers")
		founder.await(":6380", "SET", "key", "old")
		founder.stop()
		founder.must(os.CopyFS(backup, os.DirFS(data)))
		start(founder, "--peers")
		start(other, "--join")
		all.awaitWhole()
		other.await(":6380", "SET", "key", "new")

		restore := func() {
			all.each((*server).stop)
			founder.destroy()
			founder.must(os.CopyFS(data, os.DirFS(backup)))
			start(founder, "--peers")
			founder.awaitStatus("is a copy")
		}
		reunite := func(story string) {
			start(other, "--join")
			all.awaitWhole()
			if got := founder.await(":6380", "GET", "key"); got != "new" {
				t.Fatalf("%s: the key is %q", story, got)
			}
		}
		restore()
		start(newcomer, "--join")
		newcomer.awaitStatus("its node does not run")
		newcomer.stop()
		reunite("a copy")

		restore()
		founder.must(founder.command("confirm").Run()) // from here on, it is like a disk that was rolled back
		founder.await(":6380", "SET", "key", "written-alone")
		reunite("a rollback")
		harness.MustRun(t, "grep", "-rq", "written-alone", filepath.Join(data, "node"))

		all.each((*server).stop)
		founder.destroy()
		start(founder, "--peers")
		founder.await(":6380", "SET", "key", "written-alone")
		start(other, "--join")
		harness.Await(t, 30*time.Second, "the emptied machine stops", func() error {
			if founder.process.Running() {
				return errors.New("it runs")
			}
			return nil
		})
		if e, ok := errors.AsType[*exec.ExitError](founder.process.Err()); !ok || e.ExitCode() != 3 || !strings.Contains(founder.out.String(), "--join "+other.ip) {
			t.Errorf("it ended with %v", founder.process.Err())
		}
	})
}
