package servercheck

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/conf"
)

const (
	maxData            = 64 << 30      // the most data that a node holds, in bytes
	developmentVersion = "255.255.255" // what a server reports if it was not built from a release
)

var (
	// newestKnown holds the newest version of each product whose formats a node reads.
	newestKnown = map[string]string{"Redis": "8.8", "Valkey": "9.1"}

	supportedTypes = []string{"string", "list", "hash", "set", "zset", "stream"}

	// diagnosticCommands are commands that nodes lack. Monitoring tools use them, but applications do not.
	diagnosticCommands = []string{"commandlog", "hotkeys"}

	// visibleSettings are the directives that break clients if a node ignores or changes their value.
	visibleSettings = []string{"notify-keyspace-events", "rdma-port", "tls-auth-clients-user", "unixsocketgroup"}
)

// Assess decides what stands between the server and a move to Holdfast.
func Assess(f *Facts) *Report {
	r := &Report{facts: f, Unchecked: slices.Clone(f.Gaps)}
	r.assessVersion()
	r.assessDeployment()
	r.assessData()
	r.assessCommands()
	r.assessSettings()
	r.assessUsers()
	return r
}

func (r *Report) assessVersion() {
	name, version := r.facts.product()
	switch newest := newestKnown[name]; {
	case newest == "":
		r.Unchecked.add("formats: Holdfast is not tested with the files and replication of %s", name)
	case version == developmentVersion:
		r.Notes.add("this is a development build, and Holdfast knows %s up to %s: run holdfast check-rdb on a snapshot", name, newest)
	case isAfter(version, newest):
		r.Unchecked.add("formats: Holdfast knows %s up to %s: run holdfast check-rdb on a snapshot, and try a node as a replica", name, newest)
		if name == "Redis" && isAfter(version, "8.10") {
			r.Unchecked.add("keys: a node refuses sets with expiring members and keys marked by BLESS, which TYPE does not show")
		}
	}
}

func (r *Report) assessDeployment() {
	f := r.facts
	if f.inMode("cluster") {
		r.Obstacles.add("the server is part of a cluster, and nodes have no cluster mode: keep the cluster, and put holdfast proxy --cluster in front of it")
	}
	if f.Info["role"] == "slave" {
		r.Notes.add("the server is a replica: check the master too, because its clients may use other commands")
	}
	for _, name := range f.Modules {
		if name != "lua" { // Valkey lists its script engine as a module
			r.Notes.add("module %s is loaded, and Holdfast has no modules", name)
		}
	}
}

func (r *Report) assessData() {
	f := r.facts
	if size := f.Info.Int("used_memory_dataset"); size > maxData {
		r.Obstacles.add("the data takes %.1f GiB, and a node holds at most %d GiB: split it among groups", float64(size)/(1<<30), maxData>>30)
	}
	for _, kind := range slices.Sorted(maps.Keys(f.Types)) {
		if keys := f.Types[kind]; !slices.Contains(supportedTypes, kind) {
			r.Obstacles.add("type %s is not supported (%s, such as %.100q in database %d): convert or delete these keys",
				kind, counted(keys.Count, "key"), keys.Example, keys.DB)
		}
	}
	for _, name := range f.Indexes {
		r.Obstacles.add("search index %q would be lost: move it to another server, or drop it", name)
	}
}

func (r *Report) assessCommands() {
	calls := r.facts.calls()
	names := slices.Sorted(maps.Keys(calls))
	if !slices.ContainsFunc(names, usesData) {
		r.Notes.add("the statistics show no ordinary reads or writes: check again after the application has run")
	}
	for _, name := range names {
		parent, _, _ := strings.Cut(name, "|")
		shown := strings.ToUpper(strings.ReplaceAll(name, "|", " "))
		switch {
		case command.Named(name) != nil:
		case name == "ft._list": // an earlier check may have sent it
		case slices.Contains(diagnosticCommands, parent):
			r.Notes.add("command %s is supported only in part, by proxies (%s): tools that use it may get an error", shown, counted(calls[name], "call"))
		default:
			r.Obstacles.add("command %s is not supported (%s): change the clients that use it", shown, counted(calls[name], "call"))
		}
	}
}

// usesData reports whether name is a known read or write, other than those that the check itself sends.
func usesData(name string) bool {
	c := command.Named(name)
	return c != nil && c.Flags&(command.ReadOnly|command.Write) != 0 && name != "scan" && name != "type"
}

// calls returns how often each command has succeeded, by its full name in lower case. Clients cannot
// depend on a command that always failed.
func (f *Facts) calls() map[string]int64 {
	calls := map[string]int64{}
	for key := range f.Info {
		name, ok := strings.CutPrefix(key, "cmdstat_")
		stats := f.Info.Sub(key)
		if n := stats.Int("calls") - stats.Int("failed_calls"); ok && n > 0 {
			calls[strings.ToLower(name)] = n
		}
	}
	return calls
}

func (r *Report) assessSettings() {
	var absent []string
	for _, name := range slices.Sorted(maps.Keys(r.facts.Settings)) {
		value := r.facts.Settings[name]
		if d := conf.Lookup(conf.Node, name); d != nil && d.Name != name && r.facts.Settings[d.Name] == value {
			continue // CONFIG GET lists a directive under each of its names
		}
		if value != "" && r.assessSetting(name, value) {
			absent = append(absent, name)
		}
	}
	if len(absent) > 0 {
		r.Notes.add("settings without a counterpart are ignored: %s", strings.Join(absent, ", "))
	}
}

// assessSetting adds the findings about one setting. If the setting merely has no counterpart in Holdfast,
// it returns true instead: a module has dozens of those, so they share one note.
func (r *Report) assessSetting(name, value string) (absent bool) {
	warnings, err := conf.CheckSetting(name, value)
	if _, unknown := errors.AsType[*conf.UnknownError](err); unknown {
		r.Notes.add("setting %s is unknown: remove it if the configuration file has it", name)
	} else if err != nil {
		r.Obstacles.add("setting %s is refused: %v", name, err)
	}
	for _, w := range warnings {
		if w.Key != "" {
			w.Why = name + " is ignored: " + w.Why
		}
		switch {
		case slices.Contains(visibleSettings, name):
			r.Obstacles.add("setting %s; make sure that no client depends on it, then change it", w.Why)
		case conf.Lookup(conf.Node, name) == nil:
			absent = true
		default:
			r.Notes.add("setting %s", w.Why)
		}
	}
	return absent
}

func (r *Report) assessUsers() {
	for _, line := range r.facts.Users {
		words := acl.SplitRules(line) // "user", the name, and the rules
		if len(words) < 2 {
			r.Unchecked.add("users: a line of ACL LIST names no user")
			continue
		}
		users := acl.NewUsers()
		users.Warn = func(text string) { r.Notes.add("user %q: %s", words[1], text) }
		if err := users.Declare([][]string{words[1:]}); err != nil {
			r.Obstacles.add("user %q: %v", words[1], err)
		}
	}
}
