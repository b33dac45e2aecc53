package status

import (
	"context"
	"fmt"
	"io"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/view"
	"holdfast/election/verdict"
)

// askLatency judges the latency again, with all proxies of the group. It runs beside the other question to them, so that
// a silent one delays the report only once.
func askLatency(ctx context.Context, g view.Group) <-chan verdict.Latency {
	result := make(chan verdict.Latency, 1)
	go func() {
		g.AskTimings(ctx)
		result <- g.Judge().Latency
	}()
	return result
}

// latency returns what the proxies have measured.
func (e endpointStatus) latency() verdict.Latency {
	var f verdict.Facts
	for _, p := range e {
		f.Proxies = append(f.Proxies, verdict.Proxy{Addr: p.Addr, Timings: p.Timings})
	}
	return verdict.JudgeLatency(f)
}

// printStages prints where the time of requests has gone, if there were any. It shows only the slowest row of each stage
// while no request is slow. The links of proxies without clients appear only if a link is the cause: they then tell where
// the master should be.
func printStages(w io.Writer, l verdict.Latency) {
	hasClients, slow := map[string]bool{}, false
	for _, s := range l.Stages {
		if s.Stage == protocol.StageClient {
			hasClients[s.At], slow = true, slow || s.Slow > 0
		}
	}
	if len(hasClients) == 0 {
		return
	}
	allLinks := slices.ContainsFunc(l.Stages, func(s verdict.StageTime) bool {
		return s.Cause && (s.Stage == protocol.StageNetwork || s.Stage == protocol.StageConfirmation)
	})
	rows := slices.DeleteFunc(slices.Clone(l.Stages), func(s verdict.StageTime) bool {
		return s.Stage == protocol.StageNetwork && !hasClients[s.At] && !allLinks
	})
	t := table(w, "LATENCY\tMEAN\tMAX\tOVER 10 MS\tAT")
	for _, s := range rows {
		if s.Cause {
			s.Place += "  <- likely cause"
		}
		switch {
		case !slow && slices.ContainsFunc(rows, func(o verdict.StageTime) bool { return o.Stage == s.Stage && o.MaxMS > s.MaxMS }):
		case s.Stage == protocol.StageNetwork:
			fmt.Fprintf(t, "%s\t%.2f ms\t–\t–\t%s\n", s.Stage, s.MeanMS, s.Place)
		case s.Stage == protocol.StageHeld: // only slow requests have this stage
			fmt.Fprintf(t, "%s\t–\t%.2f ms\t%d\t%s\n", s.Stage, s.MaxMS, s.Slow, s.Place)
		default:
			fmt.Fprintf(t, "%s\t%.2f ms\t%.2f ms\t%d of %d\t%s\n", s.Stage, s.MeanMS, s.MaxMS, s.Slow, s.Samples, s.Place)
		}
	}
	t.Flush()
}
