package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/workload"
)

// features are the choices that hold for a whole day.
type features struct {
	machines, zones int
	witness         bool // the third machine
	floating        bool
	balancer        balancer // in front of the proxies
	standby         int      // its number of machines
	backup          bool
	password        string

	defaults                       bool // no option that protects against a fault is set
	writeAcks                      int
	policy, promotion, consistency string
	holdTimeout, compareEvery      time.Duration
	tuning                         map[string]string

	hasVisitors bool // all other clients use one proxy
	calmMorning bool // several visitors come before the first fault
	clients     workload.Mix
	latency     time.Duration
	bufferSize  int
}

func drawFeatures(r *rand.Rand) features {
	f := features{
		machines:    oneOf(r, 1, 3, 3, 3, 3, 3, 3, 3, 3, 5),
		zones:       oneOf(r, 0, 0, 0, 0, 2, 3),
		floating:    oneIn(r, 2),
		standby:     oneOf(r, 0, 0, 0, 0, 0, 0, 0, 1, 1, 3),
		backup:      oneIn(r, 5),
		password:    oneOf(r, "", "simulated-password"),
		policy:      oneOf(r, "degrade", "degrade", "degrade", "strict"),
		promotion:   oneOf(r, "safe", "safe", "safe", "safe", "safe", "safe", "safe", "available"),
		consistency: oneOf(r, "eventual", "session", "fresh", "fresh", "fresh", "strong"),
		holdTimeout: oneOf(r, 15*time.Second, 15*time.Second, 3*time.Second),
		tuning:      deploy.DrawSettings(fork(r)),
		clients:     workload.Draw(fork(r)),
		latency:     between(r, 100*time.Microsecond, 2*time.Millisecond),
		bufferSize:  oneOf(r, 16<<10, 128<<10, 1<<20),
	}
	f.witness = oneIn(r, 6) && f.machines == 3
	f.writeAcks = oneOf(r, 0, 1, 1, 1, 1, 1, 2, max(f.machines/2, 1), max(f.machines/2, 1), max(f.machines/2, 1))
	if oneIn(r, 2) {
		f.useDefaults()
	}
	if f.witness || f.machines == 1 {
		f.writeAcks = min(f.writeAcks, 1)
	}
	if f.machines == 1 {
		f.policy = "degrade" // with strict, it would take no write
	}
	if f.machines > 1 && (f.consistency == "fresh" && oneIn(r, 2) || oneIn(r, 6)) {
		f.hasVisitors, f.consistency = true, "fresh"
		f.tuning["notify-keyspace-events"] = workload.KeyspaceEvents
		if !oneIn(r, 4) { // the residents' replica takes reads, and writes do not wait for it
			f.witness, f.zones, f.writeAcks = false, 0, min(f.writeAcks, f.machines/2)
			delete(f.tuning, "read-policy")
			f.calmMorning = oneIn(r, 4)
		}
	}
	if f.machines > 1 && r.IntN(5) < 2 && (!f.hasVisitors || oneIn(r, 4)) {
		f.balancer, f.floating = oneOf(r, haproxy, haproxy, nat), false
	}
	if !f.defaults && oneIn(r, 2) {
		f.tuning["load-balanced"] = map[bool]string{true: "yes", false: "no"}[f.isBalanced()]
	}
	return f
}

// useDefaults makes the checks expect what the manual promises without any option.
func (f *features) useDefaults() {
	f.defaults = true
	f.writeAcks = max(f.machines/2, 1)
	f.policy, f.promotion, f.consistency = "degrade", "safe", "fresh"
	delete(f.tuning, "appendfsync")
	delete(f.tuning, "write-acks-durable")
}

// spec describes the group that has the writes in the morning.
func (f features) spec() deploy.Spec {
	settings := map[string]string{
		"compare-interval": f.compareEvery.String(),
		"hold-timeout":     f.holdTimeout.String(),
	}
	if !f.defaults {
		settings["sentinel.write-acks"] = fmt.Sprint(f.writeAcks)
		settings["write-acks-policy"] = f.policy
		settings["promotion"] = f.promotion
		settings["consistency"] = f.consistency
	}
	maps.Copy(settings, f.tuning)
	maps.Copy(settings, f.clients.Settings())
	return deploy.Spec{
		Name: "a", Net: netip.MustParsePrefix("192.0.2.0/24"), Machines: f.machines, Witness: f.witness, Zones: f.zones,
		Floating: f.floating, Password: f.password, Settings: settings,
	}
}
