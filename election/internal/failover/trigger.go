package failover

import "strings"

// Before the sentinels replace a master because of a failing disk or a runaway script, they store a
// status message in Group.Reason. These constants are parts of those messages. Trigger looks for them
// to find out why a failover began.
const (
	diskOfMaster = "the disk of the master "
	takesOver    = " takes over"
)

// Trigger tells from a group's last status message before a failover (Group.Reason) what caused the
// failover. It returns "disk" for a failing disk, "script" for a runaway script, and "" otherwise.
func Trigger(reason string) string {
	switch {
	case !strings.HasSuffix(reason, takesOver):
		return ""
	case strings.HasPrefix(reason, diskOfMaster):
		return "disk"
	}
	return "script"
}
