package supervise

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"holdfast/conf"
)

func TestRoute(t *testing.T) {
	for key, want := range map[string]string{
		"loglevel":        "node loglevel, sentinel loglevel, proxy loglevel",
		"proxy.loglevel":  "proxy loglevel",
		"write-acks":      "node write-acks, sentinel monitor.write-acks",
		"monitor.quorum":  "sentinel monitor.quorum",
		"admin":           "proxy admin",
		"node.admin":      "node admin",
		"slave-priority":  "node replica-priority",
		"slaveof":         ErrDerived.Error(),
		"sentinel.master": ErrDerived.Error(),
		"proxy.maxmemory": ErrUnknown.Error(),
		"quorun":          "unknown key; did you mean quorum?",
	} {
		var got []string
		targets, err := Route(key, func(Target) error { return nil })
		if err != nil {
			got = append(got, err.Error())
		}
		for _, target := range targets {
			got = append(got, target.Kind.String()+" "+target.Name)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
}

func TestQuorumAndWriteAcks(t *testing.T) {
	for _, c := range []struct {
		nodes, voters int
		fixed         bool
		quorum, acks  string
	}{
		{1, 1, false, "1", "1"}, {1, 1, true, "1", "0"}, {2, 1, true, "1", "1"}, {3, 3, true, "2", "1"},
		{5, 3, true, "2", "1"}, {3, 5, true, "3", "1"}, {5, 5, true, "3", "2"}, {5, 5, false, "3", "2"},
	} {
		s := Group{Nodes: make([]string, c.nodes), Voters: c.voters, Fixed: c.fixed}.Settings()
		if s.Value(conf.Sentinel, "monitor.quorum") != c.quorum || s.Value(conf.Sentinel, "monitor.write-acks") != c.acks {
			t.Errorf("%+v: got %v", c, s)
		}
	}
}

func TestListenersThatExcludeEachOther(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"127.0.0.1:1", "127.0.0.1:1"}: true,
		{"0.0.0.0:1", "127.0.0.1:1"}:   true,
		{"localhost:1", ":1"}:          true,
		{"[::1]:1", "[::]:1"}:          true,
		{"127.0.0.1:1", "127.0.0.2:1"}: false,
		{"0.0.0.0:1", "0.0.0.0:2"}:     false,
		{"0.0.0.0:1", "[::]:1"}:        false,
		{"127.0.0.1:0", "127.0.0.1:0"}: false,
	} {
		if err := (Listeners{{Addr: pair[0]}, {Addr: pair[1]}}).CheckDistinct(); (err != nil) != want {
			t.Errorf("%v: error %v", pair, err)
		}
	}
}

// What both commands need belongs in this package, where it exists once.
func TestCommandsDoNotDependOnEachOther(t *testing.T) {
	const dir = "holdfast/cmd/internal/"
	for pkg, other := range map[string]string{"serve": "up", "up": "serve"} {
		out, err := exec.Command("go", "list", "-deps", dir+pkg).Output()
		if deps := strings.Fields(string(out)); err != nil || !slices.Contains(deps, dir+"supervise") || slices.Contains(deps, dir+other) {
			t.Errorf("%s must depend on supervise, and not on %s; go list: %v\n%s", pkg, other, err, out)
		}
	}
}
