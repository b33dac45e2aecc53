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
	manual, err := os.ReadFile("../../../../docs/guarantees.md")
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
		permitted  eventList // with a group
	}{
		"no difference":           {replies("INCR k", 0, ":1", ":1"), Events},
		"repeated write":          {replies("INCR k", 0, ":1", ":2"), nil},
		"unknown write":           {replies("INCR k", 0, ":1", "-UNKNOWN"), eventList{Outage}},
		"unknown PUBLISH":         {replies("PUBLISH c m", publishes, ":1", "-UNKNOWN"), eventList{Outage}},
		"uncounted subscriber":    {replies("PUBLISH c m", publishes, ":1", ":0"), crashes},
		"uncounted in EXEC":       {replies("EXEC", publishes, "*[:1 +OK :2]", "*[:1 +OK :0]"), crashes},
		"extra in EXEC":           {replies("EXEC", publishes, "*[:1 :1]", "*[:0 :2]"), nil},
		"failure in EXEC":         {replies("EXEC", publishes, "*[:1 +OK]", "*[:0 -ERR]"), nil},
		"extra subscriber":        {replies("PUBLISH c m", publishes, ":1", ":2"), nil},
		"stale after a reply":     {replies("GET k", 0, "$1", "$nil"), nil},
		"stale after a message":   {replies("GET k", afterMessage, "$1", "$nil"), nil},
		"aborted with WATCH":      {replies("EXEC", watched, "*[]", "*nil"), changes},
		"aborted without WATCH":   {replies("EXEC", 0, "*[]", "*nil"), nil},
		"WATCH misses a change":   {replies("EXEC", watched, "*nil", "*[]"), nil},
		"lost message":            {[2]transcript{{first, second}, {second}}, nil},
		"repeated message":        {[2]transcript{{first}, {first, first}}, nil},
		"reordered messages":      {[2]transcript{{first, second}, {second, first}}, nil},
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

// The exceptions for messages depend on the back end, on the proxies of the connections and on the subscriptions.
func TestExceptionsForMessages(t *testing.T) {
	one, two := entry{kind: message, step: 1, text: "1"}, entry{kind: message, step: 1, text: "2"}
	publish := &request{args: []string{"PUBLISH"}, traits: publishes}
	count := func(text string) transcript { return transcript{{step: 1, role: writer, request: publish, text: text}} }
	end := entry{kind: breakdown, step: 3, text: closed}
	pong := entry{step: 3, request: &request{args: []string{"PING"}, since: 3}, text: "+PONG"}
	afterwards := &request{args: publish.args, traits: publishes, since: 4}
	late := func(text string) entry { return entry{step: 4, role: writer, request: afterwards, text: text} }
	for name, c := range map[string]struct {
		kind                       Kind
		event                      Event
		apart, keyspace, permitted bool
		want, got                  transcript
	}{
		"plain, lost at a crash":         {kind: Plain, event: KillMaster, want: transcript{one, two}, got: transcript{two}, permitted: true},
		"plain, lost at a switchover":    {kind: Plain, event: Switchover, want: transcript{one, two}, got: transcript{two}},
		"plain, unknown at a crash":      {kind: Plain, event: KillMaster, want: count(":1"), got: count("-UNKNOWN"), permitted: true},
		"uncounted at another proxy":     {event: Switchover, apart: true, want: count(":1"), got: count(":0"), permitted: true},
		"uncounted at the same proxy":    {event: Switchover, want: count(":1"), got: count(":0")},
		"uncounted at a reload":          {event: Reload, apart: true, want: count(":1"), got: count(":0")},
		"uncounted before it is heard":   {event: KillMaster, want: transcript{late(":1")}, got: transcript{late(":0")}, permitted: true},
		"uncounted after it was heard":   {event: KillMaster, want: transcript{pong, late(":1")}, got: transcript{pong, late(":0")}},
		"closed after a prefix":          {event: KillMaster, keyspace: true, want: transcript{one, two}, got: transcript{one, end}, permitted: true},
		"closed after a gap":             {event: KillMaster, keyspace: true, want: transcript{one, two}, got: transcript{two, end}},
		"closed later":                   {event: KillMaster, keyspace: true, want: transcript{one, pong}, got: transcript{one, pong, end}},
		"closed at a switchover":         {event: Switchover, keyspace: true, want: transcript{one, two}, got: transcript{one, end}},
		"closed without keyspace events": {event: KillMaster, want: transcript{one, two}, got: transcript{one, end}},
		"open after a gap":               {event: KillMaster, keyspace: true, want: transcript{one, two}, got: transcript{two}},
	} {
		script := &Script{kind: c.kind, steps: []step{{op: opBeginEvent, event: c.event, keyspace: c.keyspace}, {op: opCollect}, {op: opEndEvent}, {}, {}}}
		if c.apart {
			script.proxies[writer] = 1
		}
		if r := compare(script, false, c.want, c.got); r.Failed() == c.permitted {
			t.Errorf("%s: failed = %v", name, r.Failed())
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
