package backends

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/sessions"
)

var allEvents = flag.Bool("backends.all", false, "cause every event, each with shared subscribers, and repeat the rows without an event after each")

// row is one feature. It holds on every back end, unless it has a line in the manual.
type row struct {
	name string
	// across selects the events that the row meets: those with any of these traits. All rows of an event run side by
	// side. A row without events has the back end to itself.
	across trait
	except trait // but not those with any of these
	// line is the first cell of the row's line in the table "Back ends". The row's outcome must equal the back end's
	// cell, up to the first semicolon.
	line string
	play func(*cell)
}

// Every feature works in front of every back end and across its events, or the manual says how it differs.
func TestFeatures(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	manual := readManual(t)
	var running sync.WaitGroup
	for _, s := range setups(t) {
		running.Go(func() { t.Run(s.name, func(t *testing.T) { playColumn(t, s, manual) }) })
	}
	running.Wait()
}

func playColumn(t *testing.T, s setup, manual map[string]map[string]string) {
	e := startEndpoint(t, s)
	c := column{endpoint: e, manual: manual, own: e.addProxy(false)}
	if s.kind == sessions.Group { // the other servers have them from plainSettings
		prepareServer(t, c.own.addr, 0)
	}
	c.playAlone("at-rest")
	for _, ev := range e.events() {
		if ev.traits == 0 || ev.is(extra) && !*allEvents {
			continue
		}
		if *allEvents || ev.is(down) { // hundreds of subscribers make an event expensive
			ev.traits |= crowded
		}
		c.playAcross(ev)
		if *allEvents {
			c.playAlone("after-" + ev.name)
		}
	}
}

// column plays the rows against one back end.
type column struct {
	*endpoint
	manual map[string]map[string]string
	own    *proxy
}

// playAlone plays the rows without an event, one after another.
func (c column) playAlone(name string) {
	s := &stage{}
	s.master, s.replica = c.shard()
	for _, r := range features {
		if r.across == 0 {
			c.play(name, r, s)
		}
	}
}

// playAcross causes an event once, for all its rows.
func (c column) playAcross(ev event) {
	s := &stage{event: ev, servers: c.kind, keeping: c.own, begun: make(chan struct{}), over: make(chan struct{})}
	s.master, s.replica = c.shard()
	if ev.is(crowded) {
		s.shared = c.addProxy(true, c.keepSubscribers()...)
		defer c.removeProxy()
	}
	if directives := c.keepSubscribers(); directives != nil && !ev.is(steady) {
		s.keeping = c.addProxy(false, directives...)
		defer c.removeProxy()
	}
	var running sync.WaitGroup
	defer running.Wait()
	begin := sync.OnceFunc(func() { close(s.begun) })
	defer close(s.over)
	defer begin() // if the event fails
	if ev.before != nil {
		ev.before()
	}
	for _, r := range features {
		if ev.is(r.across) && !ev.is(r.except) {
			s.prepared.Add(1)
			s.acted.Add(1)
			running.Go(func() { c.play(ev.name, r, s) })
		}
	}
	s.prepared.Wait()
	if s.waiting.Load() == 0 && ev.before == nil { // -run has selected none of the rows
		return
	}
	awaitBlocked(c.ctx, c.t, int(s.blocked.Load()), s.master.addr)
	c.cause(ev, func() { begin(); s.acted.Wait() }, func() {})
	s.master, s.replica = c.shard()
}

func (c column) play(name string, r row, s *stage) {
	cell := &cell{stage: s, own: c.own, id: nextID(), documented: c.manual[r.line][c.column]}
	defer func() {
		if r.across != 0 && !cell.met { // the row has failed early, or -run has left it out
			s.prepared.Done()
			s.acted.Done()
		}
	}()
	c.t.Run(name+"/"+r.name, func(t *testing.T) {
		cell.T = t
		r.play(cell)
		if cell.outcome != cell.documented {
			t.Errorf("the outcome is %q, but docs/guarantees.md says %q in the line %q", cell.outcome, cell.documented, r.line)
		}
	})
}

// readManual returns the outcomes in the table "Back ends", by line and column.
func readManual(t *testing.T) map[string]map[string]string {
	page, err := os.ReadFile(filepath.Join(harness.Root, "docs", "guarantees.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Back ends\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section = regexp.MustCompile(`\[(.*?)\]\(.*?\)`).ReplaceAllString(section, "$1")
	var columns []string
	table := map[string]map[string]string{}
	for _, line := range regexp.MustCompile(`(?m)^\| (.*) \|$`).FindAllStringSubmatch(section, -1) {
		cells := strings.Split(line[1], " | ")
		if columns == nil {
			columns = cells
			continue
		}
		if len(cells) != len(columns) {
			t.Fatalf("the line %q has %d cells, want %d", cells[0], len(cells), len(columns))
		}
		table[cells[0]] = map[string]string{}
		for i := 1; i < len(cells); i++ {
			table[cells[0]][columns[i]], _, _ = strings.Cut(cells[i], ";")
		}
	}
	return table
}

// linesWithoutRow are the lines of the manual's table that TestFeatures cannot observe.
var linesWithoutRow = []string{
	"a master that is cut off from the other nodes", // needs a partition: see package chaos
	"the requests of a pipeline take effect",        // an order that is not promised cannot be observed on demand
	"size of the data",
}

func TestManualHasOneLineForEachException(t *testing.T) {
	testkit.Long(t)
	manual, lines := readManual(t), slices.Clone(linesWithoutRow)
	for _, r := range features {
		if r.line != "" {
			lines = append(lines, r.line)
		}
	}
	for _, line := range lines {
		for _, column := range []string{groupColumn, fixedColumn, sentinelColumn, clusterColumn} {
			if manual[line][column] == "" {
				t.Errorf("the manual has no cell for %q in the column %q", line, column)
			}
		}
	}
	for line := range manual {
		if !slices.Contains(lines, line) {
			t.Errorf("no row checks the line %q", line)
		}
	}
}
