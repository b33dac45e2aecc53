package redissentinel

import (
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/election/topology"
)

// The group has the sentinels 1 to 3, and v is an address that may lead to any sentinel. The steps are those
// of TestFollower. A report lists the group's other sentinels, unless it ends with:
//
//	?   the sentinel knows no peer and no replica
//	+   it knows no peer, and has c among its replicas
//
// The step "gone" finds that the master is gone. A result that ends with ! means that the follower is disowned.
func TestNewMasterNeedsEvidence(t *testing.T) {
	const met = "1a0 2a0 3a0 wait "
	for name, c := range map[string]struct{ configured, steps, want string }{
		"the only address turns stray":     {"3", met + "3- 3x0?", "a"},
		"with a higher epoch":              {"3", met + "3- 3x9?", "a"},
		"while the master is down":         {"3", met + "1a0! 2a0! 3- 3x9?", "a"},
		"while the others are silent":      {"3", met + "1- 2- 3- 3x9?", "a!"},
		"after a reload":                   {"3", met + "reload 3x9? wait 1a0", "a"},
		"it monitors an emptied replica":   {"3", met + "3- 3c0?", "a"},
		"that one with a higher epoch":     {"123", met + "3- 3c9?", "a"},
		"a stranger with a node in common": {"123", met + "3- 3x9+", "a"},
		"that stranger answers first":      {"123", "3x9+ 1a0 2a0", "a"},
		"one stray at two addresses":       {"v", "va0 " + met + "v- 3- vx0? 3x0?", "a"},
		"two strays and a witness":         {"123", met + "2- 3- 2x0? 3x0?", "a"},
		"a failover beside a stray":        {"3", met + "3- 3x9? 1b1", "b"},
		"a failover while disconnected":    {"3", met + "1- 2- 3- 2b1", "b"},
		"an unlisted replica is promoted":  {"3", met + "1x1+", "x"},
		"and the proxy has missed it":      {"123", met + "1- 2- 1x1+ 2x1+", "x"},
		"every sentinel monitors another":  {"123", met + "1- 1x0? 2- 2x0? 3- 3x0?", "x"},
		"also those that were learned":     {"v", "va0 " + met + "v- vx0? 1- 1x0? 2- 2x0? 3- 3x0?", "x"},
		"a replica is monitored instead":   {"v", "va5 v- 1b0 2b0 3b0", "b"},
		"only the epoch is reset":          {"3", "3a5 3- 3a0 3b1", "b"},
		"a rebuilt group after a restart":  {"3", met + "1- 2- 3- 3x0? restart 3x0?", "x"},
		"strays answer first in a reload":  {"123", met + "reload 2x0? 3x0? 1a0 wait", "a"},
		"monitored again without one":      {"3", met + "1- 3b0 2b0", "b"},
		"all addresses change":             {"v", "va0 wait v- vx0", "a!"},
		"and the master is gone":           {"v", "va0 wait v- vx0 gone", "x"},
		"a lone stray in an outage":        {"v", "va0 wait v- vx0? gone", "a!"},
		"another group in a failover":      {"v", "va0 " + met + "v- vx0 1a0! gone", "a"},
		"the only sentinel's master moves": {"v", "va0? wait v- vx0? gone", "x"},
		"a provisional choice is reloaded": {"123", "3x9? wait reload 3x9? 1a0 2a0", "a"},
	} {
		var f *Follower
		watch, now := new(topology.Watch), time.Now()
		start := func() {
			f = NewFollower("g", strings.Split(c.configured, ""), nil, watch, slog.New(slog.DiscardHandler))
		}
		start()
		for step := range strings.FieldsSeq(c.steps) {
			switch sentinel := step[:1]; {
			case step == "wait":
				f.EndWait(now)
			case step == "gone":
				f.GiveUpMaster(now)
			case step == "restart":
				start()
			case step == "reload":
				var state State
				if text, err := json.Marshal(f.State()); err != nil || json.Unmarshal(text, &state) != nil {
					t.Fatalf("%s: cannot pass the state %s on: %v", name, text, err)
				}
				start()
				f.Inherit(state, now)
			case step[1] == '-':
				f.Lose(sentinel, now)
			default:
				r := reportOf(strings.TrimRight(step[1:], "?+"))
				switch step[len(step)-1] {
				case '?':
					r.Replicas = nil
				case '+':
					r.Replicas = []topology.Node{{Addr: "c:1"}}
				default:
					r.HearsPeer = true
					r.Peers = slices.DeleteFunc([]string{"1", "2", "3"}, func(s string) bool { return s == strings.ReplaceAll(sentinel, "v", "1") })
				}
				_, _ = f.Hear(sentinel, r, now)
			}
		}
		got := watch.Current().Master.Addr[:1]
		if f.Disowned() {
			got += "!"
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
