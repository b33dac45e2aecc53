package chaos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The three tasks at the beginning of recovery.md are typed on machines of holdfast serve.
func TestManualBringsDataBack(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	inNetwork(t, func(t *testing.T, hub string) {
		all, store := newServers(t, hub), t.TempDir()
		all.each(func(s *server) {
			s.write("holdfast.toml", fmt.Sprintf("backup-url = \"file://%s\"\nbackup-interval = \"200ms\"\n", store))
			s.start()
		})
		all.awaitWhole()
		s := all[1]
		s.await(":6380", "MSET", "order:1", "a", "order:2", "b", "cart:1", "c")
		s.await(":6380", "ACL", "SETUSER", "app", "on", ">pw", "~*", "+@read")
		s.await(":6380", "CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		s.await(":6380", "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)")

		s.await(":6380", "FLUSHALL")
		s.await(":6380", "SET", "cart:1", "newer")
		s.awaitOnDisk("newer")
		s.enter(manualCommands(t, "Undo a FLUSHALL")[0])
		s.expect("a b newer", "MGET", "order:1", "order:2", "cart:1")

		s.await(":6380", "SET", "state", "restored")
		s.awaitOnDisk("restored")
		before := nextSecond()
		s.await(":6380", "DEL", "order:1", "cart:1")
		s.await(":6380", "SET", "order:2", "newest")
		s.awaitOnDisk("newest")
		s.enter(manualCommands(t, "Get some keys back")[0], "10m ago", before.Format(time.RFC3339))
		s.expect("a newest", "MGET", "order:1", "order:2")
		s.expect("0", "EXISTS", "cart:1")

		s.await(":6380", "SET", "last", "write")
		harness.Await(t, 30*time.Second, "the backup has the last write", func() error {
			out, err := s.shell("holdfast backup restore " + store + " --output - 2>/dev/null | holdfast cli --restore - --pattern last --replace --dry-run")
			if err != nil {
				err = fmt.Errorf("%w: %s", err, out)
			}
			return err
		})
		all.each((*server).destroy)
		all.each((*server).start)
		all.awaitWhole()
		all.master().awaitFirstBackup()
		rebuild := manualCommands(t, "Rebuild after losing all machines")
		groups := regexp.MustCompile(`(?m)^group (\w+): \d{4}-`).FindAllStringSubmatch(s.enter(rebuild[0], "/var/backups/holdfast", store), -1)
		if len(groups) != 2 {
			t.Fatalf("the list has %d groups, want the old and the new one", len(groups))
		}
		if out, err := s.shell("holdfast backup restore file://" + store); err == nil || !strings.Contains(out, "--group "+groups[0][1]) {
			t.Errorf("a restore without --group does not ask for one (%v): %s", err, out)
		}
		s.enter(rebuild[1], "/var/backups/holdfast", store, "OLD", groups[0][1])
		s.expect("a newest", "MGET", "order:1", "order:2")
		s.expect("1", "FCALL", "one", "0")
		s.expect("OK", "AUTH", "app", "pw")
		s.expect("maxmemory-policy volatile-lru", "CONFIG", "GET", "maxmemory-policy")
	})
}

func manualCommands(t *testing.T, heading string) (commands []string) {
	for _, b := range harness.ManualSection(t, "recovery.md", heading) {
		if b.Language == "" {
			commands = append(commands, b.Text)
		}
	}
	return commands
}

// nextSecond waits until another second has begun, and returns its beginning.
func nextSecond() time.Time {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(next))
	return next
}

// enter runs commands of the manual on the machine, with the given pairs of texts replaced. All must succeed.
func (s *server) enter(commands string, replace ...string) string {
	s.t.Helper()
	commands = strings.NewReplacer(append(replace, "/var/lib/holdfast", s.dir)...).Replace(commands)
	out, err := s.shell(commands)
	s.t.Logf("%s%s", commands, out)
	s.must(err)
	return out
}

func (s *server) shell(commands string) (string, error) {
	cmd := exec.Command("ip", "netns", "exec", s.namespace, "bash", "-euo", "pipefail", "-c", `holdfast() { "$0" "$@"; }; `+commands, s.program)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "REDISCLI_AUTH="+servePassword)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *server) expect(want string, args ...string) {
	s.t.Helper()
	if got := s.await(":6380", args...); got != want {
		s.t.Errorf("%v: %s, want %s", args, got, want)
	}
}

func (s *server) awaitFirstBackup() {
	harness.Await(s.t, 30*time.Second, "the master has stored a snapshot", func() error {
		if info := s.await(":6379", "INFO", "persistence"); !strings.Contains(info, "holdfast_backup_state:ok") {
			return errors.New(info)
		}
		return nil
	})
}

// awaitOnDisk waits until the machine's append-only file has a text. A replica writes it a moment after the master.
func (s *server) awaitOnDisk(text string) {
	harness.Await(s.t, 30*time.Second, "the append-only file has "+text, func() error {
		files, _ := filepath.Glob(filepath.Join(s.dir, "data/node/appendonlydir/*.incr.aof"))
		for _, name := range files {
			if content, _ := os.ReadFile(name); strings.Contains(string(content), text) {
				return nil
			}
		}
		return fmt.Errorf("none of %v has", files)
	})
}
