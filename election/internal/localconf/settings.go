//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

package localconf

import (
	"fmt"
	"net"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// Check returns an error for a SENTINEL CONFIG SET value that would prevent this sentinel from
// restarting.
func (f *File) Check(pairs []conf.Pair) error {
	for _, p := range pairs {
		if p != (conf.Pair{Name: "resolve-hostnames", Value: "no"}) {
			continue
		}
		if host := f.hostName(f.state()); host != "" {
			return fmt.Errorf("Invalid value '%s' to SENTINEL CONFIG SET '%s': %s is a host name", p.Value, p.Name, host)
		}
	}
	return nil
}

// hostName returns a host name among the addresses in the file and in the state, or "" if there is none.
func (f *File) hostName(state *group.State) string {
	var addrs []string
	for _, m := range f.cfg.Monitors {
		addrs = append(append(addrs, m.Master), m.Replicas...)
	}
	for _, g := range state.Groups {
		addrs = append(addrs, g.Addrs()...)
	}
	for _, addr := range addrs {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		if net.ParseIP(host) == nil {
			return host
		}
	}
	return ""
}

// Set changes settings of this sentinel, and then its file, if it has one.
func (f *File) Set(pairs []conf.Pair) error {
	var changes []conf.Change
	for _, p := range pairs {
		changes = append(changes, conf.Change{Key: p.Name, Text: p.Value})
	}
	if err := f.settings.Put(pairs...); err != nil {
		return err
	}
	f.settings.NoteCommand(pairs...)
	return f.write(changes...)
}

// Reset undoes Set, unless that has changed the operator's own file.
func (f *File) Reset(names []string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.settings.Reset(names, true, f.settings.Put)
}
