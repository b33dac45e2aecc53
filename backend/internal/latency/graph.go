package latency

import (
	"fmt"
	"strings"
)

// Width and height of the LATENCY GRAPH output, in characters.
const (
	graphColumns = 80
	graphRows    = 4
)

// Graph draws the newest samples as bars. Each bar is labelled with its age at now (Unix time in
// seconds).
func (s *Series) Graph(event string, now int64) string {
	low, high := s.extremes()
	var b strings.Builder
	fmt.Fprintf(&b, "%s - high %d ms, low %d ms (all time high %d ms)\n", event, high, low, s.Worst)
	b.WriteString(strings.Repeat("-", graphColumns) + "\n")
	shown := s.Samples[max(0, len(s.Samples)-graphColumns):]
	for row := graphRows; row >= 1; row-- {
		for _, v := range shown {
			height := 1 + (v.Ms-low)*(graphRows-1)/max(high-low, 1)
			b.WriteByte(" #|"[sign(height-int64(row))])
		}
		b.WriteByte('\n')
	}
	b.WriteByte('\n')
	b.WriteString(columns(shown, now))
	return b.String()
}

// sign returns 0, 1 or 2 for a number below, at or above zero.
func sign(v int64) int {
	switch {
	case v < 0:
		return 0
	case v == 0:
		return 1
	}
	return 2
}

// columns returns the labels below the graph: each sample's age, written vertically under its bar.
func columns(samples []Sample, now int64) string {
	var ages []string
	longest := 0
	for _, v := range samples {
		ages = append(ages, age(now-v.At))
		longest = max(longest, len(ages[len(ages)-1]))
	}
	var b strings.Builder
	for i := range longest {
		for _, a := range ages {
			if i < len(a) {
				b.WriteByte(a[i])
			} else {
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// age formats a number of seconds in the largest unit that fits, such as "45s" or "3h".
func age(seconds int64) string {
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 24*3600:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", seconds/(24*3600))
}
