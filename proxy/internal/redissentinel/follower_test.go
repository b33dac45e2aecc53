package redissentinel

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"holdfast/election/topology"
)

// Sentinels 1 to 3 are configured. The nodes a, b and c form one group, and x another. The steps are:
//
//	1a5    sentinel 1 reports the master a in config epoch 5; a suffix adds:
//	       ! the master is down, E electing, S selecting, Pb promoting b, ~b the replica b is down, #r the run ID r,
//	       * the failover is coordinated
//	1-     sentinel 1 is lost
//	a#r    a connection to a finds the run ID r
//	a>b    a connection to a finds that it replicates from b
//	a=     a poll of a finds that it is a master
//	a|     a poll of a finds that FAILOVER has paused its writes
//
// The result is the master, the phase and the term.
func TestFollower(t *testing.T) {
	for name, c := range map[string]struct{ steps, want string }{
		"one is no majority":              {"1a0", ""},
		"one is enough after the wait":    {"1a0 wait", "a stable 1"},
		"but not beside a stranger":       {"1a0 2x9 wait", ""},
		"the highest epoch wins":          {"1a0 2a0 3b1 1a0 2a0", "b stable 2"},
		"a learned sentinel leads":        {"1a0 2a0 4b1", "b stable 2"},
		"an outdated sentinel is left":    {"1b1 2b1 1- 2- 3a0", "b stable 1"},
		"a stranger's epoch is ignored":   {"3x9 1a0 2a0 3x9", "a stable 1"},
		"a majority replaces a stranger":  {"3x9 wait 1a0 2a0", "a stable 2"},
		"monitored again":                 {"1a5 2a5 1b0 2b0", "b stable 2"},
		"one changes the address":         {"1a0 2a0 3a0 1b0", "a stable 1"},
		"down is no failover":             {"1a0! 2a0!", "a stable 1"},
		"an election":                     {"1a0!E 2a0!", "a failover 1"},
		"an isolated sentinel's election": {"1a0!E 2a0", "a stable 1"},
		"an ordered failover":             {"1a0E 2a0", "a switching 1"},
		"an aborted failover":             {"1a0!S 2a0 1a0", "a stable 1"},
		"a failover of the past":          {"1a0!S 2b1", "b stable 1"},
		"a promotion":                     {"1a0! 2a0!E 1a0!Pb b=", "a failover 1"},
		"its announcement":                {"1a0! 2a0! 1a0!Pb 1b1", "b stable 2"},
		"a promotion that is superseded":  {"1a0! 2a0! 1a0!Pb b= 1- 2a0!Pc 2c1", "c stable 2"},
		"two promotions":                  {"1a0!Pb 2a0!Pc", "a failover 1"},
		"a stuck promotion":               {"1a0 2a0 1a0Pb later 1a0Pb", "a stable 1"},
		"a slow promotion that succeeded": {"1a0 2a0 1a0Pb b= later 1a0Pb", "a switching 1"},
		"the leader is lost":              {"1a0S 2a0 1-", "a stable 1"},
		"an aborted promotion":            {"1a0 2a0 1a0Pb b= 1a0", "a stable 1"},
		"a handover":                      {"1a0 2a0 a>b 1a0", "b stable 2"},
		"a handover back":                 {"1a0 2a0 a>b b#r b>a", "a stable 3"},
		"replicas of each other":          {"1a0 2a0 a>b b>a a>b b>a", "b stable 2"},
		"a chain of replicas":             {"1a0 2a0 a>b b>c later b>c", "c stable 3"},
		"a handover to a stranger":        {"1a0 2a0 a>x", "a stable 1"},
		"a failover after a handover":     {"1a0 2a0 a>b 1c1", "c stable 3"},
		"a handover to a node that dies":  {"1a0 2a0 a>b 1a0~b 2a0~b", "b stable 2"},
		"the old master replaces it":      {"1a0 2a0 a>b 1a0~b 2a0~b a=", "a stable 3"},
		"but not while it is up":          {"1a0 2a0 a>b 1a0~b a=", "b stable 2"},
		"a restart":                       {"1a0#r 2a0#r a#s 1a0!#r", "a failover 2"},
		"a restart counts once":           {"1a0#r 2a0#r a#s 1a0#r 2a0#s 1a0#r 1a0#s", "a stable 2"},
		"a restart while idle":            {"1a0#r 2a0#r 1a0#s 2a0#r a#s", "a stable 2"},
		"a coordinated election":          {"1a0 2a0 1a0!E*", "a switching 1"},
		"its candidate has to wait":       {"1a0 2a0 1a0Pb* a>b", "a switching 1"},
		"until its clients are cut":       {"1a0 2a0 1a0Pb* 1b1*", "b switching 2"},
		"and no longer":                   {"1a0 2a0 1a0Pb* 1b1* later 1b1*", "b stable 2"},
		"a master that refuses to yield":  {"1a0 2a0 1a0Pb* a= later 1a0Pb*", "a stable 1"},
		"one that waits for its replica":  {"1a0 2a0 1a0Pb* a| later 1a0Pb*", "a switching 1"},
		"retired":                         {"1a0 2a0 retire 1b9 2b9 a>b", "a stable 1"},
	} {
		watch, now := new(topology.Watch), time.Now()
		f := NewFollower("g", []string{"1", "2", "3"}, nil, watch, slog.New(slog.DiscardHandler))
		for step := range strings.FieldsSeq(c.steps) {
			switch now = now.Add(time.Millisecond); {
			case step == "wait":
				f.EndWait(now)
			case step == "later":
				now = now.Add(stuckAfter)
			case step == "retire":
				f.Retire()
			case step[1] == '-':
				f.Lose(step[:1], now)
			case step[1] == '#':
				_ = f.CheckMaster(step[:1]+":1", 0, "\nrole:master\r\nrun_id:"+step[2:], now)
			case step[1] == '=':
				f.NotePoll(step[:1]+":1", "\nrole:master", now)
			case step[1] == '|':
				f.NotePoll(step[:1]+":1", "\nrole:master\r\nmaster_failover_state:waiting-for-sync", now)
			case step[1] == '>':
				_ = f.CheckMaster(step[:1]+":1", 0, "\nmaster_link_status:up\r\nmaster_port:1\r\nmaster_host:"+step[2:], now)
			default:
				_, _ = f.Hear(step[:1], reportOf(step[1:]), now)
			}
		}
		got := ""
		if now := watch.Current(); now != nil {
			got = fmt.Sprintf("%.1s %s %d", now.Master.Addr, now.Phase, now.RedisTerm)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func reportOf(text string) *Report {
	text, coordinated := strings.CutSuffix(text, "*")
	text, runID, _ := strings.Cut(text, "#")
	text, down, _ := strings.Cut(text, "~")
	r := &Report{Coordinated: coordinated, ConfigEpoch: uint64(text[1] - '0'), Master: topology.Node{Addr: text[:1] + ":1", RunID: runID, Up: !strings.Contains(text, "!")}}
	if stage := strings.TrimPrefix(text[2:], "!"); stage != "" {
		r.Stage, r.Candidate = Stage(strings.Index(" ESP", stage[:1])), stage[1:]+":1"
	}
	for _, addr := range []string{"a:1", "b:1", "c:1"} {
		if addr != r.Master.Addr && text[0] != 'x' {
			r.Replicas = append(r.Replicas, topology.Node{Addr: addr, Up: addr[:1] != down})
		}
	}
	return r
}
