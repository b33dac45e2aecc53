package main

import "holdfast/cmd/internal/sim/workload"

func (d *day) target() workload.Target {
	return workload.Target{
		Endpoints: func() []string { return endpoints(d.sites.choose(false)) },
		Password:  d.password, Consistency: d.consistency, Unconfirmed: d.writeAcks == 0, HoldTimeout: d.holdTimeout,
	}
}

func (d *day) facts() workload.Facts { return workload.Facts{} }
