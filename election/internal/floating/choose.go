package floating

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"holdfast/election/internal/group"
	"holdfast/election/topology"
)

// Each move disconnects every client, so the address follows neither the master nor the raft leader, and never moves
// back. The leader's rules:
//
//  1. The group's address is the committed one while a machine still has that setting. Otherwise it is the one that a
//     majority of the machines has, not counting witnesses.
//  2. A successor has that address and is able to take it, and no stranger answers for the address. Only the best
//     count: those that pass (fitness.go), and among them those that have not lately failed as the holder.
//  3. The address moves if the holder stops, or has another setting now.
//  4. It moves if the holder was silent for down-after-milliseconds, all of which the successor was heard. Silence of
//     both says more about this sentinel than about the holder. So does silence at a deaf leader, or while another
//     sentinel hears the holder serve.
//  5. It moves if for some time the holder has failed, and the successor has passed.
//  6. Among the best, the master's machine comes last: elsewhere a replica answers the reads, and the clients stay
//     connected when the master's machine is lost. Only the group's first choice waits for another machine.

// Choose returns the command that moves the address, or nil if it stays.
func (v View) Choose() *group.Float {
	if holder := v.Machines[v.Holder]; holder.isLive(v.Now) && holder.fit.passes && holder.certified.passes && !holder.Leaves && holder.Address == v.Address {
		return nil
	}
	next := topology.Floating{Address: v.Address, Generation: v.Generation + 1}
	for _, m := range v.successors() {
		if why := v.whyMove(m); why != "" && !v.awaitsOther(m) {
			next.Address, next.Holder = m.Address, m.Machine
			return &group.Float{Floating: next, Why: why}
		}
	}
	if v.holderLeaves() {
		return &group.Float{Floating: next, Why: "the holder stops, and no machine can take the address"}
	}
	return nil
}

// startLimit is how long a proxy that starts may take to check its machine and reach the master.
const startLimit = 2 * time.Second

// awaitsOther reports whether the master's machine would become the first holder just because it is ready a moment
// before another. The address has no clients yet.
func (v View) awaitsOther(to machine) bool {
	return v.Generation == 0 && to.Machine == v.Master && slices.ContainsFunc(v.live(), func(m machine) bool {
		return m.Machine != v.Master && m.Obstacle == "" && min(v.Now.Sub(m.heardSince), v.Now.Sub(to.fit.since)) < startLimit
	})
}

func (v View) holderLeaves() bool {
	holder := v.Machines[v.Holder]
	return holder.Leaves && holder.isLive(v.Now)
}

// whyMove returns why the address should move to a successor, or "".
func (v View) whyMove(to machine) string {
	holder, age := v.Machines[v.Holder], v.Now.Sub
	switch live := holder.isLive(v.Now); {
	case v.Holder == "":
		return "the address has no holder"
	case v.holderLeaves():
		return "the holder stops"
	case live && holder.Address != v.Address:
		return "the holder has another floating-address"
	case min(age(holder.heard), to.heard.Sub(to.heardSince)) >= v.silenceLimit() && !v.Deaf && !v.Vouched:
		return "the holder is silent"
	case live && v.outdoes(to, holder):
		why, _, _ := strings.Cut(cmp.Or(holder.failure(v.Now), "it cannot take the address"), ": ") // without the remedy
		return "the holder cannot serve: " + why
	}
	return ""
}

// successors returns the machines that may get the address, in the order of preference.
func (v View) successors() []machine {
	addr := v.groupAddress()
	if v.stranger(addr) != "" {
		return nil
	}
	able := slices.DeleteFunc(v.live(), func(m machine) bool { return m.Address != addr || !m.Able })
	for _, worse := range []func(machine) bool{
		func(m machine) bool { return !m.sound.passes },
		func(m machine) bool { return !m.fit.passes },
		func(m machine) bool { return !m.certified.passes },
		func(m machine) bool { return m.onProbation },
	} {
		if better := slices.DeleteFunc(slices.Clone(able), worse); len(better) > 0 {
			able = better
		}
	}
	if i := slices.IndexFunc(able, func(m machine) bool { return m.Machine == v.Master }); i >= 0 {
		return slices.Concat(able[:i], able[i+1:], able[i:i+1])
	}
	return able
}

// groupAddress applies rule 1. The result is invalid if the group has no address.
func (v View) groupAddress() (addr netip.Addr) {
	votes := map[netip.Addr]int{}
	for _, m := range v.live() {
		if m.Address == v.Address {
			return v.Address
		}
		if votes[m.Address]++; votes[m.Address] > v.voters()/2 {
			addr = m.Address
		}
	}
	return addr
}

// stranger returns a hardware address that answers for addr and is not the group's, or "".
func (v View) stranger(addr netip.Addr) string {
	var own []string
	for id, m := range v.Machines {
		if id == v.Holder || m.Obstacle == "" { // the obstacle may be that another program has given it the address
			own = append(own, m.Hardware...)
		}
	}
	for _, m := range v.live() {
		for _, hardware := range m.Answering {
			if m.Address == addr && !slices.Contains(own, hardware) {
				return hardware
			}
		}
	}
	return ""
}
