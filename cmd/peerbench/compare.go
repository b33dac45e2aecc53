package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// trial is one measurement of one workload on one deployment.
type trial struct {
	*load.Result
	cpu usage // CPU seconds per request

	atReplicas float64 // the share of the keyspace hits that replicas had

	// Set by deployment.sustain.
	busiest float64 // CPU seconds per request of the process that used most
	written float64 // bytes written to disk per request
	memory  int64   // the highest sample of the proportional set size of all processes, in bytes
}

// runTrial calls send, and divides the CPU time that the deployments use meanwhile among its requests.
func runTrial(send func() (*load.Result, error), ds ...*deployment) (t trial, _ error) {
	used, err := usageDuring(ds, func() (err error) {
		t.Result, err = send()
		return err
	})
	for _, u := range used {
		for r := range roleCount {
			t.cpu[r] += u[r] / float64(t.Succeeded)
		}
	}
	return t, err
}

// figure extracts one number from a trial.
type figure func(trial) float64

func cpuMicros(t trial) float64 { return t.cpu.total() * 1e6 }

// Indexes of the compared systems in comparison.contenders and in an outcome.
const (
	peerSide = iota
	holdfastSide
	otherSides // the first of any further systems, such as the program of --released
)

// outcome holds the measurements of one workload, indexed by compared system and then by round.
type outcome [][]trial

// ratio compares Holdfast with the system o[side]. For each round it divides Holdfast's value of
// metric f by that system's value, and it returns the median. The trials of a round run back to back,
// so a change in the machine's speed cancels out.
func (o outcome) ratio(side int, f figure) float64 { return median(o.ratios(side, f)) }

func (o outcome) ratios(side int, f figure) (all []float64) {
	for round, t := range o[holdfastSide] {
		all = append(all, f(t)/f(o[side][round]))
	}
	return all
}

// comparison runs workloads on the systems that are compared. The systems take turns: each is measured
// once per round.
type comparison struct {
	contenders []contender
	rounds     int
	duration   time.Duration // approximate length of one trial
	running    []*deployment
}

// run measures each workload and returns the outcomes by workload name. If a workload fails, run omits
// its outcome, restarts the compared systems and continues with the next workload. It returns all
// failures at the end.
func (c *comparison) run(ctx context.Context, loads []workload) (map[string]outcome, error) {
	defer c.stop()
	outcomes := map[string]outcome{}
	var failures error
	for _, w := range loads {
		if err := c.start(ctx); err != nil {
			return outcomes, errors.Join(failures, err)
		}
		o, err := c.measure(ctx, w)
		if err != nil {
			failures = errors.Join(failures, err)
			c.stop()
			continue
		}
		outcomes[w.name] = o
	}
	return outcomes, failures
}

// start starts each of the compared systems that is not running yet.
func (c *comparison) start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, next := range c.contenders[len(c.running):] {
		d, err := deploy(ctx, next)
		if err != nil {
			return err
		}
		c.running = append(c.running, d)
	}
	return nil
}

func (c *comparison) stop() {
	for _, d := range c.running {
		d.close()
	}
	c.running = nil
}

func (c *comparison) measure(ctx context.Context, w workload) (o outcome, err error) {
	requests := make([]int, len(c.running))
	for i, d := range c.running {
		if requests[i], err = d.warmUp(ctx, w, c.duration); err != nil {
			return nil, fmt.Errorf("%s, warm-up, %s: %w", w.name, d.title, err)
		}
	}
	return takeTurns(w.name, c.contenders, c.rounds, func(i int) (trial, error) {
		t, err := c.undisturbed(ctx, i, w, requests[i])
		if err == nil {
			requests[i] = w.requestsFor(c.duration, t)
		}
		return t, err
	})
}

// undisturbed measures the system with index i. It tries up to three times to get a trial during which
// the other systems were idle, since they compete for the CPU.
func (c *comparison) undisturbed(ctx context.Context, i int, w workload, requests int) (t trial, err error) {
	others := slices.Concat(c.running[:i], c.running[i+1:])
	for range 3 {
		busy, err := busyDuring(others, func() (err error) {
			t, err = c.running[i].measure(ctx, w, requests)
			return err
		})
		if err != nil || !busy {
			return t, err
		}
	}
	fmt.Fprintf(os.Stderr, "\nwarning: %s: another system was busy during a trial of %s\n", w.name, c.running[i].title)
	return t, nil
}

// requestsFor returns how many requests take the given time at the rate of an earlier trial.
func (w workload) requestsFor(duration time.Duration, earlier trial) int {
	return max(w.warmup, int(earlier.Rate()*duration.Seconds()))
}

// warmUp prepares d for w and returns the number of requests for a trial of the given duration.
func (d *deployment) warmUp(ctx context.Context, w workload, duration time.Duration) (requests int, err error) {
	if err := d.fill(ctx, w.data); err != nil {
		return 0, err
	}
	t, err := d.measure(ctx, w, w.warmup)
	if err != nil {
		return 0, err
	}
	return w.requestsFor(duration, t), nil
}

// measure runs one trial of w. The measured CPU time includes background work after the last reply,
// such as replication and rewrites of the append-only file.
func (d *deployment) measure(ctx context.Context, w workload, requests int) (t trial, err error) {
	// The timeout grows by one second for every w.warmup requests. That is far more than they need, so
	// only a stuck system reaches the timeout.
	ctx, cancel := context.WithTimeout(ctx, 2*patience+time.Duration(requests/w.warmup)*time.Second)
	defer cancel()
	before, err := d.info("default")
	if err != nil {
		return t, err
	}
	var after []resp.Info
	t, err = runTrial(func() (*load.Result, error) {
		res, err := w.send(ctx, d.port, w.data, requests)
		if err != nil {
			return nil, err
		}
		if after, err = d.info("default"); err != nil {
			return nil, err
		}
		if err := checkTrial(before, after); err != nil {
			return nil, err
		}
		return res, d.settle(ctx, w.writes)
	}, d)
	if err == nil {
		t.atReplicas = replicasShare(before, after)
	}
	return t, err
}

// checkTrial compares the nodes' INFO from before and after a trial. It returns an error if the trial
// is invalid: the master was replaced or stopped waiting for replicas, a read missed its key, or a
// full resync occurred.
func checkTrial(before, after []resp.Info) error {
	if after[0]["role"] != "master" {
		return errors.New("the master was replaced during the measurement, so the result is invalid")
	}
	if unconfirmed(after) {
		return errUnconfirmed
	}
	for _, field := range []string{"keyspace_misses", "sync_full"} {
		if n := sumOf(after, field) - sumOf(before, field); n != 0 {
			return fmt.Errorf("%s rose by %d in the nodes' INFO during the measurement, so the result is invalid", field, n)
		}
	}
	return nil
}
