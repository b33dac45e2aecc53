package storage

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/view"
)

var allStops = flag.Bool("stops.all", false, "start the nodes in every order after staggered stops")

// stop sends SIGTERM to each component in turn, and waits for it to exit.
func (g *nomads) stop(all ...*harness.Service) {
	for _, s := range all {
		s.Process.Stop(g.t.Context(), time.Minute)
	}
}

// awaitReason waits until the sentinels give a reason for having no master that contains the text.
func (g *nomads) awaitReason(text string) {
	g.t.Helper()
	harness.Await(g.t, 40*time.Second, "the sentinels say: "+text, func() error {
		top, err := view.AskTopology(g.t.Context(), []string{harness.Local(g.sentinels[0].Port)}, "mymaster")
		if err == nil && !strings.Contains(top.Reason, text) {
			err = errors.New(top.Reason)
		}
		return err
	})
}

func TestStoppingMasterHandsOver(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := newNomads(t, client.Options{}, nil, nil)
	for range 5 { // on an overloaded machine the master's deadline can pass first
		master := g.whole()
		g.write(master, "last", master.Name)
		g.stop(master)
		master.Start(t)
		g.whole()
		g.reads("last", master.Name)
		history := harness.MustDo(t, harness.Local(g.sentinels[0].Port), "HOLDFAST", "FAILOVERS", "mymaster")
		if strings.Contains(history, `"cause":"shutdown"`) && harness.CheckContains(master.Log, "Another node has taken over") == nil {
			return
		}
	}
	t.Error("no master handed over")
}

// Each master is stopped after a write, so the last one has a write that no other node has. The orders
// list the nodes by when they stopped.
func TestStaggeredStops(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	if !*allStops {
		staggeredStops(t, []int{1, 0, 2}, true)
		return
	}
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		for _, unobserved := range []bool{false, true} {
			t.Run(fmt.Sprint(order, unobserved), func(t *testing.T) {
				harness.Parallel(t)
				staggeredStops(t, order, unobserved)
			})
		}
	}
}

// staggeredStops plays one order of start. If unobserved is set, the sentinels stop before the last master.
func staggeredStops(t *testing.T, order []int, unobserved bool) {
	g := newNomads(t, client.Options{}, []string{"save 3600 1"}, nil)
	running := slices.Clone(g.nodes)
	var stopped []*harness.Service
	for len(running) > 0 {
		master := g.servingAmong(running...)
		g.write(master, master.Name, "written")
		if unobserved && len(running) == 1 {
			g.stop(g.sentinels...)
		}
		g.stop(master)
		stopped = append(stopped, master)
		running = slices.DeleteFunc(running, func(n *harness.Service) bool { return n == master })
	}
	if unobserved {
		for _, s := range g.sentinels {
			s.Start(t)
		}
	}
	last := stopped[len(stopped)-1]
	for _, i := range order {
		stopped[i].Start(t)
		if running = append(running, stopped[i]); slices.Contains(running, last) {
			g.servingAmong(running...)
		} else {
			g.awaitReason("waiting for the last master, " + harness.Local(last.Port))
		}
	}
	g.whole()
	for _, n := range g.nodes {
		g.reads(n.Name, "written")
	}
}
