package group

// Zoned reports whether the rule for zones applies: writes need acknowledgements, and the nodes that can give them
// are in at least two zones. The rule is off while one of them runs an earlier release, because that node would
// never be ready outside the holders.
func (g *Group) Zoned() bool {
	first, several := "", false
	for addr, n := range g.Nodes {
		switch {
		case n.Priority == 0 && addr != g.Master.Addr:
		case n.PredatesZones:
			return false
		case first == "":
			first = n.Zone
		case n.Zone != "" && n.Zone != first:
			several = true
		}
	}
	return several && g.Settings.WriteAcks > 0
}

// Beside reports whether the node at addr counts as being in the zone of the node at master. A node without a zone
// always does.
func (g *Group) Beside(master, addr string) bool {
	zone := g.Nodes[addr].Zone
	return zone == "" || zone == g.Nodes[master].Zone
}

// holdersByZone counts the holders in the master's zone and in the others. One that has lost its data is in neither.
func (g *Group) holdersByZone() (beside, outside int) {
	for _, addr := range g.Others() {
		switch {
		case !g.Holders.Has(g.Nodes[addr].Incarnation):
		case g.Beside(g.Master.Addr, addr):
			beside++
		default:
			outside++
		}
	}
	return beside, outside
}

// Spare reports whether only its zone keeps the replica at addr from being a holder.
func (g *Group) Spare(addr string) bool {
	n := g.Nodes[addr]
	if !g.Serving() || !g.Zoned() || g.ZoneDegraded || addr == g.Master.Addr {
		return false
	}
	beside, _ := g.holdersByZone()
	return n.Up && n.Priority != 0 && !g.Holders.Has(n.Incarnation) && g.Beside(g.Master.Addr, addr) && beside == g.Settings.WriteAcks-1
}

// updateZoneDegraded emits an event when the master's zone alone can acknowledge a write, and when that ends. It
// follows every entry, because the holders, the zones and write-acks all matter. New holders must have a member that
// is known to be outside: the log may lack the incarnation of a replica that only the master reaches.
func (t *turn) updateZoneDegraded(before *Group) {
	g := t.g
	if !g.Serving() {
		return
	}
	beside, outside := g.holdersByZone()
	degraded := g.Zoned() && (beside >= g.Holders.N || outside == 0 && (g.ZoneDegraded || before.Holders.Version != g.Holders.Version))
	if degraded != g.ZoneDegraded {
		g.ZoneDegraded = degraded
		t.say(g, map[bool]string{true: "+zone-degraded", false: "-zone-degraded"}[degraded], g.master())
	}
}
