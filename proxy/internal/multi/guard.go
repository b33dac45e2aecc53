package multi

import (
	"strconv"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// maxGuardBytes limits the WATCH requests that the proxy keeps for one transaction.
const maxGuardBytes = 256 << 10

// Guard is what a Holdfast master needs to continue a WATCH on another connection. A reload carries it as JSON.
type Guard struct {
	Mark       protocol.WatchMark // zero if the WATCH cannot be continued
	Requests   []WatchRequest     // those that a master has accepted
	Bytes      int                // their size, including those beyond the limit
	Unanswered int                `json:"-"` // number of WATCH requests in flight
}

// WatchRequest is an encoded WATCH, and the database in which it ran.
type WatchRequest struct {
	DB    int
	Frame []byte
}

// Add records an accepted WATCH, and the mark that preceded its reply.
func (g *Guard) Add(r WatchRequest, m protocol.WatchMark) {
	if g.Mark, g.Bytes = m, g.Bytes+len(r.Frame); g.Bytes <= maxGuardBytes {
		g.Requests = append(g.Requests, r)
	}
}

// Resumable reports whether the next master can be asked to continue the WATCH. g may be nil.
func (g *Guard) Resumable() bool {
	return g != nil && g.Mark.StreamID != "" && g.Bytes <= maxGuardBytes
}

// Incomplete reports whether a WATCH is in flight. g may be nil.
func (g *Guard) Incomplete() bool { return g != nil && g.Unanswered > 0 }

// Clone returns a copy that another goroutine may read. g may be nil.
func (g *Guard) Clone() *Guard {
	if g == nil {
		return nil
	}
	clone := *g
	return &clone
}

// Args returns the request that continues the WATCH.
func (g *Guard) Args() []string {
	args := g.Mark.RewatchArgs()
	for _, r := range g.Requests {
		request, _ := resp.Parse(r.Frame)
		for _, key := range request.Elems[1:] {
			args = append(args, strconv.Itoa(r.DB), key.Text)
		}
	}
	return args
}
