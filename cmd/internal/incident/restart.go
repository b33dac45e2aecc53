package incident

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"
)

// startSkew is how far apart the components of a machine may start.
const startSkew = 3 * time.Second

// foldRestarts replaces the events of each restart of a machine by one.
func foldRestarts(all []Event) []Event {
	told := slices.Clone(all)
	for i, start := range all {
		if start.Kind != "sentinel" || start.Text != "started" {
			continue
		}
		if steps := restartAround(all, i, nodesAt(told, start)); steps != nil {
			first := slices.Min(steps)
			e := Event{At: all[first].At, Kind: "machine", Subject: hostOf(start), Text: "restarted"}
			// A sentinel that was away itself dates the failure by its own start.
			late := func(o Event) bool {
				return o.Text == "started" && o.At.After(start.After) && o.At.Sub(e.At).Abs() < startSkew
			}
			if !start.After.IsZero() && (!all[first].isAbsence() || slices.ContainsFunc(told, late)) {
				first, e.At, e.After = i, start.At, start.After
			} else if all[first].isAbsence() {
				e.Text += fmt.Sprint(", away for ", all[slices.Max(steps)].At.Sub(e.At).Round(time.Second), " from this time")
			}
			if isCleanStop(all, steps) {
				e.Text += ", after a clean stop"
			}
			for _, step := range steps {
				all[step].Kind = ""
			}
			all[first] = e
		}
	}
	return slices.DeleteFunc(all, func(e Event) bool { return e.Kind == "" })
}

// restartAround returns the indexes of the events that belong to a sentinel's start, or nil unless its host has no node,
// or one that has restarted too. The failure of a component that had failed long before, or has not returned, is not among them.
func restartAround(all []Event, at, nodes int) (steps []int) {
	start, downs, returned := all[at], map[string][]int{}, map[string]bool{}
	began, lastStart := cmp.Or(start.After, start.At), start.At
	returned["node restarted"] = nodes == 0 && !start.After.IsZero() // a witness, but not its first start
	for i, e := range all {
		if i > at && e.Text == "started" {
			lastStart = e.At // a node's restart is recorded only once a majority of the sentinels runs
		}
		if hostOf(e) != hostOf(start) || e.Kind != "node" && e.Kind != "proxy" && e.Subject != start.Subject {
			continue
		}
		if i > at && (e.Text == "started" || e.Kind == "node" && e.Text == "joined") {
			break
		}
		near := start.At.Sub(e.At) < startSkew && (e.At.Sub(start.At) < sameMoment || e.Text == "restarted" && e.At.Sub(lastStart) < sameMoment)
		switch down := downs[e.Subject]; {
		case e.Kind == "":
		case e.isAbsence() && returned["node restarted"] && e.At.Sub(start.At) > startSkew: // a new failure
			returned[e.Kind+" back"] = true
		case e.isAbsence(), e.Kind == "proxy" && e.Text == "removed": // a new leader does not know an absent proxy
			downs[e.Subject] = append(down, i)
			continue
		case i == at && down != nil:
			began = all[down[0]].At
			fallthrough
		case i == at, near && (e.Text == "back" || e.Text == "restarted" || e.Text == "joined" && down != nil) && !returned[e.Kind+" "+e.Text]:
			steps, returned[e.Kind+" "+e.Text] = append(append(steps, down...), i), true
		}
		delete(downs, e.Subject)
	}
	if nodes > 1 || !returned["node restarted"] {
		return nil
	}
	return slices.DeleteFunc(steps, func(i int) bool { return began.Sub(all[i].At) > sameMoment })
}

func (e Event) isAbsence() bool { return e.Text == "down" || e.Text == "stopped" }

// isCleanStop reports whether the steps of a restart show a stop of its sentinel, and of its node if that has restarted.
func isCleanStop(all []Event, steps []int) bool {
	has := func(kind, text string) bool {
		return slices.ContainsFunc(steps, func(i int) bool { return all[i].Kind == kind && all[i].Text == text })
	}
	return has("sentinel", "stopped") && (has("node", "stopped") || !has("node", "restarted"))
}

// nodesAt counts the nodes that the history knows at the host of an event.
func nodesAt(all []Event, at Event) int {
	nodes := map[string]bool{}
	for _, e := range all {
		if e.Kind == "node" && hostOf(e) == hostOf(at) {
			nodes[e.Subject] = true
		}
	}
	return len(nodes)
}

func hostOf(e Event) string {
	host, _, _ := net.SplitHostPort(e.Subject)
	return host
}
