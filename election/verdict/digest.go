package verdict

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// Digest has each problem and notice once, with all who report it. The text of `holdfast status`, its JSON, the
// status page and the metrics all show a Digest. Scripts and the page depend on the JSON names.
type Digest struct {
	Problems []Entry `json:"problems"`
	Notices  []Entry `json:"notices"`
}

// Entry is a problem or a notice in a Digest.
type Entry struct {
	Kind    string    `json:"kind"`
	Subject string    `json:"subject"` // addresses or names, separated by spaces
	Since   time.Time `json:"since"`   // the earliest time at which it is known to have held
	Text    string    `json:"text"`
	From    []string  `json:"from"`
}

// NewDigest merges the findings that have the same kind, severity and text. Its lists are never nil. An entry that no
// reporter has dated is only known to hold now.
func NewDigest(findings []Finding, now time.Time) Digest {
	d := Digest{Problems: []Entry{}, Notices: []Entry{}}
	for _, f := range findings {
		list := &d.Notices
		if isProblem(f.Condition) {
			list = &d.Problems
		}
		at := slices.IndexFunc(*list, func(e Entry) bool { return e.Kind == f.Kind && e.Text == f.Text })
		if at < 0 {
			at, *list = len(*list), append(*list, Entry{Kind: f.Kind, Text: f.Text, Since: now.UTC().Truncate(time.Second)})
		}
		(*list)[at].merge(f)
	}
	return d
}

func (e *Entry) merge(f Finding) {
	reporter := f.From[strings.LastIndexByte(f.From, ' ')+1:] // its address
	subjects := slices.Sorted(strings.FieldsSeq(e.Subject + " " + cmp.Or(f.Subject, f.Group, reporter)))
	e.Subject, e.From = strings.Join(slices.Compact(subjects), " "), append(e.From, f.From)
	if !f.Since.IsZero() && f.Since.Before(e.Since) {
		e.Since = f.Since
	}
}

// isProblem reports whether c is a problem for the operator. Its reporter may call it a notice to stay in service, as
// a proxy does for the other slots of a cluster.
func isProblem(c protocol.Condition) bool {
	return c.Problem || c.Kind == linkExpired || c.Kind == "shard-down" || c.Kind == "slots-unassigned"
}
