package sim

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/sim/overlay"
)

var cells = flag.String("cells", "", "run the cells of the table that match this `expression`, such as . for all, instead of a sample")

// sampleSize is the number of cells that a seed draws without -cells.
const sampleSize = 36

// pinnedCells are in every sample, because with seed 1 each reaches a rule that no other test does.
var pinnedCells = []string{
	"node/appendonlydir/*.incr.aof, lowered, cut, master, restart all",
	"node/appendonlydir/*.manifest, single, older, master, restart all",
	"node/cutoff, one machine down, empty, master, restart all",
	"node/node.toml, whole, older, replica, restart one",
}

// earlySnapshots give raft a snapshot and a shortened log, which otherwise take minutes and 1,024 entries.
var earlySnapshots = []overlay.Edit{
	{File: "election/internal/consensus/node.go", Old: "= snapshotEach", New: "= 8"},
	{File: "election/internal/consensus/node.go", Old: "= trailingLogs", New: "= 8"},
	{File: "election/internal/consensus/node.go", Old: "SnapshotInterval = time.Minute", New: "SnapshotInterval = time.Second / 2"},
}

var outcomeLine = regexp.MustCompile(`(?m)^outcome: (.*)`)

func TestTable(t *testing.T) {
	testkit.Slow(t)
	p := build(t, "table", slices.Concat(earlySnapshots, readPlanted(t, *planted).Edit)...)
	var (
		running sync.WaitGroup
		slots   = make(chan struct{}, flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int))
		mu      sync.Mutex
		totals  = map[string]int{}
		count   int
		cpu     time.Duration
	)
	for _, one := range trials(t, "1", "") {
		for _, cell := range p.chooseCells(t, one.seed) {
			slots <- struct{}{}
			running.Go(func() {
				outcome, used := p.tryCell(t, one.seed, cell)
				<-slots
				mu.Lock()
				defer mu.Unlock()
				totals[outcome]++
				count, cpu = count+1, cpu+used
			})
		}
	}
	running.Wait()
	for _, outcome := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%5d %s", totals[outcome], outcome)
	}
	t.Logf("%5d cells, %v of CPU", count, cpu.Round(time.Second))
}

func (p program) chooseCells(t *testing.T, seed int) []string {
	list, _, err := p.execute()
	must(t, err)
	wanted, err := regexp.Compile(*cells)
	must(t, err)
	all := slices.DeleteFunc(strings.Split(strings.TrimSpace(list), "\n"), func(cell string) bool { return !wanted.MatchString(cell) })
	if len(all) == 0 {
		t.Fatalf("-cells %s matches none of:\n%s", *cells, list)
	}
	if *cells != "" {
		return all
	}
	// Neighbors have the same file, so one cell of each stretch reaches nearly all files.
	r, sample := rand.New(rand.NewPCG(uint64(seed), 0)), slices.Clone(pinnedCells)
	for stretch := range slices.Chunk(all, len(all)/sampleSize+1) {
		sample = append(sample, stretch[r.IntN(len(stretch))])
	}
	return sample
}

func (p program) tryCell(t *testing.T, seed int, cell string) (outcome string, cpu time.Duration) {
	log, cpu, err := p.execute(fmt.Sprint(seed), cell)
	if *logs {
		fmt.Print(log)
	}
	if match := outcomeLine.FindStringSubmatch(log); match != nil && err == nil {
		if match[1] != "healed by itself" {
			t.Logf("%s: %s", cell, match[1])
		}
		return match[1], cpu
	}
	_, violation, _ := strings.Cut(log, violationText)
	t.Errorf("%s: %s\n%s\nreplay: go test ./cmd/internal/sim -run TestTable -logs -seeds %d -cells '^%s'", cell,
		cmp.Or(strings.TrimSpace(violation), crashLine.FindString(log), fmt.Sprint(err)), strings.Join(planLine.FindAllString(log, -1), "\n"), seed, regexp.QuoteMeta(cell))
	return "failed", cpu
}
