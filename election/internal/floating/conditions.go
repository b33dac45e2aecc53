package floating

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// startGrace is how long a machine reports before it is compared with the others, which may still be starting.
const startGrace = 2 * time.Second

// Refusal returns why the group would not give the address to a machine that reports, with the remedy, or "".
func (v View) Refusal(id string) string {
	m, addr := v.Machines[id], v.groupAddress()
	switch stranger := v.stranger(m.Address); {
	case v.Now.Sub(m.heardSince) < startGrace:
	case m.Address != addr:
		var all []string
		for _, other := range v.live() {
			all = append(all, other.Machine+" has "+other.Address.String())
		}
		return fmt.Sprintf("the setting differs between the %d machines (%s): give all of them the same floating-address", len(v.Members), strings.Join(all, ", "))
	case stranger != "":
		return "another host, with the hardware address " + stranger + ", already answers for it: remove the address there, or choose a free floating-address"
	}
	return ""
}

// Conditions returns what keeps machines from holding the address. gate is why the group cannot reach the necessary
// feature level, or "". They are problems only if most machines have the setting and none holds the address, so that
// the setting can be added and removed one machine at a time.
func (v View) Conditions(gate string) (cs protocol.Conditions) {
	const kind = "floating-address"
	live, add := v.live(), cs.Noticef
	missed := !v.IsHeld() && len(live) > len(v.Members)/2 && gate == ""
	if missed {
		add = cs.Problemf
	}
	for _, m := range live {
		if why := cmp.Or(m.Obstacle, v.Refusal(m.Machine), gate); why != "" {
			add(kind, "the machine %s cannot take the floating address %s: %s", m.Machine, m.Address, why)
		}
	}
	if missed && cs == nil {
		add(kind, "no machine holds the floating address yet: if this lasts, see the proxies' logs")
	}
	for _, id := range v.Members {
		if v.IsHeld() && v.Now.Sub(v.Machines[id].heard) > startGrace {
			cs.Noticef(kind, "the machine %s cannot take the floating address %s: start its proxy, with the same floating-address", id, v.Address)
		}
	}
	return cs
}
