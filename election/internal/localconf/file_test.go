package localconf

import (
	"slices"
	"testing"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// A sentinel does not start with a quorum above the number of sentinels, so it must not write one.
func TestQuorumInFileFitsTheSentinels(t *testing.T) {
	state := group.NewState()
	state.Groups["m"] = &group.Group{Name: "m", Settings: group.Settings{Quorum: 3}}
	for _, tables := range []map[string]conf.Monitor{nil, {"m": {Name: "m", Quorum: 3}}} {
		changes := groupChanges(state, state.Names(), tables, 2)
		if !slices.Contains(changes, conf.Change{Key: "monitor.quorum", Monitor: "m", Text: "2"}) {
			t.Errorf("with %v in the file: %v", tables, changes)
		}
	}
}

// The password of an earlier group with the same name must not be saved with the new group's address.
func TestTableOfEarlierGroupIsReplaced(t *testing.T) {
	state := group.NewState()
	state.Groups["m"] = &group.Group{AskedAt: "new:1", Nodes: map[string]group.Node{"known:1": {Native: true}, "listed:1": {}}}
	for master, replaced := range map[string]bool{"new:1": false, "known:1": false, "listed:1": true, "old:1": true} {
		if changes := groupChanges(state, state.Names(), map[string]conf.Monitor{"m": {Master: master}}, 3); changes[0].Remove != replaced {
			t.Errorf("with master %s in the file: %+v", master, changes)
		}
	}
}
