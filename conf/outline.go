package conf

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Confidential reports whether tools must hide the directive's value. Beside the Secret ones, the new name of a
// command serves as a password, and a module's arguments may contain one.
func (d *Directive) Confidential() bool {
	return d.Has(Secret) || d.Type == Renames || d.Name == "loadmodule"
}

// Outline is what a process tells about its settings, for the group's history and for comparing nodes.
// Whoever may run INFO can read it, so it has no free text.
type Outline struct {
	Started time.Time         `json:"started"`
	Values  map[string]string `json:"values"`          // those that are not the default
	Edits   []Edit            `json:"edits,omitempty"` // the latest since the start, oldest first
}

// Edit is a change of one setting.
type Edit struct {
	At   time.Time `json:"at"`
	Text string    `json:"text"`
}

// keptEdits limits the changes that a process remembers until the sentinels have read them.
const keptEdits = 32

var (
	processStart = time.Now().UTC()
	plainValue   = regexp.MustCompile(`^[\w .:%$-]{0,120}$`) // some parsers of INFO take "=" for structure
)

// OutlineOf returns the Outline of a proxy. It has no edits, because its reload starts a new process.
func OutlineOf(cfg *ProxyConfig) Outline { return (&snapshot[ProxyConfig]{cfg: cfg}).outline() }

func (s *snapshot[C]) outline() Outline {
	o := Outline{Started: processStart, Values: map[string]string{}}
	for _, d := range Directives(partOf[C]()) {
		if isOutlined(d) {
			o.set(d, s.text(d))
		}
	}
	return o
}

// isOutlined leaves out what changes with every failover or member, and what the raft log has.
func isOutlined(d *Directive) bool { return !slices.Contains(selfWritten, d.Name) && !isMonitorKey(d) }

// set records a value. Free text becomes "#" and a checksum, into which no secret enters.
func (o Outline) set(d *Directive, text string) {
	switch {
	case text == d.DefaultText():
		delete(o.Values, d.Name)
	case d.Confidential(), d.Type == String, d.Type == List, d.Type == Lines, !plainValue.MatchString(text):
		o.Values[d.Name] = fmt.Sprintf("#%x", crc32.ChecksumIEEE([]byte(d.Shown(text))))
	default:
		o.Values[d.Name] = text
	}
}

// describe words a change of d to the value that it has in o.
func (o Outline) describe(d *Directive) string {
	value, isSet := o.Values[d.Name]
	if !isSet {
		value = d.DefaultText()
	}
	if value == "" || !plainValue.MatchString(value) {
		return d.Name + " changed"
	}
	return d.Name + " set to " + value
}

// Since returns o's edits, and what the restart has changed if was describes an earlier process of the component.
func (o Outline) Since(part Part, was Outline) []Edit {
	if was.Started.IsZero() || !was.Started.Before(o.Started) {
		return o.Edits
	}
	var all []Edit
	for _, d := range Directives(part) {
		edited := func(e Edit) bool { return strings.HasPrefix(e.Text, d.Name+" ") }
		if o.Values[d.Name] != was.Values[d.Name] && !slices.ContainsFunc(o.Edits, edited) {
			all = append(all, Edit{o.Started, "started with " + o.describe(d)})
		}
	}
	return append(all, o.Edits...)
}

// String returns o as JSON.
func (o Outline) String() string {
	text, _ := json.Marshal(o) // no field can fail to marshal
	return string(text)
}

// ParseOutline is the inverse of Outline.String. The result is empty for "", which is what 0.2.0 tells.
func ParseOutline(text string) (o Outline) {
	_ = json.Unmarshal([]byte(text), &o)
	return o
}

// BeginOutline ends the component's startup, during which it still loads and adjusts settings.
func (s *Settings[C]) BeginOutline() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outline.Store(s.now.Load().outline().String())
}

// Outline returns the component's Outline as JSON, or "" before BeginOutline. It does not block.
func (s *Settings[C]) Outline() string {
	text, _ := s.outline.Load().(string)
	return text
}

// noteEdit adds a change to the outline. The caller holds mu.
func (s *Settings[C]) noteEdit(d *Directive, text string) {
	if o := ParseOutline(s.Outline()); o.Values != nil && isOutlined(d) {
		o.set(d, text)
		o.Edits = append(o.Edits[max(0, len(o.Edits)+1-keptEdits):], Edit{time.Now().UTC(), o.describe(d)})
		s.outline.Store(o.String())
	}
}
