package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"holdfast/cmd/internal/load"
)

// table is a Markdown table.
type table struct {
	caption string
	header  []string
	rows    [][]string
}

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

// print writes the table, unless it is empty.
func (t *table) print(w io.Writer) {
	if len(t.rows) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n\n| %s |\n|%s\n", t.caption, strings.Join(t.header, " | "), strings.Repeat("---|", len(t.header)))
	for _, row := range t.rows {
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
	}
}

// columns returns a writer that aligns cells, each ended by a tab, to the right.
func columns(w io.Writer) *tabwriter.Writer {
	return tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
}

// pairHeader names the cells that outcome.pairCells returns for columns.
const pairHeader = "redis-server requests/s\tnode\tratio\tredis-server CPU µs/request\tnode\tratio\t"

func (o outcome) pairCells() string {
	cells := func(format string, f figure) string {
		peer, node := medianOf(o[peerSide], f), medianOf(o[holdfastSide], f)
		return fmt.Sprintf(format, peer, node, node/peer)
	}
	return cells("%.0f\t%.0f\t%.2f\t", trial.Rate) + cells("%.2f\t%.2f\t%.2f\t", cpuMicros)
}

func millis(r *load.Result, percentile float64) float64 {
	return r.Percentile(percentile).Seconds() * 1e3
}

func decimal(x float64) string { return fmt.Sprintf("%.2f", x) }

// thousands formats a positive number like 1,234,567.
func thousands(x float64) string {
	s := fmt.Sprintf("%.0f", x)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// pass holds the measurements taken with one setting of appendonly, by workload name.
type pass struct {
	appendonly string
	outcomes   map[string]outcome
}

// results is everything that peerbench group or node has measured.
type results struct {
	loads  []workload
	passes []pass
	others []contender // the systems of the first pass from the index otherSides on
}

func (r results) print(w io.Writer) {
	r.throughput().print(w)
	r.besideOthers().print(w)
	r.latency().print(w)
	for _, p := range r.passes {
		r.cpuPerByte(p).print(w)
	}
}

func (r results) throughput() *table {
	t := &table{caption: "Holdfast's requests/s, their ratio to the peer's (lowest–highest round), and the ratio of CPU per request:", header: []string{"load"}}
	for _, p := range r.passes {
		t.header = append(t.header, "requests/s", "ratio, appendonly "+p.appendonly, "CPU")
	}
	for _, w := range r.loads {
		if w.name == fairness {
			continue
		}
		row := []string{w.title}
		for _, p := range r.passes {
			row = append(row, p.outcomes[w.name].cells(peerSide)...)
		}
		t.add(row...)
	}
	return t
}

// cells returns three table cells: Holdfast's requests/s, and the ratios of its requests/s and CPU
// time to those of the system with index side.
func (o outcome) cells(side int) []string {
	if o == nil {
		return []string{"failed", "–", "–"}
	}
	return []string{thousands(medianOf(o[holdfastSide], trial.Rate)), spread(o.ratios(side, trial.Rate)), decimal(o.ratio(side, cpuMicros))}
}

// spread formats the median, the lowest and the highest of the rounds' ratios.
func spread(ratios []float64) string {
	return fmt.Sprintf("%.2f (%.2f–%.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
}

func (r results) besideOthers() *table {
	p := r.passes[0]
	t := &table{caption: "The same ratios to other systems, appendonly " + p.appendonly + ":", header: []string{"load"}}
	for _, c := range r.others {
		t.header = append(t.header, c.title, "CPU")
	}
	for _, w := range r.loads {
		row := []string{w.title}
		for i := range r.others {
			row = append(row, p.outcomes[w.name].cells(otherSides + i)[1:]...)
		}
		if len(row) > 1 && w.name != fairness {
			t.add(row...)
		}
	}
	return t
}

func (r results) latency() *table {
	t := &table{caption: fmt.Sprintf("Latency of %s small GETs a second beside a client with %d values of 1 MB a second:", thousands(fairnessRate), largeRate),
		header: []string{"appendonly", "percentile", "peer, ms", "Holdfast, ms", "ratio"}}
	for _, p := range r.passes {
		o := p.outcomes[fairness]
		if o == nil {
			continue
		}
		for _, percent := range []float64{50, 99} {
			ms := func(t trial) float64 { return millis(t.Result, percent) }
			t.add(p.appendonly, fmt.Sprint("p", percent), decimal(medianOf(o[peerSide], ms)),
				decimal(medianOf(o[holdfastSide], ms)), decimal(o.ratio(peerSide, ms)))
		}
	}
	return t
}

func (r results) cpuPerByte(p pass) *table {
	t := &table{caption: "CPU per byte of value in ns, appendonly " + p.appendonly + "; the peer's in parentheses:"}
	for _, w := range r.loads {
		o := p.outcomes[w.name]
		if o == nil || !w.sized {
			continue
		}
		t.header = []string{"load"}
		row := []string{w.title}
		for role, name := range []string{proxyRole: "proxy", masterRole: "master", replicaRole: "both replicas"} {
			ns := func(t trial) float64 { return t.cpu[role] * 1e9 / float64(w.data.size) }
			if ours := medianOf(o[holdfastSide], ns); ours > 0 { // a standalone node has no proxy or replica columns
				t.header = append(t.header, name)
				row = append(row, fmt.Sprintf("%.2f (%.2f)", ours, medianOf(o[peerSide], ns)))
			}
		}
		t.add(row...)
	}
	return t
}
