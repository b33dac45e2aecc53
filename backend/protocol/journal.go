package protocol

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"
)

// Event is anything but a failover that has happened to a group. `holdfast status` merges those of all components.
type Event struct {
	At      time.Time `json:"at"`
	Kind    string    `json:"kind"`              // node, sentinel, proxy, write-acks, floating-address, setting, user, users or writes
	Subject string    `json:"subject,omitempty"` // an address or a user; for a setting, the component
	Text    string    `json:"text"`
	Seen    bool      `json:"seen,omitempty"`   // one sentinel's observation; the others have their own, at other times
	Until   time.Time `json:"until,omitzero"`   // when a lasting event was last observed
	After   time.Time `json:"after,omitzero"`   // nobody watched between After and At: a user changed then, or the started sentinel was away
	Series  string    `json:"series,omitempty"` // the events with which it shares a limit; by default, those of its subject
}

// AddTo inserts e by its time, or prolongs it if all has it already. It keeps only the newest events of e's series and
// kind, so that whatever flaps displaces nothing else.
func (e Event) AddTo(all []Event, ofSeries, ofKind int) (_ []Event, changed bool) {
	e.At, e.Until = e.At.UTC(), e.Until.UTC()
	if i := slices.IndexFunc(all, func(o Event) bool { o.Until = e.Until; return o == e }); i >= 0 {
		changed, all[i] = all[i] != e, e
		return all, changed
	}
	all = append(all, e)
	slices.SortStableFunc(all, func(a, b Event) int { return a.At.Compare(b.At) })
	series := cmp.Or(e.Series, e.Subject)
	all = keepNewest(all, ofSeries, func(o Event) bool { return o.Kind == e.Kind && cmp.Or(o.Series, o.Subject) == series })
	all = keepNewest(all, ofKind, func(o Event) bool { return o.Kind == e.Kind })
	return all, slices.Contains(all, e)
}

// keepNewest keeps only the newest n of the events that match.
func keepNewest(all []Event, n int, matches func(Event) bool) []Event {
	for i, e := range slices.Backward(all) {
		if matches(e) {
			if n--; n < 0 {
				all = slices.Delete(all, i, i+1)
			}
		}
	}
	return all
}

// UserEvent describes the change between two different states of a user. The empty state means that there is no such user.
func UserEvent(at time.Time, name, before, after string) Event {
	e := Event{At: at, Kind: "user", Subject: name, Text: "changed"}
	if before == "" {
		e.Text = "created"
	} else if after == "" {
		e.Text = "deleted"
	}
	return e
}

// Journal is the field holdfast_journal of INFO journal: what a node has witnessed as its group's master, and which
// acknowledged writes it has discarded.
type Journal struct {
	Events  []Event           `json:"events,omitempty"`
	Led     time.Time         `json:"led,omitzero"`      // since when it has been the master; zero if it is not
	Users   map[string]string `json:"users,omitempty"`   // checksums, to compare with the next master's; nil if there are too many
	UsersAt time.Time         `json:"users-at,omitzero"` // when they were computed
	Losses  []Loss            `json:"losses,omitempty"`  // the latest ones; a node of 0.4.0 reports none
}

// String returns j as JSON.
func (j Journal) String() string {
	text, _ := json.Marshal(j) // no field can fail to marshal
	return string(text)
}

// ParseJournal is the inverse of Journal.String. The result is empty for "", which is what 0.3.0 tells.
func ParseJournal(text string) (j Journal) {
	_ = json.Unmarshal([]byte(text), &j)
	return j
}
