package systemd

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestNotify(t *testing.T) {
	for kind, name := range map[string]string{
		"file":     filepath.Join(t.TempDir(), "notify"),
		"abstract": fmt.Sprintf("@holdfast-test-%d", os.Getpid()),
	} {
		t.Run(kind, func(t *testing.T) {
			ln, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close()
			t.Setenv("NOTIFY_SOCKET", name)
			for _, state := range []string{Ready, Stopping} {
				if err := Notify(state); err != nil {
					t.Fatal(err)
				}
				b := make([]byte, 100)
				ln.SetReadDeadline(time.Now().Add(10 * time.Second))
				if n, err := ln.Read(b); err != nil || string(b[:n]) != state {
					t.Errorf("got %q, %v; want %s", b[:n], err, state)
				}
			}
		})
	}
}

func TestNotifyWithoutListener(t *testing.T) {
	for _, socket := range []string{filepath.Join(t.TempDir(), "missing"), ""} {
		t.Setenv("NOTIFY_SOCKET", socket)
		if err := Notify(Ready); err == nil {
			t.Errorf("Notify succeeded with NOTIFY_SOCKET=%q", socket)
		}
	}
}

func TestSupervises(t *testing.T) {
	for _, c := range []struct {
		socket, supervised string
		want               bool
	}{
		{"@x", "systemd", true},
		{"@x", "auto", true},
		{"@x", "no", false},
		{"@x", "upstart", false},
		{"", "systemd", false},
		{"", "auto", false},
	} {
		t.Setenv("NOTIFY_SOCKET", c.socket)
		if got := Supervises(c.supervised); got != c.want {
			t.Errorf("supervised %s, NOTIFY_SOCKET %q: %v", c.supervised, c.socket, got)
		}
	}
}
