package api

import (
	"encoding/json"
	"fmt"

	"holdfast/backend/resp"
	"holdfast/election/internal/group"
	"holdfast/election/topology"
)

// float handles HOLDFAST FLOAT, the heartbeat of a proxy with floating-address.
func (c *conn) float(name string, report []byte) {
	var r topology.FloatingReport
	if err := json.Unmarshal(report, &r); err != nil || r.Machine == "" || !r.Address.IsValid() {
		c.fail("ERR invalid report on the floating address")
		return
	}
	reply, err := c.server.Local.Float(name, r)
	if err != nil {
		c.fail(err.Error())
		return
	}
	b, _ := json.Marshal(reply) // no field can fail to marshal
	c.out = resp.AppendBulk(c.out, b)
}

// floatingInfo returns a line of INFO for each group whose floating address is held.
func floatingInfo(snap *Snapshot, state *group.State) (lines string) {
	for i, name := range state.Names() {
		if f := state.Groups[name].Floating; snap.Groups[name].AddressHeld {
			lines += fmt.Sprintf("holdfast_floating%d:name=%s,address=%s,holder=%s,generation=%d\r\n", i, name, f.Address, f.Holder, f.Generation)
		}
	}
	return lines
}
