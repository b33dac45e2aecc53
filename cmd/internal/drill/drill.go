package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
)

// Options configures a drill: a series of runs, each of which injects one fault into a group under
// load.
type Options struct {
	Dir      string      // directory of the running group
	Machine  *Machine    // nil if that is a group of `holdfast up`
	Remote   *Remote     // if not nil, the group has no directory here
	Access   view.Access // credentials and TLS settings for connecting to the group's nodes, sentinels and proxies
	Endpoint string      // where to send the load; "": to all proxies
	Fault    string      // name of the fault to inject; see Faults
	Writers  int         // number of client connections that generate load
	Reads    float64
	Pipeline int
	Runs     int
	Duration time.Duration // how long to generate load before the fault, and again after recovery
	Deadline time.Duration // maximum wait for a healthy group, before and after the fault; 0: 60 s

	Waits func(missing error) // if not nil, called at most once per run when the group is unhealthy before the fault
}

// Outcome holds the results of one drill run, which injects one fault. Durations are in milliseconds.
type Outcome struct {
	Run       int              `json:"run"`
	Target    string           `json:"target"`
	Pause     float64          `json:"pause_ms"`      // longest time without a successful write
	ReadPause float64          `json:"read_pause_ms"` // longest time without a successful read
	Slowest   float64          `json:"slowest_write_ms"`
	Serving   float64          `json:"serving_ms"` // from the fault until the group served again
	Whole     float64          `json:"whole_ms"`   // from the fault until all components had recovered
	Writes    int64            `json:"writes"`
	Reads     int64            `json:"reads"`
	Errors    map[string]int64 `json:"errors"`
	Worst     int64            `json:"most_errors_of_a_connection"`

	Acknowledged   int64    `json:"acknowledged"`
	Lost           int64    `json:"lost"`
	Doubled        int64    `json:"doubled"`
	Unknown        int64    `json:"unknown"`
	UnknownApplied int64    `json:"unknown_applied"`
	RefusedApplied int64    `json:"refused_applied"`
	Reordered      int64    `json:"reordered"`
	Stale          int64    `json:"stale_reads"`
	Examples       []string `json:"examples,omitempty"`
}

// Clean reports whether the run had no lost, duplicated or reordered writes, no refused writes that
// took effect, and no stale reads.
func (o *Outcome) Clean() bool {
	return o.Lost+o.Doubled+o.RefusedApplied+o.Reordered+o.Stale == 0
}

// ErrDirty means that a run found a consistency violation, such as a lost write (see Outcome.Clean).
var ErrDirty = errors.New("writes were lost, duplicated or reordered")

// Run injects the fault o.Runs times, calls report after each run, and returns all outcomes. The error
// is ErrDirty if a run found a consistency violation, or else the reason for stopping early.
func Run(ctx context.Context, o Options, report func(*Outcome)) ([]*Outcome, error) {
	fault, err := Find(o.Fault)
	if err != nil {
		return nil, err
	}
	if o.Writers < 1 || o.Runs < 1 || o.Reads < 0 || o.Reads > 1 {
		return nil, fmt.Errorf("drill: invalid load: %d writers, %d runs, read share %v; writers and runs must be at least 1, and the read share between 0 and 1", o.Writers, o.Runs, o.Reads)
	}
	if o.Deadline == 0 {
		o.Deadline = time.Minute
	}
	if o.Remote != nil {
		if fault, err = remoteForm(fault); err != nil {
			return nil, err
		}
	}
	g := &group{dir: o.Dir, machine: o.Machine, remote: o.Remote}
	if _, err := g.state(); err != nil {
		return nil, err
	}
	ctx = view.WithAccess(ctx, o.Access)
	var all []*Outcome
	for i := range o.Runs {
		d := &run{Options: o, group: g, fault: fault}
		outcome, err := d.run(ctx, i+1)
		if err != nil {
			return all, fmt.Errorf("run %d of %d: %w", i+1, o.Runs, err)
		}
		all = append(all, outcome)
		report(outcome)
	}
	for _, outcome := range all {
		if !outcome.Clean() {
			return all, ErrDirty
		}
	}
	return all, nil
}

// run holds the state of one drill run.
type run struct {
	Options
	group *group
	fault *Fault
	load  *load.Verified
}

func (d *run) run(ctx context.Context, number int) (*Outcome, error) {
	if err := d.await(ctx, d.wholeOrTell()); err != nil {
		return nil, fmt.Errorf("before the fault, %w; a drill needs every component: see `holdfast status`", err)
	}
	if err := d.startLoad(ctx, number); err != nil {
		return nil, err
	}
	defer d.load.Stop()
	if !poll.Sleep(ctx, d.Duration) {
		return nil, ctx.Err()
	}
	out := &Outcome{Run: number}
	if err := d.strikeAndHeal(ctx, out); errors.Is(err, errElsewhere) { // nothing was struck, so the keys show nothing
		d.load.Stop()
		ctx, cancel := context.WithTimeout(ctx, d.Deadline)
		defer cancel()
		return nil, errors.Join(err, d.load.Clean(ctx))
	} else if err != nil {
		return nil, err
	}
	if !poll.Sleep(ctx, d.Duration) {
		return nil, ctx.Err()
	}
	out.saw(d.load.Stop())
	return out, d.audit(ctx, out)
}

// tellAfter is how long a drill waits for a healthy group before it tells the user what is missing. A
// normal startup takes less time, and so causes no message.
const tellAfter = 2 * time.Second

// wholeOrTell returns a function that checks whether the group is healthy. If the group is still
// unhealthy after tellAfter, the function passes the reason to d.Waits, once.
func (d *run) wholeOrTell() func(context.Context) error {
	began, told := time.Now(), d.Waits == nil
	return func(ctx context.Context) error {
		err := d.group.whole(ctx)
		if err != nil && !told && time.Since(began) > tellAfter {
			told = true
			d.Waits(err)
		}
		return err
	}
}

func (d *run) startLoad(ctx context.Context, number int) error {
	proxies, err := d.group.proxies()
	if err != nil {
		return err
	}
	if d.Endpoint != "" {
		if own, err := replicationID(ctx, d.Endpoint); err != nil {
			return err
		} else if group, err := replicationID(ctx, proxies[0]); err != nil || own != group {
			return cmp.Or(err, fmt.Errorf("%s is no endpoint of the group in %s, the only one that this drill can strike", d.Endpoint, cmp.Or(d.Dir, "this container")))
		}
		proxies = []string{d.Endpoint}
	}
	if strings.HasPrefix(view.TryWrite(ctx, proxies[0]), "READONLY ") {
		return errors.New("a drill verifies its own writes, and this group is a standby or fenced: run it at the primary")
	}
	a := d.Access.For(proxies[0])
	d.load, err = load.StartVerified(ctx, load.VerifiedOptions{
		Login: load.Login{User: cmp.Or(a.Nodes.User, protocol.GroupUser), Password: a.Nodes.Password, TLS: a.TLS}, Addrs: proxies, Clients: d.Writers, Pipeline: d.Pipeline, Reads: d.Reads,
		Prefix: fmt.Sprintf("holdfast:drill:%d:%d:%d", os.Getpid(), time.Now().UnixMilli(), number),
	})
	return err
}

// replicationID identifies the data behind the endpoint at addr.
func replicationID(ctx context.Context, addr string) (string, error) {
	conn, err := view.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	info, err := view.InfoOf(ctx, conn, "INFO", "replication")
	return info["master_replid"], err
}

// strikeAndHeal injects the fault, waits until the group serves again, and then until it is healthy.
func (d *run) strikeAndHeal(ctx context.Context, out *Outcome) error {
	var s *strike
	var struck time.Time
	// A failed injection has no effect and is retried: there may be no leader to kill yet, or a switchover
	// may be refused.
	var failed error
	err := d.await(ctx, func(ctx context.Context) error {
		struck = time.Now()
		if s, failed = d.fault.strike(ctx, d.group); errors.Is(failed, errElsewhere) {
			return nil // waiting would not help
		}
		return failed
	})
	if err := cmp.Or(err, failed); err != nil {
		return fmt.Errorf("%s: %w", d.fault.Name, err)
	}
	defer s.undo()
	out.Target = s.target
	if err := d.await(ctx, s.serving); err != nil {
		return fmt.Errorf("after %s of %s, %w", d.fault.Name, s.target, err)
	}
	if err := d.awaitWrites(ctx); err != nil {
		return fmt.Errorf("after %s of %s, %w", d.fault.Name, s.target, err)
	}
	out.Serving = milliseconds(time.Since(struck))
	s.undo()
	if err := d.await(ctx, d.group.whole); err != nil {
		return fmt.Errorf("after %s of %s, %w", d.fault.Name, s.target, err)
	}
	out.Whole = milliseconds(time.Since(struck))
	return nil
}

// awaitWrites waits until further writes succeed.
func (d *run) awaitWrites(ctx context.Context) error {
	before := d.load.Written()
	return d.await(ctx, func(context.Context) error {
		if d.load.Written() == before {
			return errors.New("no write succeeds for the drill's test clients")
		}
		return nil
	})
}

// await polls a condition until it holds. At the deadline it returns the condition's last error.
func (d *run) await(ctx context.Context, check func(context.Context) error) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, d.Deadline)
	defer cancel()
	if err := poll.Until(ctx, 50*time.Millisecond, func() error { return check(ctx) }); err != nil {
		return fmt.Errorf("the group is not healthy after %v: %w", time.Since(began).Round(time.Second), err)
	}
	return nil
}

func (d *run) audit(ctx context.Context, out *Outcome) error {
	ctx, cancel := context.WithTimeout(ctx, d.Deadline)
	defer cancel()
	a, err := d.load.Audit(ctx)
	if err != nil {
		return fmt.Errorf("reading everything back to check for lost writes: %w", err)
	}
	out.found(a)
	if !a.Clean() {
		return nil // the audit found violations, so keep the drill's keys for inspection
	}
	if err := d.load.Clean(ctx); err != nil {
		return fmt.Errorf("deleting the drill's keys: %w", err)
	}
	return nil
}

func (o *Outcome) saw(r *load.VerifiedResult) {
	o.Pause, o.ReadPause = milliseconds(r.WritePause), milliseconds(r.ReadPause)
	o.Slowest = milliseconds(r.Slowest)
	o.Writes, o.Reads = r.Writes, r.Reads
	o.Errors, o.Worst = r.Errors, r.WorstClient
}

func (o *Outcome) found(a *load.Audit) {
	o.Acknowledged, o.Lost, o.Doubled = a.Acknowledged, a.Lost, a.Doubled
	o.Unknown, o.UnknownApplied, o.RefusedApplied = a.Unknown, a.UnknownApplied, a.RefusedApplied
	o.Reordered, o.Stale, o.Examples = a.Reordered, a.Stale, a.Examples
}

func milliseconds(d time.Duration) float64 {
	return float64(d.Round(100*time.Microsecond)) / float64(time.Millisecond)
}
