package usage

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// Result is the answer of a loop, a proxy or the group to a Request.
type Result struct {
	protocol.Top
	Start  *Request // what started the measurement; nil without one
	Began  time.Time
	Active bool
	Full   bool                // a start was refused because too many measurements run
	Log    []protocol.TopReply // for COMMANDLOG, the newest first
}

// Decode parses a proxy's answer to q, which it does not trust. It fails too if the proxy lacks the measurement.
func (q Request) Decode(text string) (r Result, valid bool) {
	if json.Unmarshal([]byte(text), &r) != nil || slices.ContainsFunc(r.Log, func(e protocol.TopReply) bool { return e.Client == nil }) {
		return r, false
	}
	if r.Start == nil {
		return r, q.Action != "get" || q.Command == commandLog
	}
	return r, r.Start.Ratio > 0 && r.Start.Count > 0
}

// Merge adds up results.
func Merge(parts []Result) (sum Result) {
	sum.Replies, sum.Missing = []protocol.TopReply{}, []string{} // JSON would show nil as null
	for _, p := range parts {
		sum.Start, sum.Began, sum.Seconds = cmp.Or(sum.Start, p.Start), cmp.Or(sum.Began, p.Began), max(sum.Seconds, p.Seconds)
		sum.Active, sum.Full = sum.Active || p.Active, sum.Full || p.Full
		sum.Requests, sum.Bytes = sum.Requests+p.Requests, sum.Bytes+p.Bytes
		sum.Users, sum.Clients, sum.Keys = append(sum.Users, p.Users...), append(sum.Clients, p.Clients...), append(sum.Keys, p.Keys...)
		sum.Replies, sum.Log = append(sum.Replies, p.Replies...), append(sum.Log, p.Log...)
	}
	sum.Users, sum.Clients, sum.Keys = addUp(sum.Users), busiest(sum.Clients), addUp(sum.Keys)
	slices.SortFunc(sum.Log, func(a, b protocol.TopReply) int { return cmp.Compare(b.Time, a.Time) })
	sum.Replies, sum.Log = largest(sum.Replies), first(sum.Log, logSize)
	return sum
}

// addUp joins the rows of the same user or key.
func addUp(rows []protocol.TopRow) []protocol.TopRow {
	sums := map[subject]protocol.TopRow{}
	for _, r := range rows {
		s := subject{r.Name, r.DB, 0}
		old := sums[s]
		r.Requests, r.Bytes = r.Requests+old.Requests, r.Bytes+old.Bytes
		if old.ClientRequests > r.ClientRequests {
			r.Client, r.ClientRequests = old.Client, old.ClientRequests
		}
		sums[s] = r
	}
	return busiest(slices.Collect(maps.Values(sums)))
}

// largest keeps the largest replies in place, and only one for each request, so that a frequent one hides no other.
func largest(replies []protocol.TopReply) []protocol.TopReply {
	slices.SortStableFunc(replies, func(a, b protocol.TopReply) int { return cmp.Compare(b.Bytes, a.Bytes) })
	kept := replies[:0]
	for _, r := range replies {
		if len(kept) < maxReplies && !slices.ContainsFunc(kept, func(k protocol.TopReply) bool { return slices.Equal(k.Command, r.Command) }) {
			kept = append(kept, r)
		}
	}
	return kept
}
