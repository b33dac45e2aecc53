package serve

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// recordFile is the name of the file that holds a record.
const recordFile = up.MachineFile

// record is what the supervisor remembers between starts.
type record struct {
	Address    string `json:"address"`
	Group      string `json:"group"`
	PortOffset int    `json:"port_offset"`
	// Keys lists, by component, the directives that the supervisor has written. It deletes those that the
	// user no longer sets, and leaves alone what a component wrote, for example at CONFIG REWRITE.
	Keys map[string][]string `json:"keys"`
}

// readRecord returns the record in dir, or the zero record if there is none.
func readRecord(dir string) (r record, _ error) {
	file := filepath.Join(dir, recordFile)
	text, err := conf.ReadText(file)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), &r)
	}
	if err != nil {
		return r, fmt.Errorf("cannot read %s: %w; if it is damaged, delete it", file, err)
	}
	return r, nil
}

// identity returns the options that cannot change while the machine is a member, because the raft log
// contains them.
func (r record) identity() string {
	return fmt.Sprintf("--address %s --group %s --port-offset %d", r.Address, r.Group, r.PortOffset)
}

func (p plan) record() record {
	r := record{Address: p.self, Group: p.group, PortOffset: p.portOffset, Keys: map[string][]string{}}
	for _, s := range p.directives() {
		r.Keys[s.kind.String()] = append(r.Keys[s.kind.String()], s.key)
	}
	return r
}

// storedMembers returns the machines that the sentinel last wrote to its file. It returns nil if the
// raft log or a configuration file is missing.
func storedMembers(dir string) (hosts []string) {
	for _, file := range []string{filepath.Join(componentDir(dir, conf.Sentinel), "raft.db"), File(dir, conf.Node), File(dir, conf.Proxy)} {
		if _, err := os.Stat(file); err != nil {
			return nil
		}
	}
	entries, _ := conf.ReadEntries(File(dir, conf.Sentinel)) // plan.check reports a damaged file
	for _, e := range entries {
		if e.Key != "raft.members" {
			continue
		}
		text, _ := e.Text(conf.Lookup(conf.Sentinel, e.Key))
		for member := range strings.FieldsSeq(text) {
			_, addr, _ := strings.Cut(member, "=")
			hosts = append(hosts, hostOf(addr))
		}
	}
	return hosts
}

// Sentinels returns the addresses of the group's sentinels, as the machine in dir last knew them. It
// returns nil if that machine is not a member yet.
func Sentinels(dir string) []string {
	r, err := readRecord(dir)
	if err != nil {
		return nil
	}
	return (&options{portOffset: r.PortOffset}).addrs(storedMembers(dir), sentinelPort)
}

// write updates the components' files. membership is nil unless the machine is entering a group.
func (p plan) write(membership []setting) error {
	if err := p.editFiles(p.dir, membership); err != nil {
		return err
	}
	text, err := json.MarshalIndent(p.record(), "", "  ")
	if err != nil {
		return err
	}
	return conf.WriteAtomic(filepath.Join(p.dir, recordFile), append(text, '\n'), 0o600)
}

// check returns the configuration that write would produce, or the reason why it is invalid. It works on
// copies, so that a component can still restart after a failed reload.
func (p plan) check(membership []setting) (*configs, error) {
	scratch := filepath.Join(p.dir, ".check")
	if err := os.RemoveAll(scratch); err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	if err := p.editFiles(scratch, membership); err != nil {
		return nil, err
	}
	node, errNode := conf.Load[conf.NodeConfig](File(scratch, conf.Node), nil)
	sentinel, errSentinel := conf.Load[conf.SentinelConfig](File(scratch, conf.Sentinel), nil)
	proxy, errProxy := conf.Load[conf.ProxyConfig](File(scratch, conf.Proxy), nil)
	if err := cmp.Or(errNode, errSentinel, errProxy); err != nil {
		if e, ok := errors.AsType[*conf.Error](err); ok { // the line in the copy would mean nothing to the user
			return nil, fmt.Errorf("the configuration of the %s: %s: %w", filepath.Base(filepath.Dir(e.File)), e.Key, e.Err)
		}
		return nil, err
	}
	c := &configs{node: node.Config(), sentinel: sentinel.Config(), proxy: proxy.Config()}
	var err error
	c.access, err = view.ProxyAccess(c.proxy)
	return c, cmp.Or(err, c.checkExposure(), c.checkDistinct(), c.checkCertificates(), c.checkFiles())
}

const header = "# holdfast serve and the component update this file. Change settings in the file or flags of holdfast serve.\n"

// editFiles edits the components' files below dir. A missing file starts as a copy of the one in p.dir,
// or empty.
func (p plan) editFiles(dir string, membership []setting) error {
	before, err := readRecord(p.dir)
	if err != nil {
		return err
	}
	for _, kind := range kinds {
		file := File(dir, kind)
		if err := createFrom(file, File(p.dir, kind)); err != nil {
			return err
		}
		if err := conf.Rewrite(file, kind, p.changes(kind, before, membership)...); err != nil {
			return err
		}
	}
	return defaultReadPolicy(File(dir, conf.Proxy))
}

func createFrom(file, original string) error {
	if _, err := os.Stat(file); err == nil {
		return nil
	}
	text, err := conf.ReadText(original)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = header, nil
	}
	if err = cmp.Or(err, os.MkdirAll(filepath.Dir(file), 0o700)); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o600)
}

// changes returns the edits to one component's file.
func (p plan) changes(kind conf.Part, before record, membership []setting) (all []conf.Change) {
	add := func(s setting, remove bool) {
		c := conf.Change{Key: s.key, Text: s.text, Remove: remove}
		if strings.HasPrefix(s.key, monitorPrefix) {
			c.Monitor = p.group
		}
		if s.kind == kind {
			all = append(all, c)
		}
	}
	current := p.record().Keys[kind.String()]
	for _, key := range before.Keys[kind.String()] {
		if !slices.Contains(current, key) {
			add(setting{kind: kind, key: key}, true)
		}
	}
	for _, s := range membership {
		add(s, s.text == "")
	}
	for _, s := range p.directives() {
		add(s, false)
	}
	return all
}
