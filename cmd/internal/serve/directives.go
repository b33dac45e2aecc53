package serve

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/conf"
)

// takeDirective passes a directive to every component that knows it, or only to the component that the
// key names, as in node.loglevel.
func (o *options) takeDirective(e conf.Entry) error {
	targets, key := targetsOf(e.Key)
	known := false
	for _, kind := range targets {
		d := lookup(kind, key)
		if d == nil {
			continue
		}
		if err := checkAllowed(kind, d.Name, len(targets) > 1); err != nil {
			return err
		}
		text, err := e.Text(d)
		if err == nil && text != "" && slices.Contains(paths, d.Name) {
			text, err = filepath.Abs(text)
		}
		if err != nil {
			return err
		}
		o.add(kind, d, text, e.Place == conf.Place{})
		known = true
	}
	if !known {
		return unknownKey(targets, key)
	}
	return nil
}

// paths lists the directives whose file names are made absolute, because tools such as `holdfast status`
// read the proxy's configuration from other working directories.
var paths = []string{"password-file", "tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file", "tls-ca-cert-file", "tls-ca-cert-dir"}

// add records a value. The values of a repeatable flag, such as --user, accumulate.
func (o *options) add(kind conf.Part, d *conf.Directive, text string, isFlag bool) {
	if earlier := o.value(kind, d.Name); isFlag && d.Has(conf.Repeated) && d.Type != conf.Save && earlier != "" {
		separator := " "
		if d.Type == conf.Lines {
			separator = "\n"
		}
		text = earlier + separator + text
	}
	o.settings = append(o.settings, setting{kind, d.Name, text})
}

// value returns the user's value of a directive, or "".
func (o *options) value(kind conf.Part, key string) (text string) {
	for _, s := range o.settings {
		if s.kind == kind && s.key == key {
			text = s.text
		}
	}
	return text
}

func targetsOf(key string) (_ []conf.Part, directive string) {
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

// lookup finds a directive. The settings of the monitored group, such as quorum, need no prefix.
func lookup(kind conf.Part, key string) *conf.Directive {
	if d := conf.Lookup(kind, key); d != nil {
		return d
	}
	return conf.Lookup(kind, monitorPrefix+key)
}

const monitorPrefix = "monitor."

func unknownKey(targets []conf.Part, key string) error {
	if _, own := ownTypes[key]; own {
		return errors.New("applies to the whole machine: write it above the first table, without a prefix")
	}
	for _, kind := range targets {
		for _, prefix := range []string{"", monitorPrefix} {
			if near := conf.Nearest(kind, prefix+key); near != "" {
				return fmt.Errorf("unknown key; did you mean %s?", strings.TrimPrefix(near, monitorPrefix))
			}
		}
	}
	return errors.New("unknown key; see holdfast serve --help")
}

var (
	// derived lists the directives that follow from the list of machines, or that would break supervision.
	derived = []string{
		"dir", "daemonize", "supervised", "managed", "replicaof", "join", "sentinels", "group", "master", "replicas", "cluster",
		"monitor.name", "monitor.master", "monitor.replicas", "raft.id", "raft.advertise", "raft.members", "raft.single",
		"announce-ip", "announce-port", "replica-announce-ip", "replica-announce-port",
	}
	// exclusive lists the directives that name something which two processes cannot share.
	exclusive = []string{"unixsocket", "pidfile", "aclfile"}
)

// checkAllowed returns an error if the user may not set a directive for a component. The argument shared
// reports that the key names no component.
func checkAllowed(kind conf.Part, name string, shared bool) error {
	switch {
	case slices.Contains(derived, name):
		return errors.New("holdfast serve sets this directive itself: remove it")
	case name == "requirepass":
		return errors.New("would leave the raft port open: use password-file or password")
	case (name == "port" || name == "tls-port") && kind != conf.Proxy:
		return fmt.Errorf("use proxy.%s for the endpoint, or port-offset to move all ports", name)
	case shared && slices.Contains(exclusive, name):
		return fmt.Errorf("the components cannot share it: prefix the key with node., sentinel. or proxy., as in node.%s", name)
	}
	return nil
}
