package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
)

func scaleCommand() *cobra.Command {
	o := &serveOptions{options: options{rounds: 5}, duration: 1500 * time.Millisecond}
	return o.command("scale", "Measure the CPU time per request of holdfast serve with ten times the keys, clients and subscribers", o.runScale)
}

// dimension is something that a deployment can have ten times as much of.
type dimension struct {
	name  string
	base  int
	loads func(n int) []sustainedLoad // run one after the other on the same deployment
}

func dimensions() []dimension {
	getAndSet := func(keys, clients int) []sustainedLoad {
		data := stringKeys(keys, 64)
		return []sustainedLoad{
			{title: "GET", op: opGet, keys: keys, clients: clients, data: data},
			{title: "SET", op: opSet, keys: keys, clients: clients, data: data, size: data.size},
		}
	}
	return []dimension{
		{"keys", 100_000, func(n int) []sustainedLoad { return getAndSet(n, defaultClients) }},
		{"clients", defaultClients, func(n int) []sustainedLoad { return getAndSet(100_000, n) }},
		{"subscribers", 10, func(n int) []sustainedLoad {
			return []sustainedLoad{{title: "PUBLISH", op: opPublish, size: 64, subscribers: n}}
		}},
	}
}

func (o *serveOptions) runScale(ctx context.Context, w io.Writer) (failures error) {
	t := table{caption: "CPU of all server processes per request in µs, and its ratio (lowest–highest round):",
		header: []string{"load", "size at 1×", "1×", "10×", "ratio"}}
	for _, dim := range dimensions() {
		turns, err := o.measureDimension(ctx, dim)
		if failures = errors.Join(failures, err); ctx.Err() != nil {
			break
		}
		if err == nil {
			rows := dim.rows(turns)
			t.rows = append(t.rows, rows...)
			printInterim(rows...)
		}
	}
	t.print(w)
	return failures
}

// measureDimension returns the trials by size, round and load. The base size takes the place of the peer.
func (o *serveOptions) measureDimension(ctx context.Context, dim dimension) ([][][]trial, error) {
	var cs []contender
	loads := map[string][]sustainedLoad{}
	for _, n := range []int{peerSide: dim.base, holdfastSide: 10 * dim.base} {
		title := thousands(float64(n))
		cs, loads[title] = append(cs, contender{title, o.holdfast, "yes", serveGroup()}), dim.loads(n)
	}
	return takeFreshTurns(ctx, dim.name, cs, o.rounds, func(ctx context.Context, d *deployment) (trials []trial, _ error) {
		for _, l := range loads[d.title] {
			t, err := d.sustain(ctx, l, o.duration, o.endpoints)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", l.title, err)
			}
			trials = append(trials, t)
		}
		return trials, nil
	})
}

func (dim dimension) rows(turns [][][]trial) (rows [][]string) {
	for i, l := range dim.loads(dim.base) {
		o := nthTrials(turns, i)
		add := func(title string, baseDivisor, tenfoldDivisor int) {
			ratios := o.ratios(peerSide, cpuMicros)
			for round := range ratios {
				ratios[round] *= float64(baseDivisor) / float64(tenfoldDivisor)
			}
			rows = append(rows, []string{title, thousands(float64(dim.base)) + " " + dim.name,
				decimal(medianOf(o[peerSide], cpuMicros) / float64(baseDivisor)),
				decimal(medianOf(o[holdfastSide], cpuMicros) / float64(tenfoldDivisor)), spread(ratios)})
		}
		add(l.title, 1, 1)
		if l.subscribers > 0 {
			add(l.title+", per delivered message", l.subscribers, 10*l.subscribers)
		}
	}
	return rows
}

const channel = "news"

var opPublish = op("PUBLISH " + channel + " __data__")

// audience is the subscribers of the channel.
type audience struct {
	conns    []*load.Conn
	messages atomic.Int64 // received by all of them together
}

// subscribe connects n subscribers to the addresses of o. The caller closes them, also after an error.
func subscribe(ctx context.Context, o load.Options, n int) (*audience, error) {
	a := new(audience)
	for i := range n {
		c, err := load.Dial(ctx, o.Addrs[i%len(o.Addrs)], o.Login)
		if err != nil {
			return a, err
		}
		a.conns = append(a.conns, c)
		if _, err := do(c, "SUBSCRIBE", channel); err != nil {
			return a, err
		}
		c.SetDeadline(time.Time{})
		go func() {
			for _, err := c.Reply(); err == nil; _, err = c.Reply() {
				a.messages.Add(1)
			}
		}()
	}
	return a, nil
}

// received returns nil if the subscribers have received all published messages.
func (a *audience) received(published int64) error {
	if got, want := a.messages.Load(), published*int64(len(a.conns)); got < want {
		return fmt.Errorf("the subscribers have received %d of %d messages", got, want)
	}
	return nil
}

func (a *audience) close() {
	for _, c := range a.conns {
		c.Close()
	}
}
