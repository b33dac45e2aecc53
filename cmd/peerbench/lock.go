package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// underLock lists the functions that a serving master runs while it holds the engine lock, which
// guards all data: a client's batch of commands, and the periodic work. The time in them is measured
// by sampling stacks with perf, so that the node itself need not read the clock.
var underLock = []string{
	"holdfast/backend.(*Node).runBatch",
	"holdfast/backend.(*Node).cronTick",
	"holdfast/backend.(*upkeep).turn",
}

func lockCommand() *cobra.Command {
	o := &compareOptions{options: options{rounds: 5}, duration: 250 * time.Millisecond, patterns: []string{"*-64B", "*-P16", "*-1MB"}, appendonly: []string{"no"}}
	var group bool
	cmd := o.command("lock", "Measure with perf the share of a node's CPU time under the engine lock", func(ctx context.Context, w io.Writer) error {
		if group {
			return o.runLock(ctx, w, (*deployment).holdfastGroup)
		}
		return o.runLock(ctx, w, (*deployment).nodeAlone)
	}, "redis-benchmark", "perf")
	o.loadFlags(cmd.Flags())
	cmd.Flags().BoolVar(&group, "group", false, "measure the master of the default group instead of a node alone")
	return cmd
}

func (o *compareOptions) runLock(ctx context.Context, w io.Writer, l layout) error {
	for _, appendonly := range o.appendonly {
		t, err := o.lockTable(ctx, newContender(o.holdfast, appendonly, l))
		if err != nil {
			return err
		}
		t.print(w)
	}
	return nil
}

func (o *compareOptions) lockTable(ctx context.Context, c contender) (*table, error) {
	d, err := deploy(ctx, c)
	if err != nil {
		return nil, err
	}
	defer d.close()
	defer progress("")
	t := &table{caption: "The engine lock of the master, appendonly " + c.appendonly + "; the ceilings are estimates, in requests/s:",
		header: []string{"load", "CPU per request, µs", "under the lock", "cores it can use", "ceiling, 8 cores", "ceiling, 16 cores"}}
	for _, w := range o.loads {
		progress("%s", w.name)
		cpu, share, err := o.profile(ctx, d, w)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", w.name, err)
		}
		t.add(w.title, decimal(cpu*1e6), fmt.Sprintf("%.0f %%", 100*share), fmt.Sprintf("%.1f", 1/share),
			roughly(ceiling(cpu, share, 8)), roughly(ceiling(cpu, share, 16)))
	}
	return t, nil
}

// ceiling estimates a node's maximum requests/s: the rate at which either all cores are busy or the
// lock on the data is always held. The cpu argument is the CPU seconds per request, and share is the
// fraction of that time spent holding the lock.
func ceiling(cpu, share, cores float64) float64 { return min(cores, 1/share) / cpu }

// roughly formats an estimate with two significant digits.
func roughly(x float64) string {
	unit := math.Pow(10, math.Floor(math.Log10(x))-1)
	return thousands(math.Round(x/unit) * unit)
}

// profile runs workload w and returns the master's CPU seconds per request, and the fraction of that
// time spent holding the engine lock, which guards all data.
func (o *compareOptions) profile(ctx context.Context, d *deployment, w workload) (cpu, share float64, err error) {
	requests, err := d.warmUp(ctx, w, o.duration)
	if err != nil {
		return 0, 0, err
	}
	trials := make([]trial, o.rounds)
	stacks, err := sampleStacks(ctx, d.pids[masterRole][0], filepath.Join(d.dir, "perf.data"), func() (err error) {
		for i := range trials {
			if trials[i], err = d.measure(ctx, w, requests); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return 0, 0, err
	}
	share, err = lockedShare(stacks)
	return medianOf(trials, func(t trial) float64 { return t.cpu[masterRole] }), share, err
}

// sampleStacks profiles a process while f runs, and returns its stacks, separated by empty lines.
func sampleStacks(ctx context.Context, pid int, file string, f func() error) (string, error) {
	// perf records for as long as the command after "--" runs. That shell command prints a line when
	// it starts, and exits when its standard input is closed. Without the explicit :uk, an
	// unprivileged perf would silently omit the time in the kernel.
	cmd := exec.CommandContext(ctx, "perf", "record", "-e", "cpu-clock:uk", "-F", "1999", "-g", "--no-buildid", "--no-bpf-event",
		"-o", file, "-p", itoa(pid), "--", "sh", "-c", "echo; exec cat")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	_, err := bufio.NewReader(out).ReadByte()
	if err == nil {
		err = f()
	}
	in.Close()
	if err := cmd.Wait(); err != nil {
		return "", fmt.Errorf("perf record: %w: %s", err, &stderr)
	}
	if err != nil {
		return "", err
	}
	stacks, err := exec.CommandContext(ctx, "perf", "script", "-i", file, "-F", "ip,sym", "--no-inline").Output()
	if err != nil {
		return "", fmt.Errorf("perf script: %w", err)
	}
	return string(stacks), nil
}

// lockedShare returns the fraction of perf's stack samples that were taken with the engine lock held,
// that is, that contain a function listed in underLock.
func lockedShare(stacks string) (float64, error) {
	var locked, all float64
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		frames := strings.Fields(stack)
		if len(frames) > 0 {
			all++
		}
		if slices.ContainsFunc(frames, func(f string) bool { return slices.Contains(underLock, f) }) {
			locked++
		}
	}
	if locked == 0 {
		return 0, fmt.Errorf("none of %.0f samples is in %s; use a program with a symbol table, or a longer --duration", all, underLock[0])
	}
	return locked / all, nil
}
