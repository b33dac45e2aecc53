package aggregate

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// mergedInfo holds the INFO text that replaces the master's own values.
type mergedInfo struct {
	fields   map[string]string // replacement values of single fields, by field name
	sections map[string]string // the lines of whole sections, by their headings
}

// mergeInfo formats totals and per-second rates as INFO text.
func mergeInfo(total Counts, rates map[string]float64, nodes []NodeStats) mergedInfo {
	all := mergedInfo{fields: map[string]string{}, sections: map[string]string{
		"# Commandstats": commandLines(total), "# Errorstats": errorLines(total), "# Latencystats": percentileLines(nodes),
	}}
	for name, n := range total {
		all.fields[name] = strconv.FormatInt(n, 10)
	}
	if len(rates) > 0 {
		all.fields["instantaneous_ops_per_sec"] = fmt.Sprintf("%.0f", rates[allCommands])
		all.fields["instantaneous_input_kbps"] = fmt.Sprintf("%.2f", rates[netInput]/1024)
		all.fields["instantaneous_output_kbps"] = fmt.Sprintf("%.2f", rates[netOutput]/1024)
	}
	return all
}

// replaceIn returns the master's INFO text with the merged fields and sections substituted for the
// master's own.
func (all mergedInfo) replaceIn(info string) string {
	var b strings.Builder
	inReplaced := false
	for line := range strings.Lines(info) {
		text := strings.TrimSpace(line)
		name, _, _ := resp.CutInfoLine(line)
		lines, isHeading := all.sections[text]
		value, isField := all.fields[name]
		switch {
		case isHeading:
			b.WriteString(line + lines)
		case inReplaced && text != "":
			continue
		case isField:
			b.WriteString(name + ":" + value + "\r\n")
		default:
			b.WriteString(line)
		}
		inReplaced = isHeading
	}
	return b.String()
}

// statNames returns the sorted names of the INFO lines that begin with prefix, such as "cmdstat_get"
// for "cmdstat_".
func (c Counts) statNames(prefix string) []string {
	names := map[string]bool{}
	for name := range c {
		if strings.HasPrefix(name, prefix) {
			stat, _, _ := strings.Cut(name, ":")
			names[stat] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func commandLines(c Counts) string {
	var b strings.Builder
	for _, stat := range c.statNames("cmdstat_") {
		calls, usec := c[stat+":calls"], c[stat+":usec"]
		fmt.Fprintf(&b, "%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
			stat, calls, usec, float64(usec)/float64(max(calls, 1)), c[stat+":rejected_calls"], c[stat+":failed_calls"])
	}
	return b.String()
}

func errorLines(c Counts) string {
	var b strings.Builder
	for _, stat := range c.statNames("errorstat_") {
		fmt.Fprintf(&b, "%s:count=%d\r\n", stat, c[stat+":count"])
	}
	return b.String()
}

// Percentiles of several nodes cannot be merged exactly. The proxy reports their mean, weighted by each
// node's number of calls. LATENCY HISTOGRAM is exact.

// meanPercentiles accumulates the weighted latency percentiles of one command.
type meanPercentiles struct {
	labels []string  // names of the percentiles, such as "p50"
	sums   []float64 // for each percentile: the sum over all nodes of the latency in µs times the node's number of calls
	calls  float64
}

// percentileLines returns the lines of INFO latencystats for all nodes together.
func percentileLines(nodes []NodeStats) string {
	all := map[string]*meanPercentiles{}
	for _, n := range nodes {
		for name, text := range n.percentiles {
			if !n.IsMaster && !isServedByReplicas(name) {
				continue
			}
			if all[name] == nil {
				all[name] = &meanPercentiles{}
			}
			all[name].add(text, float64(n.counts["cmdstat_"+name+":calls"]))
		}
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		b.WriteString(percentilesPrefix + name + ":" + all[name].String() + "\r\n")
	}
	return b.String()
}

// add includes one node's percentiles, such as "p50=1.003,p99=2.007". It ignores a node whose labels
// differ from the first node's.
func (m *meanPercentiles) add(text string, calls float64) {
	var labels []string
	var values []float64
	for label, number := range resp.InfoPairs(text) {
		v, _ := strconv.ParseFloat(number, 64)
		labels, values = append(labels, label), append(values, v)
	}
	if m.labels == nil {
		m.labels, m.sums = labels, make([]float64, len(labels))
	}
	if !slices.Equal(labels, m.labels) {
		return
	}
	m.calls += calls
	for i, v := range values {
		m.sums[i] += v * calls
	}
}

func (m *meanPercentiles) String() string {
	fields := make([]string, len(m.labels))
	for i, label := range m.labels {
		fields[i] = fmt.Sprintf("%s=%.3f", label, m.sums[i]/max(m.calls, 1))
	}
	return strings.Join(fields, ",")
}
