package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"holdfast/backend/check"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// recordFile is the name of the file that holds a record.
const recordFile = supervise.MachineFile

// record is what the supervisor remembers between starts.
type record struct {
	Address    string `json:"address"`
	Group      string `json:"group"`
	PortOffset int    `json:"port_offset"`
	// Entrance has the options --peers and --join of the last start; "" if an earlier release wrote the record.
	Entrance string `json:"entrance,omitempty"`
	// FreshDefault is false if the record was written by a build whose proxies do not default to fresh reads.
	// Without it, 0.5.0 too would remove the user's read-policy "master".
	FreshDefault bool `json:"fresh_default,omitempty"`
	// Keys lists, by component, the directives that the supervisor has written. It deletes those that the
	// user no longer sets, and leaves alone what a component wrote, for example at CONFIG REWRITE.
	Keys map[string][]string `json:"keys"`
	// MaskedKeys is like Keys, for the directives that an earlier release would fail to delete (conf.IsMasked).
	MaskedKeys map[string][]string `json:"masked_keys"`
	// Origins tells the components, by component and directive, where their values came from. Package conf reads it.
	Origins map[string]map[string]conf.Origin `json:"origins,omitempty"`
}

// written returns the directives that the supervisor may have written to a component's file. An earlier release
// drops MaskedKeys from the record. All masked directives then count, or those that the operator has removed in order
// to go back would return with the next upgrade. Settings of the group stay: a shorter backup-retention deletes data.
func (r record) written(kind conf.Part) []string {
	all := slices.Concat(r.Keys[kind.String()], r.MaskedKeys[kind.String()])
	for _, d := range conf.Directives(kind) {
		if conf.IsMasked(d.Name) && (!d.Settable() || r.MaskedKeys == nil && !d.OfGroup) {
			all = append(all, d.Name)
		}
	}
	return all
}

// readRecord returns the record in dir, or the zero record if there is none.
func readRecord(dir string) (r record, _ error) {
	file := filepath.Join(dir, recordFile)
	err := conf.ReadCheckedJSON(file, &r)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	} else if errors.Is(err, fs.ErrPermission) {
		return r, fmt.Errorf("dir: %w", err)
	}
	if err != nil {
		return r, fmt.Errorf("cannot read the machine's record: %w; if it is damaged, delete it", err)
	}
	return r, nil
}

// identity returns the options that cannot change while the machine is a member, because the raft log
// contains them.
func (r record) identity() string {
	return fmt.Sprintf("--address %s --group %s --port-offset %d", r.Address, r.Group, r.PortOffset)
}

func (p plan) record() record {
	r := record{Address: p.self, Group: p.group, PortOffset: p.portOffset, FreshDefault: true, Keys: map[string][]string{}, MaskedKeys: map[string][]string{}}
	r.Entrance = fmt.Sprintf("--peers %s --join %s", list(p.peers), list(p.join))
	r.Origins = p.origins()
	for _, s := range p.directives() {
		keys := r.Keys
		if conf.IsMasked(s.Key) {
			keys = r.MaskedKeys
		}
		keys[s.Kind.String()] = append(keys[s.Kind.String()], s.Key)
	}
	return r
}

// storedMembers returns the members of the sentinel's raft log, or nil if there is no log.
func storedMembers(dir string) []string {
	if !exists(raftLog(dir)) {
		return nil
	}
	return listedMembers(dir)
}

func (p plan) isOnlyMember() bool { return len(listedMembers(p.dir)) == 1 }

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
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

// write updates the components' files. membership is nil unless the machine is entering a group. It writes
// only files that change, so that a machine restarts and reloads on a full disk.
func (p plan) write(membership supervise.Settings) error {
	before, err := readRecord(p.dir)
	if err != nil {
		return err
	}
	for _, kind := range kinds {
		file := File(p.dir, kind)
		if err := createMissing(file); err != nil {
			return err
		}
		if err := rewrite(file, kind, p.changes(kind, before, membership)); err != nil {
			return err
		}
	}
	if reflect.DeepEqual(p.record(), before) {
		return nil
	}
	file := filepath.Join(p.dir, recordFile)
	return cmp.Or(conf.WriteAtomic(file, conf.CheckedJSON(p.record()), 0o600), conf.ProtectGenerated(file))
}

// check returns the configuration that write would produce, or the reason why it is invalid. It changes none
// of the files, so that a component can still restart after a failed reload.
func (p plan) check(membership supervise.Settings) (*configs, error) {
	before, err := readRecord(p.dir)
	if err != nil {
		return nil, err
	}
	c := &configs{}
	node, errNode := preview[conf.NodeConfig](p, c, conf.Node, p.changes(conf.Node, before, membership))
	sentinel, errSentinel := preview[conf.SentinelConfig](p, c, conf.Sentinel, p.changes(conf.Sentinel, before, membership))
	proxy, errProxy := preview[conf.ProxyConfig](p, c, conf.Proxy, p.changes(conf.Proxy, before, membership))
	if err := cmp.Or(errNode, errSentinel, errProxy); err != nil {
		if e, ok := errors.AsType[*conf.Error](err); ok { // the line in the edited text would mean nothing to the user
			if e.Key == "tls-port" && e.File != File(p.dir, conf.Proxy) { // see plan.listener
				e.Key = "tls-replication"
			}
			return nil, fmt.Errorf("the configuration of the %s: %s: %w", filepath.Base(filepath.Dir(e.File)), e.Key, e.Err)
		}
		return nil, err
	}
	c.node, c.sentinel, c.proxy = node, sentinel, proxy
	if c.metrics, err = p.metricsAddr(c); err != nil {
		return nil, err
	}
	var errLogins error
	c.logins, errLogins = supervise.ReadLogins(node, sentinel, proxy)
	c.access, err = view.ProxyAccess(c.proxy)
	return c, cmp.Or(err, c.checkPasswordMarks(), c.checkExposure(), c.listeners().CheckDistinct(), c.checkCertificates(), c.checkFiles(), errLogins, check.BackupSettings(c.node))
}

// preview returns a component's configuration after the changes, and adds its warnings to c.
func preview[C conf.Config](p plan, c *configs, kind conf.Part, changes []conf.Change) (*C, error) {
	cfg, warnings, err := conf.PreviewWithWarnings[C](File(p.dir, kind), changes...)
	for _, w := range warnings {
		if text := p.relocate(kind, w); text != "" && !slices.Contains(c.warnings, text) {
			c.warnings = append(c.warnings, text)
		}
	}
	return cfg, err
}

// header begins a generated file. Package conf recognizes its first sentence.
const header = "# holdfast serve and the component update this file. Change settings in the file or flags of holdfast serve.\n"

// createMissing creates a component's file without settings, unless it exists.
func createMissing(file string) error {
	if _, err := os.Stat(file); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return conf.WriteAtomic(file, []byte(header), 0o600)
}

// changes returns the edits to one component's file.
func (p plan) changes(kind conf.Part, before record, membership supervise.Settings) (all []conf.Change) {
	add := func(s supervise.Setting, remove bool) {
		c := conf.Change{Key: s.Key, Text: s.Text, Remove: remove}
		if strings.HasPrefix(s.Key, supervise.MonitorPrefix) {
			c.Monitor = p.group
		}
		if s.Kind == kind {
			all = append(all, c)
		}
	}
	current, written := p.directives(), before.written(kind)
	if kind == conf.Proxy && storedTLS(File(p.dir, kind)) != tlsOff { // also if the record is lost: the file would be invalid without the CA
		written = append(written, "tls-port")
	}
	for _, key := range written {
		if !slices.ContainsFunc(current, func(s supervise.Setting) bool { return s.Kind == kind && s.Key == key }) {
			add(supervise.Setting{Kind: kind, Key: key}, true)
		}
	}
	for _, s := range membership {
		add(s, s.Text == "")
	}
	for _, s := range current {
		add(s, false)
	}
	if kind == conf.Proxy {
		all = append(dropFormerReadPolicy(File(p.dir, kind), before), all...)
		if len(membership) == 0 {
			all = append(all, p.dropRemovedSentinels()...)
		}
	}
	return all
}
