package verdict

import (
	"slices"
	"strings"
)

// readStopped returns the addresses and raft IDs of the nodes and sentinels that have stopped cleanly. Every sentinel
// that answers must say so, because one that was away may have missed a restart and a crash.
func readStopped(f Facts) (all []string) {
	var lists [][]string
	for _, s := range f.Sentinels {
		if line := s.lineOf("holdfast_group", f.Group); line != nil {
			lists = append(lists, strings.Fields(line["stopped"]))
		}
	}
	for _, name := range slices.Concat(lists...) {
		lacks := func(list []string) bool { return !slices.Contains(list, name) }
		if lacks(all) && !slices.ContainsFunc(lists, lacks) {
			all = append(all, name)
		}
	}
	return all
}

// isStopped reports whether a node or sentinel has stopped cleanly. err is why it has not answered the caller.
func (g *group) isStopped(addr string, err error) bool {
	return err != nil && !IsRejection(err) && slices.Contains(g.stopped, addr)
}

// stoppedAmong returns those of the results of down that have stopped cleanly. For a machine, that must hold for its
// sentinel and its nodes.
func (g *group) stoppedAmong(names []string) []string {
	var failed []string
	for _, v := range g.voters {
		if !slices.Contains(g.stopped, v.id) {
			failed = append(append(failed, v.hosts...), v.name())
		}
	}
	for _, n := range g.nodes() {
		if !g.isStopped(n.Addr, n.Err) {
			failed = append(failed, hostOf(n.Addr), n.name())
		}
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(failed, name) })
}

func (v voter) name() string { return "the sentinel " + v.id }
func (n *node) name() string { return "the node " + n.Addr }
