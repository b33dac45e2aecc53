package conf

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Warning reports a setting that is accepted but has no effect, and why. If Key is empty, Why is
// instead a general remark about the setting at Place.
type Warning struct {
	Place
	Key string
	Why string
}

func (w Warning) String() string {
	if w.Key == "" {
		return fmt.Sprintf("%s: %s", w.Place, w.Why)
	}
	return fmt.Sprintf("%s: %s is ignored: %s", w.Place, w.Key, w.Why)
}

// directiveSources collects the values that the file and the flags give for one directive. A
// sentinel's per-group directive has a separate directiveSources for each monitored group.
type directiveSources struct {
	directive *Directive
	monitor   string
	syntax    syntax
	at        Place // location of the last setting
	key       string
	texts     []string
	shadowed  *string // the value in a file that a flag replaces
}

// allSources holds all directives that were set, in order of first appearance, with the resulting
// warnings and errors.
type allSources struct {
	part     Part
	all      []*directiveSources
	monitors []*directiveSources // the setting that declared each monitored group, in order
	warnings []Warning
	problems problems

	discovered Discovery // what redis-sentinel has saved about the sentinels

	workDir     string   // the directory against which relative file names are resolved
	secretFiles []string // the files in which passwords were found
}

// gather looks up each setting in the directive table and groups the settings by directive. A later
// value replaces an earlier one, except that the values of a Repeated directive can accumulate.
func gather(part Part, settings []setting) *allSources {
	s := &allSources{part: part}
	settings = withoutFallback(append(environment(part), settings...))
	for i := range settings {
		s.take(&settings[i])
	}
	for _, v := range s.all {
		if v.monitor != "" && s.group(v.monitor) == nil {
			s.problems.add(v.at, withoutSecret(shortKey(v.key)+" "+v.monitor), errNoMonitor)
		}
	}
	return s
}

func shortKey(key string) string { return strings.TrimPrefix(key, monitorPrefix) }

func (s *allSources) take(from *setting) {
	s.replaceLaterValue(from)
	d := Lookup(s.part, from.key)
	switch {
	case d == nil && from.syntax != inTOML && s.part == Sentinel && Lookup(Node, from.key) != nil:
		s.takeOfNode(from, Lookup(Node, from.key))
		return
	case d == nil && from.syntax != inTOML && s.part != Proxy && isLater(from.key):
		if !isLaterDefault(from.key, from.words) {
			s.warn(from, notYet)
		}
		return
	case d == nil:
		s.problems.add(from.at, from.name(d), unknown(s.part, from.key))
		return
	case isMonitorKey(d) && from.monitor == "":
		s.problems.add(from.at, from.key, errMonitors)
		return
	}
	text, err := from.text(d)
	var value any
	if err == nil {
		value, err = d.Parse(text, nil)
	}
	if err != nil && d.Name == "availability-zone" && from.syntax != inTOML && s.part != Proxy {
		s.warn(from, err.Error()) // earlier releases started with any value here
		return
	}
	if err != nil {
		s.problems.add(from.at, from.name(d), withValue(d, err, text))
		return
	}
	if d.Inert != "" && !d.holds(value) {
		s.warn(from, d.Inert)
	}
	if why := d.UnitWarning(text); why != "" {
		s.warnings = append(s.warnings, Warning{Place: from.at, Why: why})
	}
	if from.at.Line > 0 && d.Has(Secret) && isPassword(d.Name, text) {
		s.secretFiles = append(s.secretFiles, from.at.File)
	}
	s.put(d, from, text)
}

// withValue appends the rejected value, text, to the message of err, unless the message already shows
// it or the value may be a secret.
func withValue(d *Directive, err error, text string) error {
	if text == "" || d.Has(Secret) || namesSecret(text) || errors.Is(err, errArgs) || errors.As(err, new(valueError)) {
		return err
	}
	return valueError{err, text}
}

// valueError is an error that shows the rejected value.
type valueError struct {
	err  error
	text string
}

func (e valueError) Error() string { return fmt.Sprintf("%v, got %q", e.err, HideURLPasswords(e.text)) }
func (e valueError) Unwrap() error { return e.err }

func (s *allSources) warn(from *setting, why string) {
	same := func(w Warning) bool { return w.Key == from.key }
	if !slices.ContainsFunc(s.warnings, same) {
		s.warnings = append(s.warnings, Warning{from.at, from.key, why})
	}
}

const errSetTwice = redisText("Duplicate master name")

func (s *allSources) put(d *Directive, from *setting, text string) {
	v := s.find(d, from.monitor)
	if v != nil && d.Name == "monitor.name" {
		s.problems.add(from.at, "monitor "+text, fmt.Errorf("%w: the first is at %s", errSetTwice, v.at))
		return
	}
	if v == nil {
		v = &directiveSources{directive: d, monitor: from.monitor}
		s.all = append(s.all, v)
	}
	// redis.conf and flags have no arrays, so the values from one source add up. Another source replaces them.
	again := len(v.texts) > 0 && from.syntax != inTOML && from.at.File == v.at.File
	adds := d.Has(Repeated) || again && (d.Extends() || d.Name == "password" && from.syntax == inLines)
	if again && !adds && v.texts[0] != text && (from.syntax == onCommandLine || d.Name == "bind") {
		s.warnings = append(s.warnings, Warning{Place: from.at, Why: from.key + " is given more than once, and only its last value counts"})
	}
	if (v.syntax == inTOML) != (from.syntax == inTOML) || !adds {
		if from.syntax == onCommandLine && v.at.Line > 0 {
			v.shadowed = new(combine(d, v.texts))
		}
		v.texts = nil
	}
	v.syntax, v.at, v.key = from.syntax, from.at, from.key
	v.texts = append(v.texts, text)
	declares := d.Name == "monitor.name" || d.Name == "monitor.master" && from.syntax == onCommandLine
	if declares && s.group(from.monitor) == nil {
		s.monitors = append(s.monitors, v)
	}
}

func (s *allSources) find(d *Directive, monitor string) *directiveSources {
	for _, v := range s.all {
		if v.directive == d && v.monitor == monitor {
			return v
		}
	}
	return nil
}

// group returns the setting that declared the sentinel's monitored group with this name, or nil if
// there is none.
func (s *allSources) group(name string) *directiveSources {
	for _, v := range s.monitors {
		if v.monitor == name {
			return v
		}
	}
	return nil
}

// at returns where a directive was set, for use in errors about conflicting directives. It returns the
// zero Place if the directive was not set.
func (s *allSources) at(name, monitor string) Place {
	if v := s.find(Lookup(s.part, name), monitor); v != nil {
		return v.at
	}
	return Place{}
}

// fill creates the component's configuration struct. It sets the defaults and then overrides them with
// the values in s.
func fill[C Config](s *allSources) *C {
	cfg := new(C)
	setDefaults(cfg, s.part, false)
	for _, v := range s.all {
		if v.monitor == "" {
			s.check(v, assign(cfg, v.directive, combine(v.directive, v.texts)))
		}
	}
	any(cfg).(interface{ relaxAuthClients(*allSources) }).relaxAuthClients(s)
	if proxy, ok := any(cfg).(*ProxyConfig); ok {
		proxy.Container = containerInEnvironment()
	}
	if sentinel, ok := any(cfg).(*SentinelConfig); ok {
		sentinel.DefaultAuthPass = os.Getenv(Variable("auth-pass"))
		for _, declared := range s.monitors {
			sentinel.Monitors = append(sentinel.Monitors, s.monitorOf(declared.monitor))
		}
	}
	return cfg
}

func (s *allSources) monitorOf(name string) Monitor {
	m := NewMonitor(name, "")
	for _, v := range s.all {
		if v.monitor == name {
			s.check(v, assign(&m, v.directive, combine(v.directive, v.texts)))
		}
	}
	return m
}

func (s *allSources) check(v *directiveSources, err error) {
	if err != nil {
		s.problems.add(v.at, v.key, err)
	}
}
