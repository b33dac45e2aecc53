package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
)

func TestKeysOfLiveViews(t *testing.T) {
	if line := os.Getenv("LIVE_VIEW"); line != "" { // this process is the script's $0
		os.Exit(run(strings.Fields(line)))
	}
	const top = "top -i 1m"
	server := startFake(t, "127.0.0.1:0", nil)
	// In the steps, <X awaits output, >X types, "keys" awaits the mode for single keys, and "lines" requires the original one.
	for _, c := range []struct{ name, tool, script, steps string }{
		{"q", top, "VIEW", "keys >xq"},
		{"latency", "cli --latency", "VIEW", "keys <samples >q"},
		{"latency history", "cli --latency-history", "VIEW", "keys <samples >q"},
		{"Ctrl-C", top, "VIEW", "keys >\x03"},
		{"Ctrl-backslash", top, "! VIEW", "keys >\x1c"},
		{"Ctrl-Z", top, "VIEW; echo paused; read x; fg", "keys >\x1a <paused lines >\n keys >q"},
		{"Ctrl-Z without job control", top, "set +m; VIEW", "keys >\x1aq"},
		{"error", "top -i 100ms", "! VIEW", "<holdfast:"},
		{"background", "cli --latency", "VIEW & read x; fg", "<(20 lines >\n keys >q"},
		{"pipe", "cli --latency --no-raw", "VIEW | (trap '' INT; cat)", "<(20 lines >\x03"},
		{"other input", "cli --latency", "echo q | VIEW", "<(20 lines >\x03"},
	} {
		t.Run(c.name, func(t *testing.T) {
			user, tty := openTerminal(t)
			mode := func() unix.Termios {
				m, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
				must(t, err)
				return *m
			}
			original := mode()
			script := strings.Replace(c.script, "VIEW", `"$0" -test.run=TestKeysOfLiveViews`, 1) + "; echo status=$?; read x"
			shell := exec.CommandContext(t.Context(), "sh", "-mc", script, os.Args[0])
			shell.Env = append(os.Environ(), "LIVE_VIEW="+c.tool+" -h "+server.addr)
			shell.Stdin, shell.Stdout, shell.Stderr = tty, tty, tty
			shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
			must(t, shell.Start())
			t.Cleanup(func() { shell.Wait() })
			screen, buf := "", make([]byte, 4096)
			for step := range strings.SplitSeq(c.steps+" <status=0 lines", " ") {
				must(t, user.SetDeadline(time.Now().Add(testkit.Timeout)))
				switch {
				case step == "keys":
					testkit.Eventually(t, "single keys are read", func() bool { return mode().Lflag&unix.ICANON == 0 })
				case step == "lines" && mode() != original:
					t.Fatalf("the terminal's mode is %+v, want %+v", mode(), original)
				case step[0] == '>':
					_, err := user.WriteString(step[1:])
					must(t, err)
				}
				for step[0] == '<' && !strings.Contains(screen, step[1:]) {
					n, err := user.Read(buf)
					if screen += string(buf[:n]); err != nil {
						t.Fatalf("%q is not in %q: %v", step[1:], screen, err)
					}
				}
			}
		})
	}
}

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (user, tty *os.File) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	must(t, err)
	user = os.NewFile(uintptr(fd), "ptmx")
	t.Cleanup(func() { user.Close() })
	must(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	must(t, err)
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	t.Cleanup(func() { tty.Close() })
	return user, tty
}
