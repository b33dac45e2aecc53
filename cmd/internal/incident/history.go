// Package incident collects what an operator needs after an incident: the group's history, and the archive for a bug
// report. It only reads, and works with whichever components answer.
package incident

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/printable"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// History is the merged history of a group.
type History struct {
	Events  []Event  `json:"events"`            // oldest first
	Missing []string `json:"missing,omitempty"` // the sentinels whose events may be missing, and why
}

// Event is an entry of the history. protocol.Event describes the fields.
type Event struct {
	At      time.Time `json:"at"`
	Kind    string    `json:"kind"`
	Subject string    `json:"subject"`
	Text    string    `json:"text"`
	Seen    bool      `json:"seen,omitempty"`
	Until   time.Time `json:"until,omitzero"`
	After   time.Time `json:"after,omitzero"`
	SeenBy  []string  `json:"seenBy,omitempty"` // the sentinels that have observed it; empty for a certain fact
}

// AskHistory merges what the sentinels and nodes remember.
func AskHistory(ctx context.Context, g *view.Group) History {
	h, all := History{}, []Event{}
	for _, s := range g.Sentinels {
		err := s.Err
		if slices.Contains(g.Answering(), s.Addr) {
			all, err = appendEvents(ctx, all, s.Addr, g.Name)
		}
		if err != nil {
			h.Missing = append(h.Missing, Scrub(fmt.Sprintf("sentinel %s: %v", s.Addr, err)))
		}
	}
	for _, n := range g.Nodes { // the sentinels read these only every ten seconds
		for _, e := range n.Outline().Edits {
			all = append(all, Event{At: e.At, Kind: "setting", Subject: "node " + n.Addr, Text: e.Text})
		}
		if n.Err != nil {
			continue
		}
		told, _ := view.Do(ctx, conf.Node, n.Addr, "INFO", "journal") // the sentinels have all but the latest events
		for _, e := range protocol.ParseJournal(resp.ParseInfo(told.Text)["holdfast_journal"]).Events {
			if e.Kind == protocol.KindDamagedFile || e.Kind == protocol.KindOwnChanges { // as the sentinels record them
				e.Subject = n.Addr
			}
			all = append(all, Event{At: e.At, Until: e.Until, Kind: e.Kind, Subject: e.Subject, Text: e.Text})
		}
	}
	h.Events = merge(all)
	return h
}

func appendEvents(ctx context.Context, all []Event, sentinel, group string) ([]Event, error) {
	var failovers []view.Failover
	if err := view.AskJSON(ctx, sentinel, &failovers, "HOLDFAST", "FAILOVERS", group); err != nil {
		return all, err
	}
	for _, f := range failovers {
		text := fmt.Sprintf("from %s to %s in %v: %s", f.From, f.To, f.Ended.Sub(f.Began).Round(time.Millisecond), f.Reason)
		if f.Loss != "" {
			text = Scrub(text) + "; writes may be lost: " + f.Loss
		}
		all = append(all, Event{At: f.Ended, Kind: "failover", Text: text})
	}
	var told []Event
	err := view.AskJSON(ctx, sentinel, &told, "HOLDFAST", "FAILOVERS", group, "EVENTS")
	if err != nil && strings.Contains(err.Error(), "wrong number of arguments") {
		return all, errors.New("up to 0.2.0 it records only failovers")
	}
	for _, e := range told {
		if e.Seen {
			e.SeenBy = []string{sentinel}
		}
		all = append(all, e)
	}
	return all, err
}

// merge sorts the events of all components, and keeps each once.
func merge(all []Event) []Event {
	slices.SortStableFunc(all, func(a, b Event) int { return a.At.Compare(b.At) })
	merged := []Event{}
	for _, e := range all {
		e.Text = Scrub(e.Text)
		if i := original(merged, e); i < 0 {
			merged = append(merged, e)
		} else {
			merged[i].SeenBy = append(merged[i].SeenBy, e.SeenBy...)
			if e.Until.After(merged[i].Until) {
				merged[i].Until = e.Until
			}
		}
	}
	return foldRestarts(fold(merged))
}

// sameMoment is how far apart sentinels may date one event.
const sameMoment = 30 * time.Second

// original returns the index of the event that e repeats, or -1.
func original(merged []Event, e Event) int {
	if e.Kind == "user" && !e.After.IsZero() { // a master may have witnessed what a sentinel has inferred
		return slices.IndexFunc(merged, func(o Event) bool {
			return o.Kind == e.Kind && o.Subject == e.Subject && (o.Text == e.Text || e.Text == "changed") && (o.At.After(e.After) || o.At.Equal(e.At))
		})
	}
	if e.Kind == "writes" && e.SeenBy != nil { // a sentinel that was cut off for longer must not prolong what the others saw
		return slices.IndexFunc(merged, func(o Event) bool {
			return o.Text == e.Text && e.At.Before(o.Until) && e.At.Sub(o.At) < sameMoment && e.Until.Sub(o.Until).Abs() < sameMoment
		})
	}
	if e.SeenBy == nil { // a sentinel that missed the beginning of a failover words it differently
		return slices.IndexFunc(merged, func(o Event) bool {
			return o.At.Equal(e.At) && o.Subject == e.Subject && o.Kind == e.Kind && (o.Text == e.Text || e.Kind == "failover")
		})
	}
	for i, latest := range slices.Backward(merged) {
		if latest.SeenBy != nil && latest.Kind == e.Kind && latest.Subject == e.Subject {
			if confirms(e, latest) {
				return i
			}
			break
		}
	}
	return -1
}

// confirms reports whether the observation e adds only a witness to the latest one of the same member. It may come much
// later, from a sentinel that was away. But one that was cut off found all others down, which must not hide their
// real failure later.
func confirms(e, latest Event) bool {
	isUp := func(e Event) bool { return e.Text == "joined" || e.Text == "back" }
	doubtful := latest.Text == "down" && len(latest.SeenBy) == 1 && e.At.Sub(latest.At) > sameMoment
	return !doubtful && !slices.Contains(latest.SeenBy, e.SeenBy[0]) && (e.Text == latest.Text || isUp(e) && isUp(latest))
}

// fold makes one event of a change that reached several components, as a replicated CONFIG SET does.
func fold(all []Event) []Event {
	folded := []Event{}
	for _, e := range all {
		i := slices.IndexFunc(folded, func(o Event) bool {
			return e.Kind == "setting" && o.Text == e.Text && e.At.Sub(o.At) < 2*time.Second && !strings.Contains(o.Subject+",", e.Subject+",")
		})
		if i < 0 {
			folded = append(folded, e)
		} else {
			folded[i].Subject += ", " + e.Subject
		}
	}
	return folded
}

// Print writes a line for each event.
func (h History) Print(w io.Writer) {
	width := 10
	for _, e := range h.Events {
		width = max(width, len(e.Kind))
	}
	for _, e := range h.Events {
		if !e.Until.IsZero() {
			e.Text += fmt.Sprintf(", for %v until %s", max(time.Second, e.Until.Sub(e.At).Round(time.Second)), e.Until.UTC().Format("15:04:05Z"))
		} else if away := e.At.Sub(e.After).Round(time.Second); e.Kind != "user" && !e.After.IsZero() && away > 0 {
			e.Text += fmt.Sprintf(", away for %v since it was last known to run at %s", away, e.After.UTC().Format("15:04:05Z"))
		}
		if (e.Text == "down" || e.Kind == "writes") && len(e.SeenBy) == 1 {
			e.Text += " (seen only by " + e.SeenBy[0] + ")"
		}
		fmt.Fprintf(w, "%s  %-*s  %s\n", e.At.UTC().Format("2006-01-02 15:04:05.000Z"), width, e.Kind, strings.TrimPrefix(printable.Name(e.Subject)+": "+e.Text, ": "))
	}
	for _, why := range h.Missing {
		fmt.Fprintln(w, "events may be missing from", why)
	}
}
