package serve

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// line is a directive as the user has written it, in the file or as a flag.
type line struct {
	conf.Entry
	targets []supervise.Target
}

// neededBy returns the components without which a directive does not do what its user expects. It returns none if the
// directive makes sense for any single component, as loglevel does.
func neededBy(directive string) conf.Part {
	switch directive {
	case "availability-zone", "password", "password-file", "password-optional", "protected-mode",
		"tls-replication", "tls-group-lifetime":
		return conf.All
	case "proto-max-bulk-len", "client-query-buffer-limit": // a request passes both
		return conf.Node | conf.Proxy
	case "maxclients", "timeout", "tcp-keepalive", "client-output-buffer-limit": // clients connect to the proxy
		return conf.Proxy
	case "acllog-max-len", "acl-pubsub-default":
		return conf.Node
	case "write-acks": // the sentinels override the node's value
		return conf.Sentinel
	}
	if strings.HasPrefix(directive, "tls-") && conf.Lookup(conf.Proxy, directive) != nil {
		return conf.Proxy
	}
	return 0
}

// misplaced returns a warning for each line that misses components which need it, and get no other value. It is no
// error, because 0.3.0 starts with such a line.
func (o *options) misplaced() (warnings []string) {
	for _, l := range o.lines {
		t := l.targets[0]
		var missed []string
		for _, kind := range kinds {
			if neededBy(t.Name)&kind != 0 && !o.sets(kind, t.Name) {
				missed = append(missed, "the "+kind.String())
			}
		}
		if len(missed) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s: %s applies only to the %s here, but is needed by %s: %s",
				l.Place, t.Key, t.Kind, strings.Join(missed, " and "), moveAdvice(l.Place, t.Key)))
		}
	}
	return warnings
}

func (o *options) sets(kind conf.Part, directive string) bool {
	return os.Getenv(conf.Variable(directive)) != "" || slices.ContainsFunc(o.settings, func(s supervise.Setting) bool {
		return s.Kind == kind && strings.TrimPrefix(s.Key, supervise.MonitorPrefix) == directive
	})
}

// rightKey returns what to write instead of a refused key that only stands under the wrong table, or "".
func rightKey(key string) string {
	_, rest, found := strings.Cut(key, ".")
	if _, own := ownTypes[rest]; own || !found {
		return rest
	}
	if rest == "port" || rest == "tls-port" { // checkAllowed has better advice
		return ""
	}
	for _, candidate := range []string{rest, "proxy." + rest, "node." + rest} { // unixsocket and aclfile need a component
		if _, err := supervise.Route(candidate, checkAllowed); err == nil {
			return candidate
		}
	}
	return rightKey(rest)
}

func moveAdvice(at conf.Place, key string) string {
	if at.File == "" {
		return "write --" + key
	}
	return fmt.Sprintf("write %s = … above the first table", key)
}

// relocate words a component's warning, which is about a generated file, with the place of the user's line. It returns
// "" for a line that another component puts into effect.
func (o *options) relocate(kind conf.Part, w conf.Warning) string {
	name, _, _ := strings.Cut(cmp.Or(w.Key, w.Why), " ")
	for _, l := range slices.Backward(o.lines) {
		for _, t := range l.targets {
			if t.Kind != kind || t.Name != name {
				continue
			}
			if t.Inert != "" && l.targets[0].Inert == "" {
				return ""
			}
			w.Place, w.Key = l.Place, strings.TrimPrefix(w.Key, supervise.MonitorPrefix)
			return w.String()
		}
	}
	return strings.TrimPrefix(w.String(), w.Place.String()+": ")
}
