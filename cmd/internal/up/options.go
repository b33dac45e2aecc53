package up

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/internal/supervise"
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

	Extra supervise.Settings // directives for the components, in the order given

	users    supervise.SentinelUsers
	warnings []string
}

// Defaults returns the options of a bare `holdfast up`.
func Defaults() Options {
	return Options{
		Dir: supervise.DefaultDir, Nodes: 3, Sentinels: 3, Proxies: 1,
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
	flags, warnings, err := supervise.ReadFlags(args)
	if err != nil {
		return o, err
	}
	own := o.own()
	for _, f := range append(secretsInEnvironment(), withPasswordFile(flags)...) {
		if target, ok := own[f.Key]; ok {
			err = store(target, f.Value)
			if why := (&conf.Directive{Name: f.Key, Type: conf.Duration}).UnitWarning(f.Value); why != "" && target == &o.RestartAfter {
				warnings = append(warnings, why)
			}
		} else {
			err = o.addSetting(f.Key, f.Value)
		}
		if err != nil {
			return o, fmt.Errorf("--%s: %w", f.Key, err)
		}
	}
	o.users.Limit(o.Extra)
	o.warnings = slices.Concat(warnings, o.warnings, o.users.Warnings)
	for _, port := range []*int{&o.ProxyPort, &o.NodePort, &o.SentinelPort, &o.RaftPort, &o.AdminPort} {
		*port += o.PortOffset
	}
	return o, o.validate()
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

// reserved lists directives that the user cannot pass because `holdfast up` sets them, in addition to those
// that supervise.Route refuses. Each maps to the flag to use instead, or to "" if there is none.
// Their aliases, such as raft-listen, are not listed, because released command lines may contain them.
var reserved = map[string]string{
	"port": "--node-port, --sentinel-port or --proxy-port", "bind": "", "dir": "--dir", "admin": "--admin-port",
	"logfile": "", "pidfile": "", "sentinels": "--sentinel-port", "raft.id": "",
	"raft.listen": "--raft-port", "raft.advertise": "--raft-port", "raft.members": "--raft-port", "raft.single": "--sentinels",
}

func checkAllowed(t supervise.Target) error {
	instead, ok := reserved[t.Key]
	switch {
	case strings.HasPrefix(t.Name, "floating-address"):
		return fmt.Errorf("%s is for a group of several machines: use holdfast serve on each", t.Name)
	case !ok:
		return nil
	case instead == "":
		return supervise.ErrDerived
	}
	return fmt.Errorf("holdfast up sets %s by itself; use %s", t.Name, instead)
}

// addSetting leaves it to the components to check the value, because they accept more on their command line
// than in a file.
func (o *Options) addSetting(key, value string) error {
	targets, err := supervise.Route(key, checkAllowed)
	for _, t := range targets {
		if why := t.UnitWarning(value); why != "" {
			o.warnings = append(o.warnings, why)
		}
		o.users.Note(t, value)
		if t.Name == "tls-group-ca" && value != "" { // tools read it from other working directories
			value = absolute(value)
		}
		o.Extra.Add(t.Kind, t.Name, value)
	}
	return err
}

// choosesPersistence reports whether the user has set appendonly or save for the nodes, which replaces
// the default of "appendonly yes". Directives such as appendfsync do not count: they only tune the
// file and must not turn it off.
func (o *Options) choosesPersistence() bool {
	return slices.ContainsFunc(o.Extra, func(s supervise.Setting) bool { return s.Key == "appendonly" || s.Key == "save" })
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
