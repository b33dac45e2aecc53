package maxmemory

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/engine"
)

// A node that hovers at a limit logs one beginning and one end, and its notice keeps its time.
func TestShortageIsLoggedOnce(t *testing.T) {
	for c := range causes {
		var log strings.Builder
		g := &Governor{Deps: Deps{State: &engine.State{Log: slog.New(slog.NewTextHandler(&log, nil))}}}
		began := time.Unix(1000, 0)
		now := began
		for range 100 {
			g.shortages[c].seen = now // so that it needs no store to describe
			g.noteShortage(c, now)
			if cs := g.Shortages(now); len(cs) != 1 || !cs[0].Since.Equal(began) {
				t.Fatalf("%s: got %v", causeNames[c], cs)
			}
			now = now.Add(shortageEndsAfter / 2)
			g.Shortages(now)
		}
		if cs := g.Shortages(now.Add(shortageEndsAfter)); len(cs) > 0 || strings.Count(log.String(), "\n") != 2 {
			t.Errorf("%s: got %v, and the log\n%s", causeNames[c], cs, &log)
		}
	}
}
