package operations

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A unit with Type=notify runs each component: it stays in the foreground whatever daemonize says, serves
// when systemd hears READY=1, and says STOPPING=1 when it ends.
func TestSystemdHearsOfEachPart(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for part, flags := range map[string]string{
		"node":     "--daemonize yes --supervised systemd",
		"sentinel": "--raft.single yes --raft.listen ADDR --supervised auto",
		"proxy":    "--master ADDR --supervised auto",
	} {
		t.Run(part, func(t *testing.T) {
			harness.Parallel(t)
			socket, hear := listenAsSystemd(t, part)
			port := freeport.Port(t)
			cmd := exec.Command(harness.Program(), append([]string{part, "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", t.TempDir()},
				strings.Fields(strings.ReplaceAll(flags, "ADDR", freeport.Addr(t)))...)...)
			cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
			p := harness.Spawn(t, cmd)
			hear("READY=1")
			nc, err := net.Dial("tcp", harness.Local(port))
			if err != nil {
				t.Error(err)
			} else {
				nc.Close()
			}
			p.Shutdown()
			hear("STOPPING=1")
		})
	}
}

// listenAsSystemd opens a socket for the messages of one component. hear waits for the next one.
func listenAsSystemd(t *testing.T, part string) (socket string, hear func(want string)) {
	t.Helper()
	socket = fmt.Sprintf("@holdfast-test-%s-%d", part, os.Getpid())
	ln, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return socket, func(want string) {
		t.Helper()
		b := make([]byte, 100)
		ln.SetReadDeadline(time.Now().Add(harness.Patience * 20 * time.Second))
		if n, err := ln.Read(b); err != nil || string(b[:n]) != want {
			t.Fatalf("systemd hears %q, %v; want %s", b[:n], err, want)
		}
	}
}
