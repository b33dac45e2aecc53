package verdict

import "time"

// Copies tells what the comparisons of the nodes' data have found. The master reports a difference as a problem too.
type Copies struct {
	State     string    `json:"state"` // equal, different, overdue or unknown
	Reason    string    `json:"reason"`
	LastEqual time.Time `json:"lastEqual,omitzero"`
}

func (g *group) copies() Copies {
	info, c := g.master.Info, Copies{State: "unknown", Reason: "never found equal"}
	if at := info.Int("holdfast_copies_last_equal_time"); at > 0 {
		c.State, c.LastEqual = "equal", time.Unix(at, 0).UTC()
		c.Reason = "last found equal at " + c.LastEqual.Format("2006-01-02 15:04:05Z")
	}
	switch {
	case info["holdfast_copies_differ"] == "":
		c.Reason = "no master of 0.5.0 or later answers"
	case info["holdfast_copies_differ"] == "1":
		c.State = "different"
	case g.countReplicas(func(n *node) bool { return n.Info["holdfast_withheld"] == "1" }) > 0:
		c.State, c.Reason = "different", "a replica has other data; the rest were "+c.Reason
	case info["holdfast_comparison_overdue"] == "1":
		c.State = "overdue"
	case c.LastEqual.IsZero():
		c.Reason = "not yet compared"
	}
	return c
}
