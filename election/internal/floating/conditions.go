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
		return fmt.Sprintf("the setting differs between the %d machines (%s): give all of them the same floating-address", v.voters(), strings.Join(all, ", "))
	case stranger != "":
		return "another host, with the hardware address " + stranger + ", already answers for it: remove the address there, or choose a free floating-address"
	}
	return ""
}

// Conditions returns what keeps machines from serving at the address. gate is why the group cannot reach the necessary
// feature level, or "". gone says by raft ID whether a machine's proxy is gone; a witness has no entry.
//
// A machine with another setting, or none, is no problem, so that the setting can change one machine at a time.
func (v View) Conditions(gate string, gone map[string]bool) (cs protocol.Conditions) {
	const kind = "floating-address"
	if why := v.Unserved(gone); why != "" && gate == "" {
		cs.Problemf(protocol.KindAddressUnserved, "%s", why)
	}
	if unwoken := v.Machines[v.Holder].Unwoken; unwoken != "" && v.IsHeld() {
		cs.Noticef(kind, "the machine %s %s", v.Holder, unwoken) // it has no subject, because the loss of that machine does not explain it
	}
	spares, ready := 0, 0 // the other machines with the holder's setting, and those of them that could take over
	for _, id := range v.Members {
		m, addr, why := v.Machines[id], v.Address, ""
		_, hasProxy := gone[id]
		silent := v.Now.Sub(m.heard) > startGrace
		if !silent {
			addr, why = m.Address, cmp.Or(m.Obstacle, v.Refusal(id), gate, m.failure(v.Now))
		} else if v.IsHeld() && hasProxy && id != v.Holder {
			why = "start its proxy, with the same floating-address"
		}
		if why != "" {
			cs.Noticef(kind, protocol.PhraseMachine+" the floating address %s: %s", id, addr, why)
			cs.About(id)
		}
		if id != v.Holder && m.Address == v.Address && (!silent || gone[id]) {
			if spares++; why == "" {
				ready++
			}
		}
	}
	if cs.Err() == nil && v.IsHeld() && spares > 0 && ready == 0 {
		cs.Problemf(kind, "only its holder %s can take the floating address %s, so the loss of that machine would stop the clients: repair the others", v.Holder, v.Address)
	}
	return cs
}

// Unserved returns why clients are not served at the address, or "". It is also "" while too few machines have the
// setting for the group to have an address.
func (v View) Unserved(gone map[string]bool) string {
	live, holder := v.live(), v.Machines[v.Holder]
	why := holder.failure(v.Now)
	if len(v.successors()) == 0 { // otherwise the address moves if the obstacle lasts
		why = cmp.Or(holder.Obstacle, why)
	}
	switch {
	case v.IsHeld() && holder.isLive(v.Now) && why != "":
		return fmt.Sprintf("the machine %s holds the floating address %s, and cannot serve: %s", v.Holder, v.Address, why)
	case !v.IsHeld() && (len(live) > v.voters()/2 || v.groupAddress().IsValid() || v.Holder != "" && gone[v.Holder]):
		return "no machine holds the floating address: if this lasts, see the notices and the proxies' logs"
	}
	return ""
}
