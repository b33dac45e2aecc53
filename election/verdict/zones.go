package verdict

import (
	"maps"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

func (n *node) zone() string { return n.Info["availability_zone"] }

// zoned reports whether the sentinels keep a copy of each write outside the master's zone, or try to.
func (g *group) zoned() bool { return g.state["zoned"] == "1" }

// isSpare reports whether only its zone keeps a replica from being a holder.
func (g *group) isSpare(n *node) bool {
	return slices.Contains(strings.Fields(g.state["spare_addrs"]), n.Addr)
}

// lacksOtherZone reports whether write-acks-policy strict would stop the writes of master, because no replica for
// which is returns true could acknowledge them in another zone.
func (g *group) lacksOtherZone(master *node, is func(*node) bool) bool {
	return g.strict && g.zoned() && g.countReplicas(func(n *node) bool {
		return is(n) && n.mayLead() && n.zone() != "" && n.zone() != master.zone()
	}) == 0
}

// zoneConditions returns what keeps the group from surviving the loss of a zone.
func (g *group) zoneConditions() (cs protocol.Conditions) {
	if g.Topology.Serves() && g.state["zone_degraded"] == "1" {
		cs.Problemf("zone-degraded", "writes are acknowledged without a copy outside the master's zone: bring back a replica in another zone, or add one")
		cs.About(g.Group)
	}
	zones, without := map[string]bool{}, []string{}
	for _, n := range g.nodes() {
		if n.zone() != "" {
			zones[n.zone()] = true
		} else if n.Err == nil && !n.isPlain() {
			without = append(without, n.Addr)
		}
	}
	if len(zones) > 0 && len(without) > 0 {
		cs.Noticef("node-without-zone", "a node without a zone counts as being in the master's: set availability-zone on %s", strings.Join(without, ", "))
		cs.About(without...).Began(configuredAt(g.nodes()...))
	}
	if len(zones) > 1 && g.state != nil && !g.zoned() && g.writeAcks > 0 {
		cs.Noticef("zones-ignored", "writes may stay in the master's zone: upgrade and start all sentinels and nodes, and give nodes in two zones a replica-priority above 0")
		cs.About(g.Group)
	}
	voters := map[string]int{}
	for _, v := range g.voters {
		voters[v.zone]++
	}
	for _, zone := range slices.Sorted(maps.Keys(voters)) {
		if zone != "" && len(g.voters) > 1 && len(g.voters)-voters[zone] < g.needed() {
			cs.Noticef("sentinels-in-one-zone", "the zone %s has %d of %d sentinels, and a failover needs %d, so none follows the loss of that zone: spread the sentinels over three zones",
				zone, voters[zone], len(g.voters), g.needed())
			cs.About(zone)
		}
	}
	return cs
}
