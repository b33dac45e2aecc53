package main

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

func busyCommand() *cobra.Command {
	o := &serveOptions{options: options{rounds: 5}, duration: time.Second}
	return o.command("busy", "Compare the scheduling policies while other processes keep every core busy", o.runBusy)
}

func (o *serveOptions) runBusy(ctx context.Context, w io.Writer) error {
	const keys, size = 1000, 64
	data := stringKeys(keys, size)
	loads := []sustainedLoad{
		{title: "GET, one client", op: opGet, clients: 1},
		{title: "SET, one client", op: opSet, clients: 1},
		{title: "GET, one client, depth 16", op: opGet, clients: 1, depth: 16},
		{title: "SET, one client, depth 16", op: opSet, clients: 1, depth: 16},
		{title: "GET, 50 clients", op: opGet},
	}
	cs := []contender{
		peerSide:     {"normal", o.holdfast, "yes", serveGroup("--proxy.cpu-scheduling", "normal", "--node.adaptive-scheduling", "no")},
		holdfastSide: {"defaults", o.holdfast, "yes", serveGroup()},
		otherSides:   {"batch", o.holdfast, "yes", serveGroup("--proxy.cpu-scheduling", "batch")},
	}
	turns, err := takeFreshTurns(ctx, "busy", cs, o.rounds, func(ctx context.Context, d *deployment) (trials []trial, _ error) {
		if err := d.occupyCores(); err != nil {
			return nil, err
		}
		for _, l := range loads {
			l.data, l.keys, l.size = data, keys, size
			t, err := d.sustain(ctx, l, o.duration, o.endpoints)
			if err != nil {
				return nil, err
			}
			trials = append(trials, t)
		}
		return trials, nil
	})
	if err != nil {
		return err
	}
	t := table{caption: "Beside busy cores, as the defaults / the normal policy in all processes / cpu-scheduling batch:",
		header: []string{"load", "requests/s", "p90, ms", "p90 of the defaults, to normal"}}
	p90 := func(t trial) float64 { return millis(t.Result, 90) }
	for i, l := range loads {
		r := nthTrials(turns, i)
		t.add(l.title, r.sideBySide("%.0f", trial.Rate), r.sideBySide("%.2f", p90), spread(r.ratios(peerSide, p90)))
	}
	t.print(w)
	return nil
}

// occupyCores starts an endless loop on each core. Without affinity, the kernel would at times move two of them to one
// core, and leave another to the servers.
func (d *deployment) occupyCores() error {
	var left unix.CPUSet
	err := unix.SchedGetaffinity(0, &left)
	for core := 0; err == nil && left.Count() > 0; core++ {
		if left.IsSet(core) {
			left.Clear(core)
			var one unix.CPUSet
			one.Set(core)
			if err = d.launch("sh", "-c", "while :; do :; done"); err == nil {
				err = unix.SchedSetaffinity(d.lastPID(), &one)
			}
		}
	}
	return err
}
