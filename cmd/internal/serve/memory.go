package serve

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/backend"
	"holdfast/conf"
)

// memory is what a machine's files say about its group. Each component has a part of it, so it outlasts
// the loss of any one directory, and it is newer than --peers and --join. The zero value knows nothing.
type memory struct {
	groupID  string // "" if the node has none
	machines []string
}

func recall(dir string) (m memory) {
	var sentinels []string
	m.groupID, sentinels = backend.StoredGroup(componentDir(dir, conf.Node))
	for _, addr := range append(sentinels, storedList(dir, conf.Proxy, "sentinels")...) {
		m.machines = append(m.machines, hostOf(addr))
	}
	m.machines = slices.Compact(slices.Sorted(slices.Values(append(m.machines, listedMembers(dir)...))))
	return m
}

// memory returns what a machine without a raft log goes by. That is nothing if the operator has given it
// new peers, as after the loss of most machines, or another address.
func (p plan) memory() memory {
	before, _ := readRecord(p.dir) // readPlan reports a damaged file
	if len(p.join) == 0 && before.Entrance != "" && before.Entrance != p.record().Entrance {
		return memory{}
	}
	m := recall(p.dir)
	if !slices.Contains(m.machines, p.self) {
		m.machines = nil
	}
	return m
}

// owns reports whether the running sentinel that gave the answer may belong to the group of the machine
// self. A sentinel reports no group ID before its first leader or its group's first master.
func (m memory) owns(a answer, self string) bool {
	known, lists := slices.Contains(m.machines, a.host), slices.Contains(a.machines, self)
	switch {
	case m.groupID != "" && a.groupID != "":
		return m.groupID == a.groupID
	case m.groupID == "" && len(without(m.machines, self)) == 0:
		return true
	}
	return lists || known && a.led
}

var errOtherGroup = errors.New("it belongs to another group than the files here; to join that group, move this machine's directory aside")

// admitFromMemory is admit for a machine that may have been a member. answers include those of the
// machines that it remembers.
//
//  1. If a sentinel of its own group runs, only those count.
//  2. A machine of another group counts as silent: it has the address of one that is gone.
//  3. A group that it bootstraps gets no master before the remembered nodes have answered, or the operator
//     forces a failover. They may be cut off, and still have a master.
func (p plan) admitFromMemory(m memory, answers []answer) (entrance, error) {
	var own, named []answer
	for _, a := range answers {
		switch {
		case a.running && m.owns(a, p.self):
			own = append(own, a)
		case a.running:
			a = answer{host: a.host, err: errOtherGroup}
		case a.err != nil && len(m.machines) > 1 && !slices.Contains(m.machines, a.host):
			a.err = errors.New(a.err.Error()) // a stranger that refuses the login is no reason to give up
		}
		if slices.Contains(p.peers, a.host) || slices.Contains(p.join, a.host) {
			named = append(named, a)
		}
	}
	if len(own) > 0 && len(m.machines) > 0 {
		named = own
	}
	e, err := p.admit(named)
	if err == nil && e.through == "" {
		e.awaited = slices.DeleteFunc(slices.Clone(m.machines), func(host string) bool { return slices.Contains(e.machines, host) })
	}
	return e, err
}

func raftLog(dir string) string { return filepath.Join(componentDir(dir, conf.Sentinel), "raft.db") }

// listedMembers returns the machines that the sentinel last wrote to its file.
func listedMembers(dir string) (hosts []string) {
	for _, member := range storedList(dir, conf.Sentinel, "raft.members") {
		_, addr, _ := strings.Cut(member, "=")
		hosts = append(hosts, hostOf(addr))
	}
	return hosts
}

// storedList returns the words of a directive in a component's file.
func storedList(dir string, kind conf.Part, key string) (words []string) {
	entries, _ := conf.ReadEntries(File(dir, kind)) // plan.check reports a damaged file
	for _, e := range entries {
		if e.Key == key {
			text, _ := e.Text(conf.Lookup(kind, key))
			words = append(words, strings.Fields(text)...)
		}
	}
	return words
}
