package verdict

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

func TestReplicaThatCannotHoldTheData(t *testing.T) {
	for _, c := range []struct {
		used, master, replica, priority string
		possible                        bool
	}{
		{"500", "1000", "400", "100", false},
		{"500", "0", "400", "100", false},
		{"500", "1000", "400", "0", true},
		{"440", "1000", "400", "100", true}, // only buffers exceed the limit
		{"500", "400", "400", "100", true},  // a full cache
		{"500", "400", "0", "100", true},
	} {
		w := machines(3)
		w.nodeInfo[0] = resp.Info{"used_memory": c.used, "maxmemory": c.master, "mem_not_counted_for_evict": "25", "mem_clients_normal": "25"}
		w.nodeInfo[2] = resp.Info{"maxmemory": c.replica, "slave_priority": c.priority}
		if v := Judge(w.facts()).Failover; v.Holds() != c.possible || !c.possible && !strings.Contains(v.Reason, "maxmemory of the replica m2:") {
			t.Errorf("%+v: %+v", c, v)
		}
	}
}
