package sessions

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
)

// Failed reports whether the server under test differed from the reference Redis server in a way that
// Exceptions does not permit.
func (r *Result) Failed() bool { return r.failure != nil }

// Summary describes the failure in one line.
func (r *Result) Summary() string { return fmt.Sprintf("session %d, %v", r.script.seed, r.failure) }

// Transcript prints the requests, events and replies of a failed session up to the failure.
func (r *Result) Transcript() string {
	var b strings.Builder
	if r.script.kind == Group {
		for conn, at := range r.script.proxies {
			fmt.Fprintf(&b, "%s at proxy %d; ", role(conn), at)
		}
		b.WriteString("\n")
	}
	for i, s := range r.script.steps[:r.failure.step+1] {
		switch s.op {
		case opBeginEvent:
			fmt.Fprintf(&b, "%3d ---- %s begins\n", i, s.event)
		case opEndEvent:
			fmt.Fprintf(&b, "%3d ---- %s is over\n", i, s.event)
		}
		for _, req := range s.requests {
			fmt.Fprintf(&b, "%3d %-8s > %s\n", i, s.role, req)
		}
		for _, e := range r.got {
			if e.step == i {
				fmt.Fprintf(&b, "%3d %-8s < %s\n", i, e.role, e.text)
			}
		}
	}
	return b.String()
}

// Report adds up the results of rounds. It is safe for concurrent use.
type Report struct {
	mu                         sync.Mutex
	sessions, failed, compared int
	equalSessions              int // sessions without any difference, not even a permitted one
	differences                int // permitted or not
	events                     map[Event]int
	exceptions                 map[string]int
	coverage                   map[string]map[Event]int // sessions by feature and event
}

// NewReport returns an empty report.
func NewReport() *Report {
	return &Report{events: map[Event]int{}, exceptions: map[string]int{}, coverage: map[string]map[Event]int{}}
}

// Add adds the results of one round to the report. The setup argument names the endpoint's
// configuration, which gets its own row in the coverage table.
func (r *Report) Add(setup string, events []Event, results []Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range events {
		r.events[e]++
		r.cover(cell{"set-up: " + setup, e}, len(results))
	}
	for _, result := range results {
		r.sessions++
		r.compared += len(result.got)
		if result.Failed() {
			r.failed++
			r.differences++
		} else if len(result.exceptions) == 0 {
			r.equalSessions++
		}
		r.differences += len(result.exceptions)
		for _, name := range result.exceptions {
			r.exceptions[name]++
		}
		for c := range result.script.covered {
			r.cover(c, 1)
		}
	}
}

func (r *Report) cover(c cell, sessions int) {
	if r.coverage[c.feature] == nil {
		r.coverage[c.feature] = map[Event]int{}
	}
	r.coverage[c.feature][c.event] += sessions
}

// String prints the number of sessions for each feature and event, the permitted differences and the totals.
func (r *Report) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	events, kinds := 0, slices.Sorted(maps.Keys(r.events))
	for _, e := range kinds {
		fmt.Fprintf(table, "\t%d %s", r.events[e], e)
		events += r.events[e]
	}
	for _, feature := range slices.Sorted(maps.Keys(r.coverage)) {
		fmt.Fprintf(table, "\n%s", feature)
		for _, e := range kinds {
			fmt.Fprintf(table, "\t%d", r.coverage[feature][e])
		}
	}
	fmt.Fprintln(table)
	table.Flush()
	for _, x := range Exceptions {
		fmt.Fprintf(&b, "permitted: %s: %d\n", x.Name, r.exceptions[x.Name])
	}
	fmt.Fprintf(&b, "equal without any exception: %.2f %% of sessions, %.2f %% of replies and messages\n",
		percent(r.equalSessions, r.sessions), percent(r.compared-r.differences, r.compared))
	fmt.Fprintf(&b, "%d sessions, %d events, %d replies and messages; %d sessions failed", r.sessions, events, r.compared, r.failed)
	return b.String()
}

func percent(part, whole int) float64 { return 100 * float64(part) / float64(max(whole, 1)) }
