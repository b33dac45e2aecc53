package conf

import (
	"fmt"
	"slices"
	"strings"
)

// Value is a setting that is in force, and why. It contains no secret.
type Value struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Source  Source `json:"source"`
	Warning string `json:"warning,omitempty"` // why a line is not in force, and what to do
}

// Shown returns a value of d without its secrets.
func (d *Directive) Shown(text string) string {
	if text != "" && d.Confidential() {
		return "(hidden)"
	}
	return secretTail.ReplaceAllString(HideURLPasswords(text), "${1}…")
}

// Explain lists the settings that differ from the default, that a command has set, or whose line is not in force.
// A proxy keeps the values of CONFIG SET elsewhere, and passes them as overrides. Explain does not block.
func (s *Settings[C]) Explain(overrides ...Pair) []Value {
	return s.explain(Directives(s.part), overrides)
}

// NotInForce returns the warnings of Explain, and those about a CONFIG SET without a unit or a refused write.
// It is cheap enough for INFO.
func (s *Settings[C]) NotInForce(overrides ...Pair) (warnings []string) {
	var configured []*Directive
	s.origins.mu.Lock()
	for k, o := range s.origins.lines {
		if o.Pending != nil || o.Shadowed != nil || s.origins.commanded[k.name] || len(overrides) > 0 {
			configured = append(configured, Lookup(s.part, k.name))
		}
	}
	for name, why := range s.origins.unitless {
		if why != "" && s.origins.commanded[name] {
			warnings = append(warnings, "CONFIG SET "+why)
		}
	}
	s.origins.mu.Unlock()
	return slices.Concat(warnings, s.edits.warnings(), WarningsOf(s.explain(configured, overrides)))
}

// LogNew passes to log those of a component's current warnings that the previous call did not have.
func (s *Settings[C]) LogNew(warnings []string, log func(string, ...any)) {
	before := s.origins.logged.Swap(&warnings)
	for _, w := range warnings {
		if before == nil || !slices.Contains(*before, w) {
			log(w)
		}
	}
}

// WarningsOf returns the warnings of the values, sorted.
func WarningsOf(values []Value) (warnings []string) {
	for _, v := range values {
		if v.Warning != "" {
			warnings = append(warnings, v.Warning)
		}
	}
	slices.Sort(warnings)
	return warnings
}

func (s *Settings[C]) explain(which []*Directive, overrides []Pair) (all []Value) {
	for _, d := range which {
		if isMonitorKey(d) || d.Inert != "" {
			continue
		}
		now := s.now.Load()
		o, commanded := s.origins.of(d, "")
		if i := slices.IndexFunc(overrides, func(p Pair) bool { return p.Name == d.Name }); i >= 0 {
			if with, _, err := now.with(s.part, overrides[i:i+1], false); err == nil {
				now, commanded = with, true
			}
		}
		text, source := now.text(d), o.Source
		if commanded {
			source = FromCommand
		} else if text != o.Text {
			source = FromComponent
		}
		v := o.explain(d, text, source, "")
		if managed, isNode := s.Value("managed"); isNode && managed != "yes" && strings.HasSuffix(v.Warning, runReset+v.Name) {
			v.Warning += ", or without sentinels send this node HOLDFAST CONFIG RESET " + v.Name
		}
		if commanded || v.Warning != "" || text != d.DefaultText() {
			all = append(all, v)
		}
	}
	return all
}

// ExplainGroup is Explain for a group that a sentinel monitors. The argument inForce has the values that the
// sentinel does not take from its file, by their names in SENTINEL SET.
func (s *Settings[C]) ExplainGroup(group string, inForce map[string]string) (all []Value) {
	for i := range sentinelTable {
		d := &sentinelTable[i]
		if !isMonitorKey(d) || d.Has(Required) || d.Has(Repeated) || d.Inert != "" { // leaves out the addresses of the first start
			continue
		}
		o, _ := s.origins.of(d, group)
		text, source := o.Text, o.Source
		if set, ok := inForce[shortKey(d.Name)]; ok && set != text {
			text, source = set, fromSentinels
		}
		if v := o.explain(d, text, source, group); v.Warning != "" || text != d.Default {
			all = append(all, v)
		}
	}
	return all
}

// These end the warnings that Settings.explain extends, and that a reload leaves out.
const (
	runReset      = "run holdfast config reset "
	awaitsRestart = " has changed in the file, and is not applied until a restart"
)

// explain describes a directive whose value in force is text, from the given source.
func (o Origin) explain(d *Directive, text string, source Source, group string) Value {
	v := Value{Name: shortKey(d.Name), Value: d.Shown(text), Source: source}
	overridden := text != o.Text && (o.isOperators() || o.Source == fromEnvironment)
	ignored := func(configured string, in Source, why string) {
		v.Warning = fmt.Sprintf("%s is ignored in the %s (%s), and %s is in force: %s", v.Name, in, JoinArgs([]string{d.Shown(configured)}), JoinArgs([]string{v.Value}), why)
	}
	switch {
	case slices.Contains(selfWritten, d.Name), strings.HasSuffix(d.Name, "-script"): // SENTINEL SET saves a script in the file
	case o.Pending != nil && *o.Pending != text:
		v.Warning = v.Name + awaitsRestart
	case overridden && v.Name == "fencing":
		ignored(o.Text, o.Source, "it cannot change after the group's first start. Correct the line")
	case overridden && source == fromSentinels:
		option := []string{group, v.Name, d.Shown(o.Text)}
		ignored(o.Text, o.Source, "the sentinels read it only at the group's first start. To apply it, send one of them SENTINEL SET "+JoinArgs(option))
	case overridden && source == FromCommand && d.Name == "requirepass": // it has changed a user, which Reset cannot undo
		ignored(o.Text, o.Source, "CONFIG SET overrides it. To undo that, repeat CONFIG SET with the configured password")
	case overridden && source == FromCommand:
		ignored(o.Text, o.Source, "CONFIG SET overrides it. To undo that, "+runReset+v.Name)
	case o.Shadowed != nil && d.normalized(*o.Shadowed) != text && d.normalized(*o.Shadowed) != o.Text:
		ignored(d.normalized(*o.Shadowed), FromFile, "a flag overrides it. Restart without the flag, or delete the line")
	}
	return v
}
