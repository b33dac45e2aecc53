package standby

import "testing"

func TestFollowWarnsBeforehand(t *testing.T) {
	m := startMove(t, "rename-command FLUSHALL \"\"\nclient-output-buffer-limit replica 0 1mb 5")
	m.do(m.server.Addr, "SCRIPT LOAD return")
	for _, warning := range []string{"CONFIG SET client-output-buffer-limit", "disabled FLUSHALL.", "NOSCRIPT", "FAILOVER only with TO"} {
		m.run("follow "+m.server.Addr, 0, warning)
	}
}
