// Package systemd notifies systemd when this process is ready and when it is stopping, for units with
// Type=notify. See sd_notify(3).
package systemd

import (
	"fmt"
	"os"

	"github.com/coreos/go-systemd/v22/daemon"
)

// States for Notify.
const (
	Ready    = daemon.SdNotifyReady
	Stopping = daemon.SdNotifyStopping
)

// Waits reports whether systemd expects notifications from this process.
func Waits() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

// Supervises reports whether this process should notify systemd, given the value of the supervised directive.
func Supervises(supervised string) bool {
	return Waits() && (supervised == "systemd" || supervised == "auto")
}

// Supervisor returns the supervisor's name for INFO: "systemd" or "no".
func Supervisor(supervised string) string {
	if Supervises(supervised) {
		return "systemd"
	}
	return "no"
}

// Notify sends a state to the socket that NOTIFY_SOCKET names. It fails if that variable is not set.
func Notify(state string) error {
	sent, err := daemon.SdNotify(false, state)
	if err != nil {
		return fmt.Errorf("cannot send %s to systemd: %w", state, err)
	}
	if !sent {
		return fmt.Errorf("cannot send %s to systemd: NOTIFY_SOCKET is not set", state)
	}
	return nil
}
