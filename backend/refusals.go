package backend

import (
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// refusalCauses words the codes of errors for the history.
var refusalCauses = map[string]string{
	"MISCONF":    "the master cannot write to its disk (MISCONF)",
	"OOM":        "the master is out of memory (OOM)",
	"NOREPLICAS": "fewer replicas than min-replicas-to-write (NOREPLICAS)",
	"BUSY":       "a script keeps the master busy (BUSY)",
}

// refusalWatch tells the journal why a group's master takes no writes. Its fields describe the previous sample.
type refusalWatch struct {
	at               time.Time
	serving, waiting bool
	confirmed        uint64
	timeouts         int64
	codes            []string // of the refusals since then
}

// count notes an error that the node itself has produced. One that a script returns proves nothing.
func (w *refusalWatch) count(text string) {
	if code, _, _ := strings.Cut(text, " "); refusalCauses[code] != "" && !slices.Contains(w.codes, code) {
		w.codes = append(w.codes, code)
	}
}

// sample runs once a second, with the engine lock held.
func (w *refusalWatch) sample(n *Node) {
	was, refusal := *w, n.writeRefusal()
	*w = refusalWatch{time.Now(), n.Role.Managed && n.Role.Serving, n.gate.waiting.Load() > 0, n.gate.confirmed(), n.gate.stats.Counts().Timeouts, nil}
	due := was.at.Add(min(time.Second, w.at.Sub(was.at))) // a script or a stall delays the sample
	note := func(applies bool, cause string) {
		if applies && (w.serving || was.serving) && !was.at.IsZero() {
			n.journal.Refused(cause, due, w.at)
		}
	}
	for code, cause := range refusalCauses {
		note(strings.HasPrefix(refusal, code) || slices.Contains(was.codes, code), cause)
	}
	note(w.timeouts > was.timeouts || w.waiting && was.waiting && w.confirmed == was.confirmed, "too few replicas or disks confirm them (NOACKS)")
	if w.serving && was.serving { // otherwise a failover is the cause, and the history has it
		note(n.PausedUntil != 0, "paused by CLIENT PAUSE, a shutdown or a slow disk")
		note(n.gate.lease.over, "no sentinel renews the master's lease")
		note(n.Site.State == protocol.SiteFenced, "the group is fenced")
		note(n.Loading.Load(), "the master loads data (LOADING)")
		note(w.at.Sub(was.at) > 3*time.Second && !slices.Contains(was.codes, "BUSY"), "a slow command or its machine stalls the master")
	}
}
