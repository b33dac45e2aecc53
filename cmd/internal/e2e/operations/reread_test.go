package operations

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

// On SIGHUP, nodes and sentinels reload their files. Clients stay connected, new passwords apply,
// and an invalid file changes nothing.
func TestFilesAreReadAgain(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for part, x := range map[string]struct{ lines, fixed string }{
		"node":     {"save = \"\"\nmanaged = \"no\"\ndatabases = %d\n", "databases"},
		"sentinel": {"unixsocketperm = \"%d\"\n[raft]\nsingle = true\nlisten = \"RAFT\"\n", "unixsocketperm"},
	} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			dir, port := t.TempDir(), freeport.Port(t)
			file, lines := filepath.Join(dir, "part.toml"), strings.ReplaceAll(x.lines, "RAFT", freeport.Addr(t))
			write := func(password string, number int) {
				t.Helper()
				text := fmt.Sprintf("bind = [\"127.0.0.1\"]\nport = %d\ndir = %q\nrequirepass = %s\n", port, dir, password) + fmt.Sprintf(lines, number)
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write(`"old"`, 16)
			cmd, out := exec.Command(harness.Program(), part, file), new(harness.SafeBuffer)
			cmd.Stdout, cmd.Stderr = out, out
			p, err := child.Start(cmd)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { p.Stop(context.Background(), 10*time.Second) })
			login := func(password string) (*client.Conn, error) {
				return client.Dial(t.Context(), harness.Local(port), client.Options{Password: password, Timeout: 10 * time.Second})
			}
			var stays *client.Conn
			harness.Await(t, 20*time.Second, "the part lets its client in", func() error {
				if stays, err = login("old"); err != nil {
					return fmt.Errorf("%w; it said %s", err, out)
				}
				return nil
			})
			defer stays.Close()

			reread := func(says string) {
				t.Helper()
				if err := p.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				harness.Await(t, 20*time.Second, "the part has read its file", func() error {
					if !strings.Contains(out.String(), says) {
						return fmt.Errorf("it said %s", out)
					}
					return nil
				})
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
