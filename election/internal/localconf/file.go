// Package localconf manages the configuration that belongs to one sentinel and is not replicated: its
// settings, its ACL users, and the file that stores them.
package localconf

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
	"holdfast/election/internal/membership"
)

// File keeps the configuration file up to date with the groups, their masters and the raft members, as
// Redis Sentinel does: operators read the file, and a sentinel that loses its raft log starts from it.
// SENTINEL CONFIG SET is saved there too. The settings of a group are stored in the raft log instead.
type File struct {
	Path string // empty or conf.Stdin if there is no file

	cfg      *conf.SentinelConfig // the configuration at startup
	settings *conf.Settings[conf.SentinelConfig]
	state    func() *group.State
	members  func() []consensus.Member
	mu       sync.Mutex // serializes rewrites of the file
}

// New returns the File that settings were read from. state and members return the committed state and
// the voting raft members.
func New(settings *conf.Settings[conf.SentinelConfig], state func() *group.State, members func() []consensus.Member) *File {
	return &File{Path: settings.File(), cfg: settings.Config(), settings: settings, state: state, members: members}
}

// Exists reports whether there is a file to write to.
func (f *File) Exists() bool { return f.Path != "" && f.Path != conf.Stdin }

// Name returns the absolute path, or "" if there is no file.
func (f *File) Name() string {
	if !f.Exists() {
		return ""
	}
	abs, _ := filepath.Abs(f.Path)
	return abs
}

// write makes changes in the file. Without a file it does nothing.
func (f *File) write(changes ...conf.Change) error {
	return f.writeLatest(func() []conf.Change { return changes })
}

// writeLatest calls the given function and writes the changes that it returns to the configuration
// file. Both happen under f.mu, so that the later of two concurrent calls saves the newer state.
func (f *File) writeLatest(changes func() []conf.Change) error {
	if !f.Exists() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.settings.RewriteFile(f.Path, changes()...)
}

// SaveGroups adds, updates or removes the named groups to match the committed state.
func (f *File) SaveGroups(names []string) error {
	return f.writeLatest(func() []conf.Change { return groupChanges(f.state(), names, f.tablesInFile(), len(f.members())) })
}

// SaveMembers writes the current raft members.
func (f *File) SaveMembers() error { return f.writeLatest(f.memberChanges) }

// SaveOptions writes options of a group, and the group itself if it is new. An empty value removes the option.
func (f *File) SaveOptions(name string, options []group.Option) error {
	var changes []conf.Change
	for _, o := range options {
		changes = append(changes, conf.Change{Key: MonitorKey(o.Name), Monitor: name, Text: o.Value, Remove: o.Value == ""})
	}
	return f.writeLatest(func() []conf.Change { return append(f.addedGroupChanges(), changes...) })
}

// groupChanges returns the edits that bring the named groups up to date in the configuration file. A
// new group gets a section with its master and quorum; its other settings stay in the raft log. The
// section of an earlier group with the same name is replaced, so that its password is not sent to the
// new address. The saved quorum never exceeds the number of sentinels.
func groupChanges(state *group.State, names []string, tables map[string]conf.Monitor, sentinels int) (changes []conf.Change) {
	for _, name := range names {
		g := state.Groups[name]
		table, known := tables[name]
		if g == nil || known && !Describes(table, g) {
			changes, known = append(changes, conf.Change{Key: "monitor.name", Monitor: name, Remove: true}), false
		}
		if g == nil {
			continue
		}
		changes = append(changes, conf.Change{Key: "monitor.master", Monitor: name, Text: g.ClientMaster()})
		if !known || sentinels > 0 && table.Quorum > sentinels {
			changes = append(changes, conf.Change{Key: "monitor.quorum", Monitor: name, Text: strconv.Itoa(min(g.Settings.Quorum, max(sentinels, 1)))})
		}
	}
	return changes
}

// addedGroupChanges returns the changes that declare the groups which were added since the start.
func (f *File) addedGroupChanges() []conf.Change {
	state, atStart := f.state(), Masters(f.cfg)
	added := slices.DeleteFunc(state.Names(), func(name string) bool { return atStart[name] != "" })
	return groupChanges(state, added, f.tablesInFile(), len(f.members()))
}

// tablesInFile returns the group sections that a restart would read from the configuration file, by
// group name.
func (f *File) tablesInFile() map[string]conf.Monitor {
	cfg, err := f.settings.AfterRewrite()
	if err != nil {
		cfg = f.cfg
	}
	tables := map[string]conf.Monitor{}
	for _, m := range cfg.Monitors {
		tables[m.Name] = m
	}
	return tables
}

// Masters returns the configured master address of each group.
func Masters(cfg *conf.SentinelConfig) map[string]string {
	all := map[string]string{}
	for _, m := range cfg.Monitors {
		all[m.Name] = m.Master
	}
	return all
}

// memberChanges returns the configuration file edits that set raft.members to the current members.
// They also cover the directives that would conflict with the new list at the next start.
func (f *File) memberChanges() (changes []conf.Change) {
	all := f.members()
	changes = append(changes, conf.Change{Key: "raft.members", Text: membership.Format(all)})
	if single := len(all) == 1; single != f.cfg.Raft.Single {
		changes = append(changes, conf.Change{Key: "raft.single", Text: map[bool]string{true: "yes", false: "no"}[single]})
	}
	for _, m := range f.cfg.Monitors {
		if g := f.state().Groups[m.Name]; g != nil && m.Quorum > len(all) {
			changes = append(changes, conf.Change{Key: "monitor.quorum", Monitor: m.Name, Text: fmt.Sprint(min(g.Settings.Quorum, len(all)))})
		}
	}
	return append(changes, f.addedGroupChanges()...)
}

// Describes reports whether a section of the configuration file refers to g, and not to an earlier
// group with the same name. If SENTINEL MONITOR added g, the section must name the address given to
// that command, or a node that has accepted these sentinels (Native). An address that a master merely
// lists as a replica is not enough.
func Describes(table conf.Monitor, g *group.Group) bool {
	belongs := func(addr string) bool { return addr == g.AskedAt || g.Nodes[addr].Native }
	return g.AskedAt == "" || belongs(table.Master) || slices.ContainsFunc(table.Replicas, belongs)
}

// MonitorKey returns the directive name for an option of SENTINEL SET.
func MonitorKey(option string) string { return "monitor." + strings.ToLower(option) }
