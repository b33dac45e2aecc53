package up

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/conf"
)

// Options are the command line of `holdfast up`.
type Options struct {
	Dir          string
	Nodes        int
	Sentinels    int
	Proxies      int
	ProxyPort    int // port of the first proxy; this and the ports below increase by 1 per component
	NodePort     int
	SentinelPort int
	RaftPort     int
	AdminPort    int
	PortOffset   int           // offset that Parse has already added to the ports above
	RestartAfter time.Duration // delay before a component that exited is restarted; 0: never restart

	Extra []Setting // directives for the components, in the order given
}

// Setting is a directive for some of the components.
type Setting struct {
	Part  conf.Part // the components that the setting applies to
	Key   string
	Value string
}

// Defaults returns the options of a bare `holdfast up`.
func Defaults() Options {
	return Options{
		Dir: "data", Nodes: 3, Sentinels: 3, Proxies: 1,
		ProxyPort: 6380, NodePort: 7001, SentinelPort: 26379, RaftPort: 27379, AdminPort: 9121,
		RestartAfter: 5 * time.Second,
	}
}

// own maps the flags that `holdfast up` handles itself to the fields of o that store them.
func (o *Options) own() map[string]any {
	return map[string]any{
		"dir": &o.Dir, "nodes": &o.Nodes, "sentinels": &o.Sentinels, "proxies": &o.Proxies,
		"proxy-port": &o.ProxyPort, "node-port": &o.NodePort, "sentinel-port": &o.SentinelPort,
		"raft-port": &o.RaftPort, "admin-port": &o.AdminPort, "port-offset": &o.PortOffset, "restart-after": &o.RestartAfter,
	}
}

// Flags lists the flags that `holdfast up` handles itself instead of passing them to the components.
func Flags() []string {
	var all []string
	for key := range new(Options).own() {
		all = append(all, "--"+key)
	}
	return all
}

// Parse reads arguments of the form --key value or --key=value. A key that is not a flag of `holdfast
// up` is passed to every component that knows it; node.KEY, sentinel.KEY and proxy.KEY go only to that
// kind of component. Unknown keys are errors, as are directives that `holdfast up` must set itself.
func Parse(args []string) (Options, error) {
	o := Defaults()
	o.Extra = secretsInEnvironment()
	own := o.own()
	for len(args) > 0 {
		key, value, rest, err := NextFlag(args)
		if err != nil {
			return o, err
		}
		args = rest
		if target, ok := own[key]; ok {
			err = store(target, value)
		} else {
			err = o.addSetting(key, value)
		}
		if err != nil {
			return o, fmt.Errorf("--%s: %w", key, err)
		}
	}
	for _, port := range []*int{&o.ProxyPort, &o.NodePort, &o.SentinelPort, &o.RaftPort, &o.AdminPort} {
		*port += o.PortOffset
	}
	return o, o.validate()
}

// NextFlag splits the first flag, --key value or --key=value, from args, which must not be empty.
func NextFlag(args []string) (key, value string, rest []string, err error) {
	key, ok := strings.CutPrefix(args[0], "--")
	if !ok || key == "" {
		return "", "", nil, fmt.Errorf("%q is not a flag; write --key value", args[0])
	}
	if key, value, ok := strings.Cut(key, "="); ok {
		return strings.ToLower(key), value, args[1:], nil
	}
	if len(args) == 1 {
		return "", "", nil, fmt.Errorf("--%s needs a value", key)
	}
	return strings.ToLower(key), args[1], args[2:], nil
}

func store(target any, value string) (err error) {
	switch t := target.(type) {
	case *string:
		*t = value
	case *int:
		if *t, err = strconv.Atoi(value); err != nil {
			return fmt.Errorf("%q is not a number", value)
		}
	case *time.Duration:
		if ms, err := strconv.Atoi(value); err == nil {
			*t = time.Duration(ms) * time.Millisecond
			return nil
		}
		if *t, err = time.ParseDuration(value); err != nil {
			return fmt.Errorf("%q is not a duration such as 5s", value)
		}
	}
	return nil
}

// reserved lists the directives that the user cannot pass because `holdfast up` sets them. Each maps
// to the flag to use instead, or to "" if there is none.
var reserved = map[string]string{
	"port": "--node-port, --sentinel-port or --proxy-port", "bind": "", "dir": "--dir", "admin": "--admin-port",
	"logfile": "", "daemonize": "", "pidfile": "", "managed": "", "replicaof": "", "slaveof": "",
	"sentinels": "--sentinel-port", "group": "", "master": "", "replicas": "",
	"raft.id": "", "raft.listen": "--raft-port", "raft.advertise": "--raft-port", "raft.members": "--raft-port",
	"raft.single": "--sentinels",
}

var partNames = map[string]conf.Part{"node": conf.Node, "sentinel": conf.Sentinel, "proxy": conf.Proxy}

func (o *Options) addSetting(key, value string) error {
	s := Setting{Part: conf.All, Key: key, Value: value}
	if name, inner, ok := strings.Cut(key, "."); ok && partNames[name] != 0 {
		s.Part, s.Key = partNames[name], inner
	}
	if instead, ok := reserved[s.Key]; ok {
		if instead == "" {
			return fmt.Errorf("holdfast up sets %s by itself; remove this flag", s.Key)
		}
		return fmt.Errorf("holdfast up sets %s by itself; use %s", s.Key, instead)
	}
	if s.knownTo() == 0 {
		return fmt.Errorf("no component knows this key%s", near(s))
	}
	o.Extra = append(o.Extra, s)
	return nil
}

// knownTo returns the kinds of component, among those in s.Part, that support the directive s.Key.
func (s Setting) knownTo() conf.Part {
	var known conf.Part
	for _, part := range []conf.Part{conf.Node, conf.Sentinel, conf.Proxy} {
		if s.Part&part != 0 && s.flag(part) != "" {
			known |= part
		}
	}
	return known
}

// flag returns the command-line flag that passes s to a component, or "" if the component does not
// know the directive. A sentinel's per-group directive is set for Group, the only monitored group.
func (s Setting) flag(part conf.Part) string {
	switch {
	case conf.Lookup(part, s.Key) != nil && !strings.HasPrefix(s.Key, "monitor."):
		return "--" + s.Key
	case part == conf.Sentinel && conf.Lookup(part, "monitor."+s.Key) != nil:
		return "--monitor." + Group + "." + s.Key
	}
	return ""
}

// value returns the last value that the user gave for directive key to the given kind of component, or
// "".
func (o *Options) value(part conf.Part, key string) (value string) {
	for _, s := range o.Extra {
		if s.Key == key && s.Part&part != 0 {
			value = s.Value
		}
	}
	return value
}

// choosesPersistence reports whether the user has set appendonly or save for the nodes, which replaces
// the default of "appendonly yes". Directives such as appendfsync do not count: they only tune the
// file and must not turn it off.
func (o *Options) choosesPersistence() bool {
	return slices.ContainsFunc(o.Extra, func(s Setting) bool {
		return s.Part&conf.Node != 0 && (s.Key == "appendonly" || s.Key == "save")
	})
}

// near returns a "did you mean" suffix for the error about the unknown key s.Key, or "" if no
// directive has a similar name.
func near(s Setting) string {
	for _, part := range []conf.Part{conf.Node, conf.Sentinel, conf.Proxy} {
		for _, prefix := range []string{"", "monitor."} {
			if name := conf.Nearest(part, prefix+s.Key); name != "" && s.Part&part != 0 {
				return fmt.Sprintf("; did you mean %s?", strings.TrimPrefix(name, "monitor."))
			}
		}
	}
	return ""
}

func (o *Options) validate() error {
	switch {
	case o.Nodes < 1 || o.Sentinels < 1 || o.Proxies < 1:
		return fmt.Errorf("a group needs at least one node, one sentinel and one proxy (%d, %d and %d were asked for)",
			o.Nodes, o.Sentinels, o.Proxies)
	case o.Nodes+o.Sentinels+o.Proxies > 64:
		return fmt.Errorf("%d components are too many for one machine; at most 64", o.Nodes+o.Sentinels+o.Proxies)
	case o.RestartAfter < 0:
		return fmt.Errorf("--restart-after %v is negative", o.RestartAfter)
	}
	return nil
}
