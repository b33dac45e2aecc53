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
	ProxyPort    int // ports are consecutive from these
	NodePort     int
	SentinelPort int
	RaftPort     int
	AdminPort    int
	PortOffset   int           // was added to all these ports
	RestartAfter time.Duration // 0: a part that died stays dead

	Extra []Setting // directives for the parts, in the order given
}

// Setting is a directive for some of the parts.
type Setting struct {
	Part  conf.Part // the parts that it was meant for, or all
	Key   string
	Value string
}

// Defaults are the options of a bare `holdfast up`.
func Defaults() Options {
	return Options{
		Dir: "data", Nodes: 3, Sentinels: 3, Proxies: 1,
		ProxyPort: 6380, NodePort: 7001, SentinelPort: 26379, RaftPort: 27379, AdminPort: 9121,
		RestartAfter: 5 * time.Second,
	}
}

// own are the keys of up itself, and where each is stored.
func (o *Options) own() map[string]any {
	return map[string]any{
		"dir": &o.Dir, "nodes": &o.Nodes, "sentinels": &o.Sentinels, "proxies": &o.Proxies,
		"proxy-port": &o.ProxyPort, "node-port": &o.NodePort, "sentinel-port": &o.SentinelPort,
		"raft-port": &o.RaftPort, "admin-port": &o.AdminPort, "port-offset": &o.PortOffset, "restart-after": &o.RestartAfter,
	}
}

// Flags lists the flags of up itself.
func Flags() []string {
	var all []string
	for key := range new(Options).own() {
		all = append(all, "--"+key)
	}
	return all
}

// Parse reads --key value pairs, or --key=value. Keys that are not up's own go to every part
// that knows them; node.KEY, sentinel.KEY and proxy.KEY go to that part alone. An unknown key
// is an error, and so is one that up must set by itself.
func Parse(args []string) (Options, error) {
	o := Defaults()
	own := o.own()
	for len(args) > 0 {
		key, value, rest, err := pair(args)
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

func pair(args []string) (key, value string, rest []string, err error) {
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

// reserved are the directives that up sets by itself, with the flag of up that decides their
// values.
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
			return fmt.Errorf("up sets %s by itself", s.Key)
		}
		return fmt.Errorf("up sets %s by itself; use %s", s.Key, instead)
	}
	if s.knownTo() == 0 {
		return fmt.Errorf("no part knows this key%s", near(s))
	}
	o.Extra = append(o.Extra, s)
	return nil
}

// knownTo are the parts that s is for and that know it.
func (s Setting) knownTo() conf.Part {
	var known conf.Part
	for _, part := range []conf.Part{conf.Node, conf.Sentinel, conf.Proxy} {
		if s.Part&part != 0 && s.flag(part) != "" {
			known |= part
		}
	}
	return known
}

// flag is the flag for s on the command line of a part; "" if the part does not know it. A
// directive of a monitored group is set for the one group there is.
func (s Setting) flag(part conf.Part) string {
	switch {
	case conf.Lookup(part, s.Key) != nil && !strings.HasPrefix(s.Key, "monitor."):
		return "--" + s.Key
	case part == conf.Sentinel && conf.Lookup(part, "monitor."+s.Key) != nil:
		return "--monitor." + Group + "." + s.Key
	}
	return ""
}

// requirepass is the password that the parts of a kind were given; empty: none.
func (o *Options) requirepass(part conf.Part) (password string) {
	for _, s := range o.Extra {
		if s.Key == "requirepass" && s.Part&part != 0 {
			password = s.Value
		}
	}
	return password
}

// choosesPersistence reports whether the user has said which files the nodes write. Directives such as
// appendfsync only tune a file, and would be pointless if they turned it off.
func (o *Options) choosesPersistence() bool {
	return slices.ContainsFunc(o.Extra, func(s Setting) bool {
		return s.Part&conf.Node != 0 && (s.Key == "appendonly" || s.Key == "save")
	})
}

// near suggests the key that may have been meant.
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
		return fmt.Errorf("%d parts are more than one machine should hold; at most 64", o.Nodes+o.Sentinels+o.Proxies)
	case o.RestartAfter < 0:
		return fmt.Errorf("--restart-after %v is negative", o.RestartAfter)
	}
	return nil
}
