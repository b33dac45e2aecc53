package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

var (
	seeds    = flag.String("seeds", "", "the seeds to run: `N or FIRST-LAST`")
	only     = flag.String("only", "", "let only the events with these `numbers` happen, separated by commas")
	match    = flag.String("match", "", "run only the seeds whose plan has these `phrases`, separated by commas")
	logs     = flag.Bool("logs", false, "print the log of every seed")
	brief    = flag.Bool("brief", false, "do not shrink the first violation, nor print its log")
	requests = flag.Bool("requests", false, "add the requests of the clients to the log")
	packets  = flag.Bool("packets", false, "add the content of all packets to the log")
)

func TestSeeds(t *testing.T) {
	testkit.Slow(t)
	p := build(t, "day", readPlanted(t, *planted).Edit...)
	var total cost
	days := 0
	for o := range p.tryAll(trials(t, "1-4", *match)) {
		days++
		total = cost{total.seconds + o.seconds, total.masterChanges + o.masterChanges, total.requests + o.requests,
			total.leases + o.leases, total.recalls + o.recalls, total.joins + o.joins,
			total.comparisons + o.comparisons, total.repairs + o.repairs, total.cpu + o.cpu}
		explain := o.violation != "" && !t.Failed() && !*brief
		if explain && o.only == "" {
			o = p.shrink(o)
		}
		if explain || *logs {
			fmt.Print(o.log)
		}
		if o.violation != "" {
			t.Error(o.report())
		}
	}
	if days == 0 {
		t.Fatalf("no seed's plan has %q", *match)
	}
	t.Logf("%d seeds: %.2f simulated hours, %d changes of master, %d requests, %d read leases, %d recalls, %d joins, %d comparisons, %d repairs, %v of CPU",
		days, float64(total.seconds)/3600, total.masterChanges, total.requests, total.leases, total.recalls, total.joins,
		total.comparisons, total.repairs, total.cpu.Round(time.Second))
}

// TestReplay runs each seed three times, and compares the logs, which end with a hash of all packets.
func TestReplay(t *testing.T) {
	testkit.Slow(t)
	p := build(t, "day")
	if !p.replayable {
		testkit.Require(t, "replay", errors.New("the overlay was written for another version of Go"))
	}
	var thrice []trial
	for _, one := range trials(t, "5", *match) {
		thrice = append(thrice, one, one, one)
	}
	var first outcome
	for o := range p.tryAll(thrice) {
		switch {
		case o.trace == "":
			t.Error(o.report())
		case first.log == "" || o.seed != first.seed:
			first = o
		case o.log != first.log:
			t.Errorf("seed %d has two courses:\n%s", o.seed, firstDifference(first.log, o.log))
		}
	}
	if first.log == "" {
		t.Error("no seed has run to its end")
	}
}

func firstDifference(a, b string) string {
	for {
		lineA, restA, _ := strings.Cut(a, "\n")
		lineB, restB, _ := strings.Cut(b, "\n")
		if a, b = restA, restB; lineA != lineB || a == b {
			return lineA + "\n" + lineB
		}
	}
}

// trials returns a trial for each seed of the flag, or of the given default.
func trials(t *testing.T, usual, phrases string) (all []trial) {
	from, to, _ := strings.Cut(cmp.Or(*seeds, usual), "-")
	first, errFirst := strconv.Atoi(from)
	last, errLast := strconv.Atoi(cmp.Or(to, from))
	if errFirst != nil || errLast != nil || last < first {
		t.Fatalf("-seeds %s: give a number, or a range such as 1-200", *seeds)
	}
	for seed := first; seed <= last; seed++ {
		all = append(all, trial{seed, *only, phrases})
	}
	return all
}

// tryAll yields the outcomes of the matching seeds in order. It runs as many trials at once as go test -parallel says.
func (p program) tryAll(all []trial) iter.Seq[outcome] {
	parallel := flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int)
	return func(yield func(outcome) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		slots := make(chan struct{}, parallel)
		var pending []chan outcome
		for rest := all; len(rest)+len(pending) > 0; {
			var next chan outcome
			var free chan struct{}
			if len(pending) > 0 {
				next = pending[0]
			}
			if len(rest) > 0 {
				free = slots
			}
			select {
			case free <- struct{}{}:
				t, result := rest[0], make(chan outcome, 1)
				rest, pending = rest[1:], append(pending, result)
				running.Go(func() { result <- p.try(t); <-slots })
			case o := <-next:
				if pending = pending[1:]; !o.skipped() && !yield(o) {
					return
				}
			}
		}
	}
}
