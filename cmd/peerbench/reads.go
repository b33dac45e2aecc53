package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/poll"
)

func readsCommand() *cobra.Command {
	o := &serveOptions{options: options{server: "redis-server", rounds: 5}, duration: time.Second, endpoints: 1}
	cmd := o.options.command("reads", "Measure what the replicas and the read lease gain, and what the lease costs a writer", o.runReads)
	cmd.Long = cmd.Short + ".\n\nIt needs root, the cgroup controller cpu, /dev/net/tun, ip and nsenter. The host's network is not changed."
	cmd.Flags().DurationVar(&o.duration, "duration", o.duration, "length of one measurement")
	cmd.Flags().StringVar(&o.released, "released", "", "another holdfast program to compare with")
	return cmd
}

func (o *serveOptions) runReads(ctx context.Context, w io.Writer) error {
	if err := cmp.Or(o.check(ctx), o.need(ctx, "ip", "nsenter")); err != nil {
		return err
	}
	if !inNewNamespace() {
		return runInNewNamespace(ctx, w, "reads", "--holdfast", o.holdfast, "--released", o.released, "--server", o.server,
			"--rounds", itoa(o.rounds), "--duration", o.duration.String())
	}
	o.haproxy = false
	n, err := newDelayedNetwork(time.Millisecond)
	if err := cmp.Or(err, o.describe(ctx, w)); err != nil {
		return err
	}
	return errors.Join(o.compareOffload(ctx, w), o.compareDistant(ctx, w, n))
}

// beside returns the peer, and then each build of Holdfast with the layout l.
func (o *serveOptions) beside(peer contender, l layout) []contender {
	cs := []contender{peerSide: peer, holdfastSide: {"Holdfast", o.holdfast, "yes", l}}
	if o.released != "" {
		cs = append(cs, contender{"released build", o.released, "yes", l})
	}
	return cs
}

func smallGets(clients, depth int) sustainedLoad {
	const keys = 10_000
	return sustainedLoad{op: opGet, keys: keys, data: stringKeys(keys, 64), clients: clients, depth: depth}
}

// offloads lists the loads of compareOffload. The nodes are limited after the first. Those that end the lease come last.
var offloads = []struct {
	title            string
	depth, endpoints int
}{
	{"unlimited nodes", 1, 1},
	{"limited nodes", 1, 1},
	{"limited nodes, depth 16", 16, 1},
	{"limited nodes, three proxies", 1, 3},
	{"limited nodes, three proxies, depth 16", 16, 3},
}

func (o *serveOptions) compareOffload(ctx context.Context, w io.Writer) error {
	cs := o.beside(contender{"read-policy master", o.holdfast, "yes", serveGroup("--proxy.read-policy", "master")}, serveGroup())
	turns, err := takeFreshTurns(ctx, "offload", cs, o.rounds, func(ctx context.Context, d *deployment) (trials []trial, _ error) {
		if err := d.prepare(ctx, smallGets(1, 1)); err != nil {
			return nil, err
		}
		for i, l := range offloads {
			gets := smallGets(defaultClients, l.depth)
			if _, err := d.sustain(ctx, gets, 500*time.Millisecond, l.endpoints); err != nil { // the proxies find the limit
				return nil, err
			}
			t, err := d.sustain(ctx, gets, o.duration, l.endpoints)
			if err == nil && i == 0 {
				err = d.limitNodes()
			}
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
	t := table{caption: "GET by 50 clients at a replica's machine, or at three proxies. A limited node has a tenth of a core.",
		header: []string{"load", "system", "requests/s", "at replicas", "to read-policy master"}}
	for i, l := range offloads {
		all := nthTrials(turns, i)
		for side, trials := range all {
			t.add(l.title, cs[side].title, thousands(medianOf(trials, trial.Rate)),
				fmt.Sprintf("%.0f %%", medianOf(trials, func(t trial) float64 { return 100 * t.atReplicas })),
				spread(outcome{all[peerSide], trials}.ratios(peerSide, trial.Rate)))
		}
	}
	t.print(w)
	return nil
}

// limitNodes gives each node a tenth of a core. The nodes are then the limit, as when proxies have cores of their own.
func (d *deployment) limitNodes() error {
	root, settings := "/sys/fs/cgroup", [][2]string{{"cpu.max", "2000 20000"}}
	if _, err := os.Stat(root + "/cpu/cpu.cfs_quota_us"); err == nil { // version 1
		root, settings = root+"/cpu", [][2]string{{"cpu.cfs_period_us", "20000"}, {"cpu.cfs_quota_us", "2000"}}
	}
	infos, err := d.info("server")
	for _, in := range infos {
		group, err := os.MkdirTemp(root, "peerbench-")
		if err != nil {
			return fmt.Errorf("create a cgroup, which needs root: %w", err)
		}
		d.cgroups = append(d.cgroups, group)
		for _, s := range append(settings, [2]string{"cgroup.procs", in["process_id"]}) {
			if err := os.WriteFile(filepath.Join(group, s[0]), []byte(s[1]), 0); err != nil {
				return err
			}
		}
	}
	return err
}

// distantTimes names the results of timeDistant. A system without a read lease has only the first two.
var distantTimes = []string{"GET", "SET", "first SET, healthy holder", "first SET, frozen holder"}

func (o *serveOptions) compareDistant(ctx context.Context, w io.Writer, n network) error {
	cs := o.beside(contender{"server asked directly", o.server, "yes", n.serverAlone}, func(d *deployment, ctx context.Context) error {
		if err := n.startMachines(ctx, d); err != nil {
			return err
		}
		return d.addMachines(ctx, networkHosts, nodePort)
	})
	turns, err := takeFreshTurns(ctx, "distance", cs, o.rounds, o.timeDistant)
	if err != nil {
		return err
	}
	t := table{caption: "One client's wait in ms, with 1 ms each way between all hosts. GET is at one replica's machine, and SET at the other's.",
		header: slices.Concat([]string{"system", "GET, to the server"}, distantTimes)}
	for side, rounds := range turns {
		cells := make([][]float64, 1+len(distantTimes))
		for round, times := range rounds {
			for i, x := range append([]float64{times[0] / turns[peerSide][round][0]}, times...) {
				cells[i] = append(cells[i], x)
			}
		}
		row := []string{cs[side].title}
		for _, cell := range cells {
			if len(cell) == 0 {
				row = append(row, "–")
			} else if len(cell) < o.rounds {
				row = append(row, fmt.Sprintf("no lease in %d of %d rounds", o.rounds-len(cell), o.rounds))
			} else {
				row = append(row, spread(cell))
			}
		}
		t.add(row...)
	}
	t.print(w)
	return nil
}

// serverAlone is the layout of one server. It waits for no replica, so replicas would not change a client's wait.
func (n network) serverAlone(d *deployment, ctx context.Context) error {
	d.endpoints = []string{machineAddr(0, nodePort)}
	if err := n.launch(d, 0, "--dir", d.dir, "--protected-mode", "no", "--appendonly", d.appendonly); err != nil {
		return err
	}
	return await(ctx, func() error { return d.addNode(ctx, d.addr(), d.lastPID()) })
}

// timeDistant returns the distantTimes in ms.
func (o *serveOptions) timeDistant(ctx context.Context, d *deployment) ([]float64, error) {
	if err := d.prepare(ctx, smallGets(1, 1)); err != nil {
		return nil, err
	}
	gets, err := d.sustain(ctx, smallGets(1, 1), o.duration, 1)
	if err != nil {
		return nil, err
	}
	leases := d.leased() == nil
	writer, err := load.Dial(ctx, d.endpoints[1%len(d.endpoints)], d.login)
	if err != nil {
		return nil, err
	}
	defer writer.Close()
	write := func() float64 {
		began := time.Now()
		if err == nil {
			_, err = do(writer, "SET", "written", "1")
		}
		return time.Since(began).Seconds() * 1e3
	}
	var ordinary []float64
	for range 21 {
		ordinary = append(ordinary, write())
	}
	times := []float64{millis(gets.Result, 50), median(ordinary)}
	if leases && d.awaitLease(ctx) {
		if times = append(times, write()); d.awaitLease(ctx) {
			holder := d.procs[(d.master+1)%len(d.procs)].PID
			err = cmp.Or(err, signalProxy(holder, syscall.SIGSTOP))
			times = append(times, write())
			err = cmp.Or(err, signalProxy(holder, syscall.SIGCONT))
		}
	}
	return times, err
}

// signalProxy signals the proxy among the children of holdfast serve.
func signalProxy(serve int, signal syscall.Signal) error {
	for _, pid := range family(serve) {
		if words, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); strings.Contains(string(words), "\x00proxy\x00") {
			return syscall.Kill(pid, signal)
		}
	}
	return errors.New("found no proxy to freeze")
}

// prepare puts the endpoint of the master's machine last, since the floating address avoids that machine. For a load that
// reads, it writes the data and lets the first endpoint get the read lease, which the checks of the start have delayed.
// It is called once.
func (d *deployment) prepare(ctx context.Context, l sustainedLoad) error {
	if len(d.endpoints) < 2 {
		return nil
	}
	d.endpoints = slices.Concat(d.endpoints[d.master+1:], d.endpoints[:d.master+1])
	err := d.fill(ctx, l.data)
	if err == nil && l.data != (dataset{}) {
		d.awaitLease(ctx)
	}
	return err
}

// awaitLease reads at the first endpoint until the master has granted a read lease. It returns false if that is overdue.
func (d *deployment) awaitLease(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 3500*time.Millisecond)
	defer cancel()
	return poll.Until(ctx, 10*time.Millisecond, func() error { return cmp.Or(d.asks(d.addr()), d.leased()) }) == nil
}

// leased returns nil if a proxy has the read lease.
func (d *deployment) leased() error {
	in, err := readInfo(d.nodes[0], "replication")
	if in["holdfast_read_lease"] != "1" {
		return cmp.Or(err, errors.New("no proxy has the read lease"))
	}
	return nil
}
