package peer

import (
	"errors"
	"fmt"

	"holdfast/backend/resp"
)

// CheckLink returns why a server that should replicate the group does not, according to its INFO.
func CheckLink(server resp.Info) error {
	switch {
	case server["master_link_status"] == "up":
		return nil
	case server["master_sync_in_progress"] == "1":
		return errors.New("the server is still copying this group")
	}
	return fmt.Errorf("the server has no link to port %s of %s; its log says whether it cannot connect, log in or load the data; holdfast promote renews its login", server["master_port"], server["master_host"])
}

// CheckApplied returns an error if a server's INFO shows that it has skipped commands. Its offset includes those.
func CheckApplied(server resp.Info) error {
	if n := server.Int("unexpected_error_replies"); n > 0 {
		return fmt.Errorf("the server failed to apply %d of the replicated commands, which its log names: stop using them, and restart it without its data files, so that it copies this group again", n)
	}
	return nil
}

// ReadsExpiringFields reports whether a server with this INFO loads a node's snapshot in which hash fields expire. Valkey,
// which does not, calls itself Redis 7.2.
func ReadsExpiringFields(server resp.Info) bool {
	var major, minor int
	fmt.Sscanf(server["redis_version"], "%d.%d", &major, &minor)
	return major > 7 || major == 7 && minor >= 4
}
