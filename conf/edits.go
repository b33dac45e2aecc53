package conf

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Confidential reports whether tools must hide the directive's value. Beside the Secret ones, the new name of a
// command serves as a password, and a module's arguments may contain one.
func (d *Directive) Confidential() bool {
	return d.Has(Secret) || d.Type == Renames || d.Name == "loadmodule"
}

// describeEdit words a change of the directive for the group's history. Whoever may run INFO can read that, so it
// never shows free text.
func (d *Directive) describeEdit(value string) string {
	if d.Confidential() || d.Type == String || d.Type == List || d.Type == Lines || value == "" || len(value) > 120 {
		return d.Name + " changed"
	}
	return d.Name + " set to " + value
}

// EditsField is the field of a node's INFO that has Settings.Edits.
const EditsField = "holdfast_edits"

// keptEdits limits the changes that a component remembers until the sentinels have read them.
const keptEdits = 32

// editLog holds the latest changes, each as its time in Unix milliseconds and its text. INFO reads it without a lock.
type editLog struct{ atomic.Pointer[[]string] }

// note adds a change. The caller holds Settings.mu.
func (l *editLog) note(d *Directive, value string) {
	if all := l.Load(); all != nil && d.Name != "replicaof" { // every failover changes that
		next := append(*all, fmt.Sprint(time.Now().UnixMilli(), " ", d.describeEdit(value)))
		l.Store(new(next[max(0, len(next)-keptEdits):]))
	}
}

// KeepEdits ends the component's startup: Edits lists the changes from now on.
func (s *Settings[C]) KeepEdits() { s.edits.CompareAndSwap(nil, new([]string)) }

// Edits returns the latest changes as one value for INFO, or "".
func (s *Settings[C]) Edits() string {
	if all := s.edits.Load(); all != nil {
		return strings.Join(*all, ";")
	}
	return ""
}

// ParseEdits yields the time and the text of each change in a result of Settings.Edits.
func ParseEdits(edits string) iter.Seq2[time.Time, string] {
	return func(yield func(time.Time, string) bool) {
		for edit := range strings.SplitSeq(edits, ";") {
			at, text, _ := strings.Cut(edit, " ")
			if ms, err := strconv.ParseInt(at, 10, 64); err == nil && !yield(time.UnixMilli(ms).UTC(), text) {
				return
			}
		}
	}
}

// Outline holds the settings of a proxy that are neither the default nor confidential, by name.
type Outline map[string]string

// OutlineOf returns a proxy's Outline. It leaves out the sentinels, which the proxy itself keeps up to date.
func OutlineOf(cfg *ProxyConfig) Outline {
	o, now, standard := Outline{}, snapshot[ProxyConfig]{cfg: cfg}, snapshot[ProxyConfig]{cfg: new(Default[ProxyConfig]())}
	for _, d := range Directives(Proxy) {
		if text := now.text(d); text != standard.text(d) && !d.Confidential() && d.Name != "sentinels" {
			o[d.Name] = text
		}
	}
	return o
}

// EditsSince describes the differences from an older Outline.
func (o Outline) EditsSince(was Outline) (texts []string) {
	for _, d := range Directives(Proxy) {
		if o[d.Name] != was[d.Name] {
			texts = append(texts, d.describeEdit(cmp.Or(o[d.Name], d.Default)))
		}
	}
	return texts
}
