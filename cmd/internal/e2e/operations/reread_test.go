package operations

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// On SIGHUP, nodes and sentinels reload their files. Clients stay connected, new passwords apply,
// and an invalid file changes nothing.
func TestFilesAreReadAgain(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for part, x := range map[string]struct{ lines, fixed string }{
		"node":     {"save = \"\"\nmanaged = \"no\"\ndatabases = %d\n", "databases"},
		"sentinel": {"unixsocketperm = \"%d\"\n[raft]\nsingle = true\nlisten = \"RAFT\"\n", "unixsocketperm"},
	} {
		t.Run(part, func(t *testing.T) {
			harness.Parallel(t)
			dir, port := t.TempDir(), freeport.Port(t)
			file, lines := filepath.Join(dir, "part.toml"), strings.ReplaceAll(x.lines, "RAFT", freeport.Addr(t))
			write := func(password string, number int) {
				t.Helper()
				text := fmt.Sprintf("bind = [\"127.0.0.1\"]\nport = %d\ndir = %q\nrequirepass = %s\n", port, dir, password) + fmt.Sprintf(lines, number)
				harness.WriteFile(t, file, text)
			}
			write(`"old"`, 16)
			p := harness.Spawn(t, exec.Command(harness.Program(), part, file))
			login := func(password string) (*client.Conn, error) {
				return client.Dial(t.Context(), harness.Local(port), client.Options{Password: password, Timeout: 10 * time.Second})
			}
			var stays *client.Conn
			harness.Await(t, 20*time.Second, "the part lets its client in", func() (err error) {
				stays, err = login("old")
				return err
			})
			defer stays.Close()

			reread := func(says string) {
				t.Helper()
				if err := p.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				p.AwaitOutput(says)
			}
			write(`"new`, 16)
			reread("nothing was changed")
			wantReload(t, p.PID, "part.toml")
			write(`"new"`, 17)
			reread("needs-restart=" + x.fixed)
			if _, stderr, status := harness.Execute(t, time.Minute, "reload", fmt.Sprint(p.PID)); status != 0 || !strings.Contains(stderr, "restart: "+x.fixed) {
				t.Errorf("a second reload: status %d, %q", status, stderr)
			}
			if c, err := login("new"); err != nil {
				t.Errorf("the new password: %v", err)
			} else {
				c.Close()
			}
			if c, err := login("old"); err == nil {
				c.Close()
				t.Error("the old password is valid")
			}
			if _, err := stays.Do(t.Context(), "PING"); err != nil {
				t.Errorf("a client that was connected: %v", err)
			}
		})
	}
}
