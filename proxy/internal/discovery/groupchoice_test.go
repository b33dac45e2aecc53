package discovery

import (
	"log/slog"
	"strings"
	"testing"

	"holdfast/election/topology"
	"holdfast/proxy/internal/redissentinel"
)

// In a step, "1a5" means that sentinel 1 reports epoch 5 of group a, and "1A5" the same without an id.
// "1-" is the loss of sentinel 1. Sentinels 1 to 3 are configured.
func TestGroupChoice(t *testing.T) {
	for name, c := range map[string]struct{ steps, want string }{
		"one is no majority":                   {"1a1", ""},
		"the newest of a majority":             {"1a2 2a1", "a2"},
		"the stranger answers first":           {"3b9 1a1 2a1", "a1"},
		"learned sentinels have no vote":       {"3b9 4b9 5b9", ""},
		"lost sentinels have no vote":          {"3b9 3- 2b9", ""},
		"the id is kept against all":           {"1a1 2a1 1b9 2b9 3b9", "a1"},
		"learned sentinels report changes":     {"1a1 2a1 4a2", "a2"},
		"provisionally":                        {"1a1 wait", "a1"},
		"provisionally, by a late answer":      {"wait 1a1", "a1"},
		"not if they disagree":                 {"1a1 3b9 wait", ""},
		"a minority overturns nothing":         {"1a1 wait 1- 3b9", "a1"},
		"a majority does":                      {"3b9 wait 1a1 2a1", "a1"},
		"a group without a master disagrees":   {"1A0 3b9 wait", "A0"},
		"sentinels that bootstrap again":       {"1a1 2a1 1A0 2A0 1a2", "a2"},
		"an earlier release":                   {"1A1 2A1 3A2", "A2"},
		"an earlier release beside a stranger": {"3b9 1A1 2A1 3b9", "A1"},
		"upgrade":                              {"1A1 2A1 3a1", "a1"},
		"downgrade":                            {"1a1 2a1 1A2", "a2"},
		"strangers of an earlier release":      {"1a1 2a1 2B9 3B9", "a1"},
	} {
		g := choiceAmong("1", "2", "3")
		for _, step := range strings.Fields(c.steps) {
			switch {
			case step == "wait":
				g.endWait()
			case step[1] == '-':
				g.lost(step[:1])
			default:
				_ = g.hear(step[:1], reportOf(step[1:]))
			}
		}
		chosen := reportOf(c.want)
		if chosen != nil && chosen.Epoch == 0 {
			chosen.Master.Addr = ""
		}
		if got, want := g.watch.Current().Marshal(), chosen.Marshal(); string(got) != string(want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func choiceAmong(sentinels ...string) *groupChoice {
	watch := new(topology.Watch)
	return newGroupChoice(sentinels, nil, watch, redissentinel.NewFollower("g", sentinels, nil, watch, slog.New(slog.DiscardHandler)))
}

func reportOf(text string) *topology.Topology {
	if text == "" {
		return nil
	}
	t := &topology.Topology{Group: "g", Epoch: uint64(text[1] - '0'), Master: topology.Node{Addr: strings.ToLower(text[:1])}}
	if t.Master.Addr == text[:1] {
		t.GroupID = text[:1]
	}
	return t
}

func TestGroupIsNotInheritedIntoAnotherConfiguration(t *testing.T) {
	for config, want := range map[string]bool{"g 1 2": true, "g 2 7": true, "g 7 8": false, "h 1 2": false} {
		words := strings.Fields(config)
		g := choiceAmong(words[1:]...)
		g.inherit(State{Topology: reportOf("a1"), Confirmed: true, Sentinels: []string{"1", "2"}}, words[0])
		if got := g.known().Confirmed; got != want {
			t.Errorf("%s: inherited %v", config, got)
		}
	}
}
