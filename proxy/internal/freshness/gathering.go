package freshness

import "time"

// Gathering decides for how many clients a query for the master's position waits. Most of the query's cost is that
// of waking the master, so it saves work only if several reads share it. The rules:
//
//  1. A query waits for as many clients as the last one had, including those that came just too late for it. A
//     single client therefore never waits.
//  2. It waits for at most maxGathered clients, and for at most GatherLimit.
//  3. If a client has waited that long alone, the next gatherPause queries do not wait.
type Gathering struct {
	expected int // clients
	pause    int // queries
}

// GatherLimit is the longest time that a query waits for more clients.
const GatherLimit = time.Millisecond

const (
	maxGathered = 16
	gatherPause = 32
)

// IsComplete reports whether to send the query for that many clients now.
func (g *Gathering) IsComplete(clients int) bool { return clients >= g.expected || g.pause > 0 }

// IsShared reports whether several clients were waiting when the last query ended.
func (g *Gathering) IsShared() bool { return g.expected > 1 }

// NoteTimeout records how many clients were waiting when GatherLimit passed.
func (g *Gathering) NoteTimeout(clients int) {
	if clients <= 1 {
		g.pause = gatherPause
	}
}

// NoteAnswer records how many clients were waiting, for this query or the next, when a query ended.
func (g *Gathering) NoteAnswer(clients int) {
	g.expected, g.pause = min(clients, maxGathered), max(g.pause-1, 0)
}
