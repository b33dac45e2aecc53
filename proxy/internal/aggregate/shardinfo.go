package aggregate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// ShardsInfo merges the replies of a cluster's masters to INFO, and returns the text. It has the sections
// and fields of the first reply. ruleFor decides how the values of a field are combined.
func ShardsInfo(replies []Reply) string {
	var shards shardInfos
	var stats []NodeStats
	totals := Counts{}
	for _, r := range replies {
		node := ParseStats(r.Text)
		node.IsMaster = true
		for name, n := range node.counts {
			totals[name] += n
		}
		shards, stats = append(shards, resp.ParseInfo(r.Text)), append(stats, node)
	}
	all := mergeInfo(totals, nil, stats)
	all.sections["# Keyspace"] = shards.keyspaceLines()
	section := ""
	for line := range strings.Lines(replies[0].Text) {
		if heading, ok := strings.CutPrefix(line, "# "); ok {
			section = strings.TrimSpace(heading)
		} else if name, _, ok := resp.CutInfoLine(line); ok {
			shards.mergeField(section, name, all.fields)
		}
	}
	return all.replaceIn(replies[0].Text)
}

// shardInfos holds the INFO fields of each master.
type shardInfos []resp.Info

// mergeField adds a field to merged, unless the first master's value stands for all. INFO lists a size
// before its readable form, so the latter can be derived from merged.
func (shards shardInfos) mergeField(section, name string, merged resp.Info) {
	if size, ok := strings.CutSuffix(name, "_human"); ok && merged[size] != "" {
		merged[name] = readableSize(merged.Int(size))
	} else if combine := ruleFor(section, name); combine != nil {
		var values []string
		for _, info := range shards {
			if value, ok := info[name]; ok {
				values = append(values, value)
			}
		}
		merged[name] = combine(values)
	}
}

// keyspaceLines returns a line for each database that has keys on any master.
func (shards shardInfos) keyspaceLines() string {
	var numbers []int
	for _, info := range shards {
		for name := range info {
			if n, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil {
				numbers = append(numbers, n)
			}
		}
	}
	slices.Sort(numbers)
	var b strings.Builder
	for _, n := range slices.Compact(numbers) {
		b.WriteString(shards.databaseLine("db" + strconv.Itoa(n)))
	}
	return b.String()
}

func (shards shardInfos) databaseLine(db string) string {
	var names, fields []string
	totals, ttls := Counts{}, 0.0
	for _, info := range shards {
		counts := info.Sub(db)
		for name := range resp.InfoPairs(info[db]) {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
			totals[name] += counts.Int(name)
		}
		ttls += float64(counts.Int("avg_ttl")) * float64(counts.Int("expires"))
	}
	totals["avg_ttl"] = int64(ttls / float64(max(totals["expires"], 1)))
	for _, name := range names {
		fields = append(fields, fmt.Sprintf("%s=%d", name, totals[name]))
	}
	return db + ":" + strings.Join(fields, ",") + "\r\n"
}

// readableSize formats bytes as INFO does, for example 1.50M.
func readableSize(bytes int64) string {
	if bytes < 1024 {
		return fmt.Sprintf("%dB", bytes)
	}
	size, unit := float64(bytes)/1024, 0
	for ; size >= 1024; size /= 1024 {
		unit++
	}
	return fmt.Sprintf("%.2f%c", size, "KMGTPE"[unit])
}
