package sessions

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestManualListsTheExceptions(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/guarantees.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n## What a client can notice\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var listed, permitted []string
	for _, row := range regexp.MustCompile(`(?m)^\| \*\*(.+?)\*\*`).FindAllStringSubmatch(section, -1) {
		listed = append(listed, row[1])
	}
	for _, x := range Exceptions {
		permitted = append(permitted, x.Name)
	}
	if !slices.Equal(listed, permitted) {
		t.Errorf("the manual lists %q, the comparison permits %q", listed, permitted)
	}
}

func TestSeedDeterminesTheScript(t *testing.T) {
	for seed := range uint64(50) {
		if !reflect.DeepEqual(Generate(Group, seed, Events), Generate(Group, seed, Events)) {
			t.Errorf("seed %d gives two different scripts", seed)
		}
	}
}

// An outage is left out: no request that needs a master succeeds in it.
func TestEveryFeatureMeetsEveryEvent(t *testing.T) {
	events := slices.DeleteFunc(slices.Clone(Events), func(e Event) bool { return e == Outage })
	report := NewReport()
	for seed := range uint64(1000) {
		report.Add("none", events, []Result{{script: Generate(Group, seed, events)}})
	}
	for feature, sessions := range report.coverage {
		if len(sessions) != len(events) {
			t.Errorf("%s meets only %v", feature, sessions)
		}
	}
}

// Each difference is permitted during the events that the manual names, and never during others.
func TestExceptionsAreNarrow(t *testing.T) {
	crashes := eventList{KillMaster, ReloadKill, NoMaster, Outage}
	changes := append(eventList{Switchover}, crashes...)
	first, second := entry{kind: message, text: "1"}, entry{kind: message, text: "2"}
	key, all := entry{kind: invalidation, text: "key"}, entry{kind: flush, text: "all"}
	replies := func(command string, traits trait, want, got string) [2]transcript {
		req := &request{args: strings.Fields(command), traits: traits}
		return [2]transcript{{{request: req, text: want}}, {{request: req, text: got}}}
	}
	for name, c := range map[string]struct {
		wantAndGot [2]transcript
		permitted  eventList
	}{
		"no difference":           {replies("INCR k", 0, ":1", ":1"), Events},
		"repeated write":          {replies("INCR k", 0, ":1", ":2"), nil},
		"unknown write":           {replies("INCR k", 0, ":1", "-UNKNOWN"), eventList{Outage}},
		"unknown PUBLISH":         {replies("PUBLISH c m", publishes, ":1", "-UNKNOWN"), crashes},
		"uncounted subscriber":    {replies("PUBLISH c m", publishes, ":1", ":0"), crashes},
		"extra subscriber":        {replies("PUBLISH c m", publishes, ":1", ":2"), nil},
		"stale after a reply":     {replies("GET k", 0, "$1", "$nil"), nil},
		"stale after a message":   {replies("GET k", afterMessage, "$1", "$nil"), crashes},
		"aborted with WATCH":      {replies("EXEC", watched, "*[]", "*nil"), changes},
		"aborted without WATCH":   {replies("EXEC", 0, "*[]", "*nil"), nil},
		"WATCH misses a change":   {replies("EXEC", watched, "*nil", "*[]"), nil},
		"lost message":            {[2]transcript{{first, second}, {second}}, crashes},
		"repeated message":        {[2]transcript{{first}, {first, first}}, crashes},
		"reordered messages":      {[2]transcript{{first, second}, {second, first}}, crashes},
		"invented message":        {[2]transcript{{first}, {first, second}}, nil},
		"lost invalidation":       {[2]transcript{{key}, {}}, nil},
		"superseded invalidation": {[2]transcript{{key}, {all}}, changes},
		"closed connection":       {[2]transcript{{first}, {first, {kind: breakdown, text: closed}}}, nil},
	} {
		for _, entries := range c.wantAndGot {
			for i := range entries {
				entries[i].step = 1
			}
		}
		for _, e := range Events {
			script := &Script{steps: []step{{op: opBeginEvent, event: e}, {op: opCollect}, {op: opEndEvent, event: e}}}
			if r := compare(script, false, c.wantAndGot[0], c.wantAndGot[1]); r.Failed() == c.permitted.has(e) {
				t.Errorf("%s during %s: failed = %v", name, e, r.Failed())
			}
		}
	}
}

func TestEventExcusesOnlyTheStepsThatItOverlaps(t *testing.T) {
	s := &Script{steps: []step{{}, {op: opBeginEvent, event: KillMaster}, {}, {op: opEndEvent}, {}, {op: opBeginEvent, event: Reload}, {}}}
	for steps, want := range map[[2]int]eventList{
		{0, 0}: nil, {2, 2}: {KillMaster}, {0, 4}: {KillMaster}, {4, 4}: nil, {4, 6}: {Reload}, {2, 6}: {KillMaster, Reload},
	} {
		if got := s.eventsBetween(steps[0], steps[1]); !slices.Equal(got, want) {
			t.Errorf("steps %v overlap %v, want %v", steps, got, want)
		}
	}
}
