package deploy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/view"
)

// statusEvery is long, because each run of `holdfast status` opens dozens of connections.
const statusEvery = time.Second

// Verdicts are those of `holdfast status`. Only true is a promise.
type Verdicts struct {
	Serving  bool   // a write through every proxy succeeds; at a standby, a read
	Quorum   bool   // the sentinels have a leader, and enough of them can vote
	Failover bool   // the group would serve again if the master's machine were lost now
	Whole    bool   // nothing is missing, so any one machine may be restarted
	Healthy  bool   // the command exits 0
	Text     string // what it prints
}

// Status runs `holdfast status` with the addresses of all sentinels and proxies.
func (g *Group) Status() (Verdicts, error) {
	o := status.Options{
		Group: GroupName, Sentinels: g.Sentinels(), Proxies: g.Endpoints(),
		Access: func(view.Access, ...string) (view.Access, error) { return g.Access(), nil },
	}
	var out strings.Builder
	err := g.Operate(time.Minute, func(ctx context.Context) error { return status.Run(ctx, o, &out) })
	if err != nil && !errors.Is(err, status.ErrUnhealthy) {
		return Verdicts{}, err
	}
	yes := func(verdict string) bool { return strings.Contains(out.String(), "\n  "+verdict+": yes") }
	return Verdicts{yes("serving"), yes("quorum"), yes("failover possible"), yes("whole"), err == nil, out.String()}, nil
}

// AwaitWhole waits until all machines are members, and `holdfast status` calls the group whole. It first does what a
// removal has left to the operator. A group that its policy keeps from being whole must lack nothing else.
func (g *Group) AwaitWhole(limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for {
		pause, missing := pollEvery, errors.Join(g.FinishRemoval(), g.replenish(), g.checkMembers())
		if late := time.Now().After(deadline); missing == nil || late {
			v, err := g.Status()
			if missing == nil && g.IsBest(v) {
				return nil
			}
			if late {
				return fmt.Errorf("whole: the group %s is not whole after %v: %w", g.Spec.Name, limit, errors.Join(missing, err, errors.New(v.Text)))
			}
			pause = statusEvery
		}
		time.Sleep(pause)
	}
}

// notWholeForStrict matches the last of the reasons that `holdfast status` looks for.
var notWholeForStrict = regexp.MustCompile(`(?m)^  whole: no \(.* would .*write-acks-policy strict( needs( \d+)?)?\)$`)

// IsBest reports whether every verdict is yes that can be with the group's layout.
func (g *Group) IsBest(v Verdicts) bool {
	whole := v.Whole || slices.ContainsFunc(g.servers(), g.isIndispensable) && notWholeForStrict.MatchString(v.Text)
	master := g.Master()
	if master == nil || !whole || !v.Serving || !v.Quorum {
		return false
	}
	return v.Failover || len(g.machines) < 3 || g.isIndispensable(master)
}

// isIndispensable reports whether write-acks-policy strict allows no writes without a machine.
func (g *Group) isIndispensable(lost *Machine) bool {
	rest := without(g.servers(), lost)
	return g.Spec.Settings["write-acks-policy"] == "strict" && (len(rest) <= g.Spec.writeAcks() || SpanZones(g.servers()) && !SpanZones(rest))
}

// SpanZones reports whether the machines are in more than one zone.
func SpanZones(machines []*Machine) bool {
	return slices.ContainsFunc(machines, func(m *Machine) bool { return m.Zone != machines[0].Zone })
}

// checkMembers finds what is missing without a request. The sentinels cannot miss a node that has never reached them.
func (g *Group) checkMembers() error {
	for _, m := range g.machines {
		for _, c := range []*Component{m.Sentinel, m.Node, m.Proxy} {
			if c != nil && !c.Running() {
				return fmt.Errorf("the %s of %s does not run", c.Name, m.Name)
			}
		}
		if m.Node != nil && !g.lists(m) {
			return fmt.Errorf("the sentinels do not list the node of %s", m.Name)
		}
	}
	if g.Master() == nil {
		return errors.New("there is no master")
	}
	if m := g.Holder(); g.Spec.Floating && (m == nil || !m.HasAddress(g.Spec.host(floatingHost))) {
		return errors.New("no machine holds the floating address")
	}
	return nil
}
