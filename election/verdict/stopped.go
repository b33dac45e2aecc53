package verdict

import (
	"slices"
	"strings"

	"holdfast/backend/resp"
)

// readStopped returns the addresses and raft IDs of the nodes and sentinels that have stopped cleanly.
func readStopped(f Facts) (all []string) {
	var lines []resp.Info
	for _, s := range f.Sentinels {
		if line := s.lineOf("holdfast_group", f.Group); line != nil {
			lines, all = append(lines, line), append(all, strings.Fields(line["stopped"])...)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return !agreeOnStop(lines, name) })
}

// agreeOnStop reports whether the sentinels that have heard a member since their own start all call it stopped. If none
// has, all must remember the stop, because one that was away may have missed a restart and a crash.
func agreeOnStop(lines []resp.Info, name string) bool {
	lacks := func(list string) bool { return !slices.Contains(strings.Fields(list), name) }
	wasAway := func(line resp.Info) bool { return line["heard"] != "" && lacks(line["heard"]) } // 0.4.0 does not say
	if present := slices.DeleteFunc(slices.Clone(lines), wasAway); len(present) > 0 {
		lines = present
	}
	return !slices.ContainsFunc(lines, func(line resp.Info) bool { return lacks(line["stopped"]) })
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
