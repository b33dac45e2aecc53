package up

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// StateFile is the name of the file below Dir that describes a running group.
const StateFile = "up.json"

// State lists the processes that `holdfast up` has started. A PID of 0 means that the component is not
// running at the moment.
type State struct {
	Proxies   []Process `json:"proxies"`
	Nodes     []Process `json:"nodes"`
	Sentinels []Process `json:"sentinels"`
	GroupCA   string    `json:"tls_group_ca,omitempty"`
}

// Access returns what a tool needs for the logins and TLS of the group in dir. The proxies' addresses are plain.
func (s *State) Access(dir string) (a view.Access, err error) {
	if proxies, _ := Configs[conf.ProxyConfig](dir, conf.Proxy); len(proxies) > 0 {
		return view.ProxyAccess(proxies[0])
	}
	if s.GroupCA != "" { // the group is another user's, or runs 0.2.0
		a.TLS, err = netio.ClientTLS(&conf.TLS{GroupCA: s.GroupCA})
	}
	return a, err
}

// Process is one running component.
type Process struct {
	Addr string `json:"addr"`
	PID  int    `json:"pid"`
	Dir  string `json:"dir,omitempty"` // the component's directory; set only for nodes and sentinels
}

// Addrs returns the addresses of processes.
func Addrs(processes []Process) (all []string) {
	for _, p := range processes {
		all = append(all, p.Addr)
	}
	return all
}

// ReadState reads the state of the group that runs in dir.
func ReadState(dir string) (*State, error) {
	file := filepath.Join(dir, StateFile)
	text, err := conf.ReadText(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cmp.Or(checkOwner(dir), fmt.Errorf("no group runs in %s (there is no %s); start one with `holdfast up --dir %s`", dir, file, dir))
	}
	if err != nil {
		return nil, err
	}
	s := new(State)
	if err := json.Unmarshal([]byte(text), s); err != nil {
		return nil, fmt.Errorf("%s is not a valid state file of `holdfast up`: %w; stop that group and start it again", file, err)
	}
	return s, nil
}

// writeState replaces the file by a rename, so that a reader sees all of the
// old one or all of the new one.
func writeState(dir string, s *State) error {
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return conf.WriteAtomic(filepath.Join(dir, StateFile), append(b, '\n'), 0o644)
}

// wasKilled reports whether the previous `holdfast up` in dir was killed, which leaves its state file
// behind.
func wasKilled(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, StateFile))
	return err == nil
}

func removeState(dir string) error {
	err := cmp.Or(os.Remove(filepath.Join(dir, StateFile)), os.Remove(filepath.Join(dir, flagsFile)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// snapshot returns the state of the components as they run now.
func snapshot(parts []*running, groupCA string) *State {
	s := &State{GroupCA: groupCA, Proxies: []Process{}, Nodes: []Process{}, Sentinels: []Process{}}
	for _, r := range parts {
		p := Process{Addr: r.Addr, PID: r.PID(), Dir: r.Dir}
		switch r.Kind {
		case conf.Node:
			s.Nodes = append(s.Nodes, p)
		case conf.Sentinel:
			s.Sentinels = append(s.Sentinels, p)
		case conf.Proxy:
			p.Dir = ""
			s.Proxies = append(s.Proxies, p)
		}
	}
	return s
}
