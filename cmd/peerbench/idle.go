package main

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/poll"
)

func idleCommand() *cobra.Command {
	o := &compareOptions{options: options{rounds: 5}, duration: 2 * time.Second, appendonly: []string{"yes"}}
	cmd := o.command("idle", "Measure the CPU time of the default group without clients", o.runIdle)
	cmd.Flags().StringVar(&o.released, "released", "", "another holdfast program, whose group runs at the same time")
	return cmd
}

func (o *compareOptions) runIdle(ctx context.Context, w io.Writer) error {
	c := comparison{contenders: []contender{newContender(o.holdfast, o.appendonly[0], (*deployment).holdfastGroup)}}
	if o.released != "" {
		c.contenders = append(c.contenders, newContender(o.released, o.appendonly[0], (*deployment).holdfastGroup))
	}
	defer c.stop()
	if err := c.start(ctx); err != nil {
		return err
	}
	var rounds [][]usage
	for range 1 + o.rounds {
		used, err := usageDuring(c.running, func() error { poll.Sleep(ctx, o.duration); return ctx.Err() })
		if err != nil {
			return err
		}
		rounds = append(rounds, used)
	}
	rounds = rounds[1:] // drop the first round, which includes the end of the startup
	t := table{caption: "CPU of an idle group, % of one core:", header: []string{"program", "total", "three nodes", "three sentinels", "proxy"}}
	for i, name := range []string{"Holdfast", "released"}[:len(c.running)] {
		var u usage
		for r := range roleCount {
			u[r] = 100 * medianOf(rounds, func(used []usage) float64 { return used[i][r] }) / o.duration.Seconds()
		}
		t.add(name, decimal(u.total()), decimal(u[masterRole]+u[replicaRole]), decimal(u[sentinelRole]), decimal(u[proxyRole]))
	}
	t.print(w)
	return nil
}
