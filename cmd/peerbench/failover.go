package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/poll"
)

const (
	writers       = 12
	writeInterval = 2 * time.Millisecond // leaves CPU time for the detection of the fault
	clientTimeout = 3 * time.Second      // what the manual recommends
	cutTime       = 2 * time.Second      // longer than the detection time, shorter than clientTimeout
)

// fault is a way for the master to die. Its function gets the master's machine and process.
type fault struct {
	name, title string
	inject      func(ctx context.Context, n network, d *deployment, machine, pid int) error
}

var faults = []fault{
	{"kill", "process killed", func(_ context.Context, _ network, _ *deployment, _, pid int) error {
		return syscall.Kill(pid, syscall.SIGKILL)
	}},
	{"cut", "cut off, then killed", func(ctx context.Context, n network, _ *deployment, machine, pid int) error {
		err := n.cut(machine)
		poll.Sleep(ctx, cutTime)
		return errors.Join(err, syscall.Kill(pid, syscall.SIGKILL), n.heal(machine))
	}},
	{"machine", "machine lost", func(_ context.Context, n network, d *deployment, machine, _ int) error {
		err := n.unplug(machine)
		for _, p := range d.procs {
			if n.hosts(machine, p) {
				killFamily(p)
			}
		}
		return err
	}},
}

// failoverOptions is the command line of peerbench failover.
type failoverOptions struct {
	options
	valkey          string
	systems, faults []string
}

var (
	failoverSystems = []string{"holdfast", "redis", "valkey", "haproxy"}
	faultNames      = []string{"kill", "cut", "machine"}
)

func failoverCommand() *cobra.Command {
	o := &failoverOptions{options: options{server: "redis-server", rounds: 5}}
	cmd := o.command("failover", "Compare what clients notice and lose when the master dies", o.run)
	cmd.Long = cmd.Short + `.

Each system has three machines, which are network namespaces; the host's network is not changed. That needs ip,
nsenter, and root or user namespaces. A system whose program is not on PATH is left out. The faults are:

  kill     the master's process gets SIGKILL
  cut      its machine is cut off from the other two, but not from the clients; after 2 s the process gets
           SIGKILL, and the network heals
  machine  its machine falls silent, with all its processes`
	cmd.Flags().StringVar(&o.valkey, "valkey", "valkey-server", "Valkey's server program")
	cmd.Flags().StringSliceVar(&o.systems, "systems", failoverSystems, "the systems to measure")
	cmd.Flags().StringSliceVar(&o.faults, "faults", faultNames, "the faults to inject")
	return cmd
}

func oneOf(flag string, values, known []string) error {
	for _, v := range values {
		if !slices.Contains(known, v) {
			return fmt.Errorf("--%s: %q is not one of %s", flag, v, strings.Join(known, ", "))
		}
	}
	return nil
}

func (o *failoverOptions) run(ctx context.Context, w io.Writer) error {
	if err := errors.Join(oneOf("systems", o.systems, failoverSystems), oneOf("faults", o.faults, faultNames)); err != nil {
		return err
	}
	if err := o.need(ctx, "ip", "nsenter", "holdfast"); err != nil {
		return err
	}
	if !inNewNamespace() {
		return runInNewNamespace(ctx, w, "failover", "--holdfast", o.holdfast, "--server", o.server, "--valkey", o.valkey,
			"--rounds", itoa(o.rounds), "--systems", strings.Join(o.systems, ","), "--faults", strings.Join(o.faults, ","))
	}
	n, err := newNetwork()
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "- %s\n- %d clients, each with a write every %v and a timeout of %v\n", machine(), writers, writeInterval, clientTimeout)
	cs := o.contenders(ctx, w, n)
	t := table{caption: fmt.Sprintf("Median / highest of %d rounds:", o.rounds), header: []string{"fault", "system", "longest pause, ms",
		"error replies", "lost connections", "unknown outcome", "acknowledged", "acknowledged and lost", "duplicated"}}
	defer t.print(w) // also after a failure
	for _, f := range faults {
		if !slices.Contains(o.faults, f.name) {
			continue
		}
		turns, err := takeFreshTurns(ctx, f.name, cs, o.rounds, func(ctx context.Context, d *deployment) (damage, error) { return d.suffer(ctx, n, f) })
		if err != nil {
			return err
		}
		for i, rounds := range turns {
			t.add(append([]string{f.title, cs[i].title}, damageCells(rounds)...)...)
		}
	}
	return nil
}

// contenders returns the selected systems whose programs run, and prints their versions.
func (o *failoverOptions) contenders(ctx context.Context, w io.Writer, n network) (cs []contender) {
	for _, name := range o.systems {
		c, version := contender{"Holdfast", o.holdfast, "yes", n.serveGroup}, []string{o.holdfast, "version"}
		switch name {
		case "redis":
			c, version = contender{filepath.Base(o.server) + " with Sentinel", o.server, "yes", n.sentinelGroup}, []string{o.server, "--version"}
		case "valkey":
			c, version = contender{filepath.Base(o.valkey) + " with Sentinel", o.valkey, "yes", n.sentinelGroup}, []string{o.valkey, "--version"}
		case "haproxy":
			c, version = contender{"HAProxy, " + filepath.Base(o.server) + " with Sentinel", o.server, "yes", n.haproxyGroup}, []string{"haproxy", "-v"}
		}
		err := o.need(ctx, c.program)
		if err == nil {
			err = printVersion(ctx, w, name, version[0], version[1])
		}
		if err != nil {
			fmt.Fprintf(w, "- left out: %s (%v)\n", c.title, err)
			continue
		}
		cs = append(cs, c)
	}
	return cs
}

// damage is what one fault did to the clients and their writes.
type damage struct {
	pause                       time.Duration // the longest time that any one client went without an acknowledgement
	refusals, disconnections    int64         // error replies; connections that broke or timed out
	unknown, acked, lost, twice int64         // writes
}

// suffer injects f while clients write, waits until all of them are served again, and reads their writes back.
func (d *deployment) suffer(ctx context.Context, n network, f fault) (sum damage, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	master, err := readInfo(d.nodes[0], "default")
	if err != nil {
		return sum, err
	}
	machine := slices.IndexFunc(networkHosts, func(host string) bool { return strings.HasPrefix(d.nodes[0].RemoteAddr().String(), host+":") })
	pid := int(master.Int("process_id"))
	if !slices.Contains(family(d.pids[masterRole][0]), pid) {
		return sum, fmt.Errorf("the master reports the process %d, which is not one of its machine", pid)
	}
	if master["holdfast_read_lease"] != "" && await(ctx, func() error { return errors.Join(d.asks(d.addr()), d.leased()) }) != nil { // the proxy keeps it for 10 s without reads
		return sum, errors.New("the proxy does not get the read lease")
	}
	clients, err := d.startWriters(ctx)
	if err != nil {
		return sum, err
	}
	poll.Sleep(ctx, rand.N(time.Second)) // the fault comes at any moment between two probes of a sentinel
	if err := await(ctx, allWrite(clients), d.replicated); err != nil {
		return sum, err
	}
	if f.name == "machine" {
		defer func() { err = errors.Join(err, n.plug(machine)) }()
	}
	if err := f.inject(ctx, n, d, machine, pid); err != nil {
		return sum, err
	}
	if err := await(ctx, allWrite(clients)); err != nil {
		return sum, err
	}
	return d.assess(ctx, clients)
}

// startWriters starts each client as a load of its own. A common one would report no pause while any client is
// served.
func (d *deployment) startWriters(ctx context.Context) (clients []*load.Verified, _ error) {
	for i := range writers {
		c, err := load.StartVerified(ctx, load.VerifiedOptions{Addrs: d.endpoints, Clients: 1,
			Prefix: "writer-" + itoa(i), Interval: writeInterval, Timeout: clientTimeout, PushOnly: true, Reconnect: d.reconnect})
		if err != nil {
			return nil, err
		}
		clients = append(clients, c)
	}
	return clients, nil
}

// allWrite returns the condition that every client has had some more writes acknowledged.
func allWrite(clients []*load.Verified) func() error {
	var before []int64
	for _, c := range clients {
		before = append(before, c.Written())
	}
	return func() error {
		for i, c := range clients {
			if c.Written() < before[i]+50 {
				return fmt.Errorf("client %d is not served", i)
			}
		}
		return nil
	}
}

// assess stops the clients, and compares their records with the new master's data.
func (d *deployment) assess(ctx context.Context, clients []*load.Verified) (sum damage, err error) {
	for _, c := range clients {
		seen := c.Stop()
		sum.pause = max(sum.pause, seen.WritePause)
		for kind, count := range seen.Errors {
			switch kind {
			case load.KindLost, load.KindTimeout:
				sum.disconnections += count
			case load.KindDial: // their number only reflects how often a client tries
			default:
				sum.refusals += count
			}
		}
	}
	var conn *load.Conn
	if err := await(ctx, func() (err error) { conn, err = d.reconnect(ctx, ""); return err }); err != nil {
		return sum, err
	}
	defer conn.Close()
	for _, c := range clients {
		a, err := c.AuditAt(ctx, conn.RemoteAddr().String())
		if err != nil {
			return sum, err
		}
		sum.unknown, sum.acked, sum.lost, sum.twice = sum.unknown+a.Unknown, sum.acked+a.Acknowledged, sum.lost+a.Lost, sum.twice+a.Doubled
	}
	return sum, nil
}

// damageCells returns the median and the highest value of each column.
func damageCells(rounds []damage) (cells []string) {
	var columns [7][]float64
	for _, r := range rounds {
		for i, v := range [...]int64{r.pause.Milliseconds(), r.refusals, r.disconnections, r.unknown, r.acked, r.lost, r.twice} {
			columns[i] = append(columns[i], float64(v))
		}
	}
	for _, values := range columns {
		cells = append(cells, thousands(median(values))+" / "+thousands(slices.Max(values)))
	}
	return cells
}
