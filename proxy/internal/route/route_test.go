package route

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/command"
)

func classOfLine(line string) Class {
	var args [][]byte
	for _, w := range strings.Fields(line) {
		args = append(args, []byte(w))
	}
	return ClassOfRequest(command.Find(args), args)
}

func TestClasses(t *testing.T) {
	for line, want := range map[string]Class{
		"GET k": Read, "get k": Read, "MGET a b": Read, "SET k v": Write, "NOSUCH x": Write,
		"DBSIZE": MasterRead, "SCAN 0": Scan, "HSCAN k 0": Scan, "INFO": MasterRead, "KEYS *": MasterRead,
		"EVAL x 0": Write, "EVAL_RO x 0": MasterRead, "BLPOP k 0": Block, "WAIT 1 0": Block,
		"XREAD STREAMS s 0": Read, "XREAD BLOCK 0 STREAMS s 0": Block,
		"XREADGROUP GROUP g c STREAMS s >": Write, "XREADGROUP GROUP g c BLOCK 1 STREAMS s >": Block,
		"SUBSCRIBE c": Subscribe, "PUBLISH c m": Write, "MONITOR": Monitor, "CLIENT TRACKING ON": Tracking,
		"CLIENT CACHING YES": Caching, "CLIENT ID": Session, "PING": Session, "MULTI": SessionControl, "QUIT": SessionControl,
		"CLIENT NOSUCH x": Session, "CLIENT PAUSE 1": Write, "CONFIG GET *": MasterRead, "CONFIG SET a b": Users, "ACL SETUSER a": Users,
		"ACL WHOAMI": MasterRead, "CLUSTER SLOTS": MasterRead, "SCRIPT EXISTS x": MasterRead, "SCRIPT NOSUCH": Write,
		"PSYNC ? -1": Sync, "SCRIPT DEBUG YES": Sync, "HOLDFAST EPOCH": Sync, "HOLDFAST NOSUCH": Sync,
	} {
		if got := classOfLine(line); got != want {
			t.Errorf("%s: class %d, want %d", line, got, want)
		}
	}
}

// What one node remembers of a key is not replicated.
func TestReadsThatOnlyTheMasterAnswers(t *testing.T) {
	var got []string
	for _, c := range command.All {
		for _, x := range append([]*command.Command{c}, c.Subs...) {
			if ClassOf(x) == MasterRead && x.HasKeys() {
				got = append(got, x.Full)
			}
		}
	}
	slices.Sort(got)
	want := strings.Fields(`eval_ro evalsha_ro fcall_ro memory|usage object|encoding object|freq object|idletime object|refcount
		pfcount touch xinfo|consumers xinfo|groups xinfo|stream`)
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	for _, line := range []string{"INFO", "MEMORY STATS", "LATENCY LATEST", "SLOWLOG GET", "LASTSAVE", "DEBUG OBJECT k"} {
		if k := classOfLine(line); Choose(k, State{Policy: PreferReplica}) != ToMaster {
			t.Errorf("%s does not go to the master", line)
		}
	}
}

func TestRoute(t *testing.T) {
	prefer := State{Policy: PreferReplica}
	busy := func(b Target) State { return State{Policy: PreferReplica, PendingAt: b} }
	for _, x := range []struct {
		name string
		k    Class
		s    State
		want Target
	}{
		{"write", Write, prefer, ToMaster},
		{"read", Read, prefer, ToReplica},
		{"read, policy master", Read, State{Policy: MasterOnly}, ToMaster},
		{"scan", Scan, prefer, ToReplica},
		{"read behind a write", Read, busy(ToMaster), ToMaster},
		{"read behind a read", Read, busy(ToReplica), ToReplica},
		{"write behind a read of a replica", Write, busy(ToReplica), Later},
		{"keyless read behind a read of a replica", MasterRead, busy(ToReplica), Later},
		{"write behind a blocking command", Write, busy(ToDedicated), ToDedicated},
		{"blocking", Block, prefer, ToDedicated},
		{"blocking behind a write", Block, busy(ToMaster), Later},
		{"read of a watching session", Read, State{HasDedicated: true, Policy: PreferReplica}, ToDedicated},
		{"inside MULTI", Read, State{InMulti: true}, ToTransaction},
		{"PING inside MULTI", Session, State{InMulti: true}, ToTransaction},
		{"EXEC inside MULTI", SessionControl, State{InMulti: true}, ToProxy},
		{"PING", Session, prefer, ToProxy},
		{"PSYNC", Sync, prefer, Unsupported},
		{"PSYNC inside MULTI", Sync, State{InMulti: true}, ToTransaction},
	} {
		if got := Choose(x.k, x.s); got != x.want {
			t.Errorf("%s: target %d, want %d", x.name, got, x.want)
		}
	}
}

func TestHarmlessCommandsExist(t *testing.T) {
	for name := range harmless {
		container, sub, _ := strings.Cut(name, "|")
		if c := command.Find([][]byte{[]byte(container), []byte(sub)}); c == nil || c.Full != name {
			t.Errorf("there is no command %s", name)
		}
	}
}
