package persist

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
)

func TestWhichFileIsLater(t *testing.T) {
	file := func(id, lineage string, epoch, offset uint64, created, modified int64) fileState {
		return fileState{id, protocol.Position{Epoch: epoch, Offset: offset}, lineage, created, time.Unix(modified, 0)}
	}
	// The logs were begun at time 100, and last written at 200.
	group := logState{file("b", "x", 3, 500, 100, 200), []string{"a"}, time.Unix(100, 0)}
	alone := logState{file("b", "x", 0, 500, 100, 200), []string{"a"}, time.Unix(100, 0)}
	copied := logState{file("b", "x", 0, 500, 100, 900), nil, time.Unix(900, 0)}
	redis := logState{file("", "", 0, 0, 100, 200), nil, time.Unix(100, 0)}
	const promised = 5
	for _, tc := range []struct {
		name     string
		log      logState
		snapshot fileState
		want     string
	}{
		{"clean shutdown", group, file("b", "x", 3, 500, 300, 300), "redundant"},
		{"crash after a save", group, file("a", "x", 2, 400, 150, 150), "redundant"},
		{"saved before a full resync", alone, file("c", "x", 0, 900, 50, 50), "redundant"},
		{"old backup copied in", group, file("c", "x", 1, 10, 50, 300), "kept"},
		{"further in the same stream", group, file("b", "x", 3, 501, 300, 300), "loaded"},
		{"log cut by an operator", group, file("b", "x", 3, 600, 150, 150), "kept"},
		{"later epoch, lower offset", group, file("c", "y", 4, 10, 300, 300), "loaded"},
		{"later epoch, clock set back", group, file("c", "", 5, 600, 50, 50), "loaded"},
		{"earlier epoch, saved later", group, file("c", "x", 2, 900, 300, 300), "kept"},
		{"another group", group, file("c", "y", 9, 900, 300, 300), "kept"},
		{"no position, in a group", group, file("", "", 0, 0, 300, 300), "kept"},
		{"master restarted without the log", alone, file("c", "x", 0, 600, 300, 300), "loaded"},
		{"the same, and the directory was copied", copied, file("c", "", 0, 600, 300, 899), "loaded"},
		{"the same, from an old snapshot", alone, file("c", "x", 0, 100, 300, 300), "kept"},
		{"the same, and it dropped its backlog", alone, file("", "x", 0, 0, 300, 300), "loaded"},
		{"another server", alone, file("c", "y", 0, 900, 300, 300), "kept"},
		{"Redis had turned appendonly off", redis, file("", "", 0, 0, 300, 300), "loaded"},
		{"old backup of Redis copied in", redis, file("", "", 0, 0, 150, 300), "kept"},
	} {
		s, got := snapshotState{fileState: tc.snapshot}, "kept"
		if s.supersedes(tc.log, promised) {
			got = "loaded"
		} else if s.isRedundant(tc.log) {
			got = "redundant"
		}
		if got != tc.want {
			t.Errorf("%s: the snapshot is %s, want %s", tc.name, got, tc.want)
		}
	}
	if (snapshotState{file("", "", 0, 0, 300, 300), true}).supersedes(redis, 0) {
		t.Error("the snapshot of a server that started empty supersedes the log")
	}
}
