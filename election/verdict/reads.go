package verdict

import (
	"fmt"
	"strings"
)

// Reads tells which nodes have answered the reads of the last 10 seconds. It leaves out the nodes that are silent now.
type Reads struct {
	Summary string             `json:"summary"`
	Total   int64              `json:"total,omitempty"`
	Shares  map[string]float64 `json:"shares,omitempty"` // from 0 to 1, by address; nil if there were no reads, or they are unknown
}

const recentReads = "holdfast_recent_reads"

func (g *group) reads() (r Reads) {
	var answering []node
	for _, n := range g.nodes() {
		if n.Err != nil {
			continue
		}
		if n.Info[recentReads] == "" { // the shares of the others would be too high
			return Reads{Summary: "unknown (only nodes of 0.4.0 or later report them)"}
		}
		answering, r.Total = append(answering, n), r.Total+n.Info.Int(recentReads)
	}
	if answering == nil {
		return Reads{Summary: "unknown (no node reports them)"}
	}
	if r.Total == 0 {
		return Reads{Summary: "none in the last 10 s"}
	}
	var parts []string
	r.Shares = map[string]float64{}
	for _, n := range answering {
		r.Shares[n.Addr] = float64(n.Info.Int(recentReads)) / float64(r.Total)
		parts = append(parts, fmt.Sprintf("%.0f%% at %s", 100*r.Shares[n.Addr], n.Addr))
	}
	r.Summary = fmt.Sprintf("%d in the last 10 s (%s)", r.Total, strings.Join(parts, ", "))
	return r
}
