package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// A server that has HOTKEYS gets it. Without SLOWLOG nobody's rights can be tested, so the proxy shows no keys.
func TestUsageCommandsFollowTheServer(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	master := redistest.Start(t, strings.Fields("--rename-command STRLEN HOTKEYS --rename-command SLOWLOG HIDDEN")...)
	_, addr := startProxy(t, "--master", master.Addr)
	c := connect(t, addr)
	c.want("0", "HOTKEYS", "GET")
	c.want(connect(t, master.Addr).do("SLOWLOG", "GET", "0"), "COMMANDLOG", "LEN", "LARGE-REPLY")
}
