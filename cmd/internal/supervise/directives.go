package supervise

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/conf"
)

// MonitorPrefix begins the names of a sentinel's directives for the group that it monitors.
const MonitorPrefix = "monitor."

// Setting is the value of one directive for one kind of component.
type Setting struct {
	Kind      conf.Part
	Key, Text string // Key is the directive's name, never an alias
}

// Settings lists values in the order in which they apply. The last value of a directive counts.
type Settings []Setting

// Add appends a value.
func (all *Settings) Add(kind conf.Part, key, text string) {
	*all = append(*all, Setting{kind, key, text})
}

// Value returns the value of a directive, or "".
func (all Settings) Value(kind conf.Part, key string) (text string) {
	for _, s := range all {
		if s.Kind == kind && s.Key == key {
			text = s.Text
		}
	}
	return text
}

// Target is a directive of one kind of component.
type Target struct {
	*conf.Directive
	Kind   conf.Part
	Key    string // the name or alias that the user has written, without the component
	Shared bool   // the user's key names no component
}

// derived lists the directives that follow from the plan of the group, or that would break supervision.
var derived = []string{"dir", "daemonize", "managed", "replicaof", "sentinels", "group", "master", "replicas", "monitor.master", "monitor.replicas"}

// Paths lists the directives whose file names are made absolute, because tools such as `holdfast status`
// read the proxy's configuration from other working directories.
var Paths = []string{"password-file", "tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file", "tls-ca-cert-file", "tls-ca-cert-dir", "tls-group-ca", "source-password-file", "source-ca"}

// Errors for keys that the user may not set.
var (
	ErrDerived = errors.New("holdfast sets this directive itself: remove it")
	ErrUnknown = errors.New("no component knows this key")
)

// Route returns the directives that a key sets: that of every component which knows it, or only that of the
// component which the key names, as in node.loglevel. The settings of the monitored group, such as quorum,
// need no prefix. With allow, a command refuses further directives, or says what to use instead.
func Route(key string, allow func(Target) error) (targets []Target, _ error) {
	kinds, key := kindsOf(key)
	for _, kind := range kinds {
		t := Target{cmp.Or(conf.Lookup(kind, key), conf.Lookup(kind, MonitorPrefix+key)), kind, key, len(kinds) > 1}
		if t.Directive == nil || kind == conf.Proxy && t.Name == "join" && t.Shared { // the sentinel's join is meant
			continue
		}
		if err := allow(t); err != nil {
			return nil, err
		}
		if slices.Contains(derived, t.Name) || kind == conf.Proxy && strings.HasPrefix(t.Name, "join") {
			return nil, ErrDerived
		}
		targets = append(targets, t)
	}
	if len(targets) == 0 {
		return nil, unknownKey(kinds, key)
	}
	return targets, nil
}

func kindsOf(key string) (_ []conf.Part, directive string) {
	kinds := []conf.Part{conf.Node, conf.Sentinel, conf.Proxy}
	for _, kind := range kinds {
		if directive, ok := strings.CutPrefix(key, kind.String()+"."); ok {
			return []conf.Part{kind}, directive
		}
	}
	if key == "admin" { // the proxy has the status page
		return []conf.Part{conf.Proxy}, key
	}
	return kinds, key
}

func unknownKey(kinds []conf.Part, key string) error {
	for _, kind := range kinds {
		if near := cmp.Or(conf.Nearest(kind, key), conf.Nearest(kind, MonitorPrefix+key)); near != "" {
			return fmt.Errorf("unknown key; did you mean %s?", strings.TrimPrefix(near, MonitorPrefix))
		}
	}
	return ErrUnknown
}
