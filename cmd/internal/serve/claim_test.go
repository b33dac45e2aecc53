package serve

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
)

func TestJudgeClaims(t *testing.T) {
	emptied := standing{emptied: true, age: time.Minute}
	survivor := standing{memory: memory{groupID: "g"}}
	unborn := standing{memory: memory{groupID: "g"}, unborn: true}
	for name, c := range map[string]struct {
		s      standing
		change func(*claim)
		want   verdict
	}{
		"emptied":                             {emptied, func(*claim) {}, stopAsClaimed},
		"emptied, and the others restarted":   {emptied, func(c *claim) { c.silence = -1 }, stopAsClaimed},
		"emptied, one of two":                 {emptied, func(c *claim) { c.led, c.stuck = false, true }, stopAsClaimed},
		"emptied, during an election":         {emptied, func(c *claim) { c.led = false }, carryOn},
		"emptied, heard from since":           {emptied, func(c *claim) { c.silence = time.Second }, carryOn},
		"emptied, another name":               {emptied, func(c *claim) { c.sameName = false }, carryOn},
		"emptied, no longer listed":           {emptied, func(c *claim) { c.machines = []string{"b"} }, carryOn},
		"emptied, the claimant is silent":     {emptied, func(c *claim) { c.answer = refuses("b") }, carryOn},
		"emptied, no master yet":              {standing{emptied: true, unborn: true}, func(*claim) {}, rejoinAfresh},
		"lost machines return":                {survivor, func(*claim) {}, carryOn},
		"they return before the failover":     {unborn, func(*claim) {}, rejoinAsItIs},
		"a stranger before the failover":      {unborn, func(c *claim) { c.groupID = "x" }, carryOn},
		"rolled back":                         {emptied, func(c *claim) { c.kind, c.led = protocol.LaterLog, false }, rejoinAfresh},
		"a copy":                              {standing{held: true}, func(c *claim) { c.kind = protocol.LaterLog }, rejoinAsItIs},
		"a copy, another log":                 {standing{held: true}, func(*claim) {}, carryOn},
		"rolled back, an earlier release":     {survivor, func(c *claim) { c.kind, c.leads = protocol.SameLog, true }, rejoinAfresh},
		"a removed one of an earlier release": {emptied, func(c *claim) { c.kind = protocol.SameLog }, carryOn},
	} {
		cl := claim{answer: answer{host: "b", machines: []string{"a", "b"}, running: true, led: true, groupID: "g"}, kind: protocol.OtherLog, sameName: true, silence: time.Hour}
		c.change(&cl)
		c.s.self = "a"
		if got := c.s.judge(cl); got != c.want {
			t.Errorf("%s: got verdict %d, want %d", name, got, c.want)
		}
	}
}

func TestClaimedMachineNamesBothWaysOut(t *testing.T) {
	text := claimedError{dir: "/d", self: "a", by: "b"}.Error()
	for _, want := range []string{"move /d aside and start this machine with --join b", "holdfast confirm --dir /d", "holdfast remove a on b"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q lacks %q", text, want)
		}
	}
}
