package failover

import (
	"cmp"
	"errors"
	"fmt"
	"go/version"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A group's feature level says which kinds of data, records and messages it may use. The rules:
//
//  1. The level rises only on demand, so a group that never uses a feature can be downgraded.
//  2. For a client's command or an operator, it rises only if all sentinels and nodes know it. A node that
//     is down counts with the release that it last ran.
//  3. If the master already has such data, from a file or an import, the level rises despite older nodes.
//     The master has refused them since it got the data.
//  4. A node that does not know the level is a witness (witness.go): it is never chosen, and does not
//     become a holder.
//  5. Only an operator lowers the level, and only while no node reports data that needs it.
//  6. Each level above 1 stands for a release. Only an operator's command or setting raises it, the proxies
//     must know it too, and it is never lowered.

// introductionsFor is how long the members of a group get to report their releases before clients
// are told that one is missing.
const introductionsFor = 2 * time.Second

// ErrFeatureUsed is wrapped by the error for a feature level that may be too low for the data.
var ErrFeatureUsed = errors.New("ERR the feature level cannot be lowered while hash fields may have a time to live")

// ErrNoAnswer is wrapped by the error for a component that has not reported its release. It may be about to: a new
// leader starts without reports.
var ErrNoAnswer = errors.New("no answer")

// SetFeatureLevel returns the command with which an operator changes the feature level. To lower it, the
// nodes must have reported their data after the time at which the operator asked.
func SetFeatureLevel(g *group.Group, a *Answers, level protocol.FeatureLevel, asked time.Time) (group.Command, error) {
	if err := a.checkGate(g, level); err != nil {
		return nil, err
	}
	if why, _ := featureObstacle(g, a); why != "" && level > g.FeatureLevel || a.Level < group.LevelFeatures {
		return nil, errors.New("ERR the feature level cannot be changed: " + why)
	}
	for _, addr := range g.Addrs() {
		switch n := a.node(addr); {
		case level >= g.FeatureLevel || n.hello == nil || n.down || n.probeRefusal != "":
		case n.probe == nil || n.probedAt.Before(asked):
			return nil, fmt.Errorf("%w: %s has not reported its data yet", ErrFeatureUsed, addr)
		case max(n.probe.Features.Used, n.probe.Features.Wanted) > level:
			return nil, fmt.Errorf("%w: %s has some (subexpiry in INFO keyspace); HPERSIST or delete them. A function library that uses 'server' while it loads counts too", ErrFeatureUsed, addr)
		}
	}
	return &group.Set{FeatureLevel: &level}, nil
}

// checkGate returns the error for a change of the feature level that breaks rule 6.
func (a *Answers) checkGate(g *group.Group, level protocol.FeatureLevel) error {
	const needs = "ERR this needs Holdfast %s or later on every component: "
	switch older, silent := a.behind(g, level); {
	case g.Outgrew(level):
		return fmt.Errorf("ERR feature level %d cannot be lowered: the group may have records that need Holdfast %s", g.FeatureLevel, g.FeatureLevel.Capability())
	case level <= max(g.FeatureLevel, protocol.FieldExpiryLevel):
	case older != nil:
		return fmt.Errorf(needs+"upgrade %s", level.Capability(), strings.Join(older, ", "))
	case silent != nil:
		return fmt.Errorf(needs+"%w from %s; start each, or forget it with SENTINEL RESET or SENTINEL RAFT REMOVE", level.Capability(), ErrNoAnswer, strings.Join(silent, ", "))
	}
	return nil
}

// UnnamedVersion stands for the version of a node or a sentinel that does not name its release.
const UnnamedVersion = "0.2.0 or older"

// behind answers whether every component runs the release of a level above 1. It returns those that run an
// older one, and those that do not answer and may do so. Redis and Valkey servers do not count.
func (a *Answers) behind(g *group.Group, level protocol.FeatureLevel) (older, silent []string) {
	for _, addr := range g.Addrs() {
		switch n := a.node(addr); {
		case n.plain && n.authRejected == "" || a.knownLevel(g, addr) >= level:
		case n.hello != nil && n.hello.Can(protocol.CapRelease030):
			older = append(older, "node "+addr+" ("+protocol.CapRelease030+")")
		case n.hello != nil:
			older = append(older, "node "+addr+" ("+UnnamedVersion+")")
		default:
			silent = append(silent, "node "+addr)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.Versions)) {
		if v := a.Versions[name]; v == "" {
			silent = append(silent, name)
		} else if version.Compare("go"+v, "go"+level.Capability()) < 0 { // text that is no version counts as older
			older = append(older, name+" ("+v+")")
		}
	}
	return older, silent
}

// raiseFeatures raises the feature level, one step at a time, to what the master needs.
func (s *step) raiseFeatures() {
	p := s.a.node(s.g.Master.Addr).probe
	if p == nil || s.a.Level < group.LevelFeatures || max(p.Features.Used, p.Features.Wanted) <= s.g.FeatureLevel {
		return
	}
	next := s.g.FeatureLevel + 1
	why, _ := featureObstacle(s.g, s.a)
	switch {
	case next == protocol.FieldExpiryLevel && (why == "" || p.Features.Used >= next), // rules 2 and 3
		next > protocol.FieldExpiryLevel && next <= protocol.HighestLevel() && s.a.checkGate(s.g, next) == nil: // rule 6
		s.commit(&group.Set{FeatureLevel: &next})
	}
}

// announceFeatures sends the feature level, or the reason why it cannot rise, to each node that reports
// something else.
func (s *step) announceFeatures() {
	features := protocol.GroupFeatures{Level: s.g.FeatureLevel}
	if features.Level < protocol.FieldExpiryLevel {
		why, certain := featureObstacle(s.g, s.a)
		if !certain && s.g.Epoch == 1 && s.inPhase() < introductionsFor {
			return
		}
		features.Obstacle = why
	} else if err := s.gateRefusal(); err != nil {
		features.Obstacle = strings.TrimPrefix(err.Error(), "ERR ")
	}
	for _, addr := range s.g.Addrs() {
		n := s.a.node(addr)
		if n.probe != nil && n.probeRefusal == "" && n.probe.Features.Group != features && s.a.knownLevel(s.g, addr) > protocol.BaseLevel {
			s.call(addr, protocol.Request{Command: protocol.Features, Features: features})
		}
	}
}

// gateRefusal returns why the master cannot have the level that it wants. A missing report counts only after
// introductionsFor, or an election would make a command fail with the advice to remove a healthy sentinel.
func (s *step) gateRefusal() (err error) {
	if p := s.a.node(s.g.Master.Addr).probe; p != nil && p.Features.Wanted > s.g.FeatureLevel {
		err = s.a.checkGate(s.g, p.Features.Wanted)
	}
	if !errors.Is(err, ErrNoAnswer) {
		s.a.unansweredAt = time.Time{}
		return err
	}
	if s.a.unansweredAt = cmp.Or(s.a.unansweredAt, s.now); s.now.Sub(s.a.unansweredAt) < introductionsFor {
		return nil
	}
	return err
}

// featureObstacle returns why the feature level cannot rise, or "". certain is false if the reason may only
// be that a member has not reported yet.
func featureObstacle(g *group.Group, a *Answers) (why string, certain bool) {
	if a.Level < group.LevelFeatures {
		return "a sentinel runs an earlier release of Holdfast, or has not reported its release; upgrade and start all sentinels", false
	}
	for _, addr := range g.Addrs() {
		switch n := a.node(addr); {
		case n.plain || a.knownLevel(g, addr) >= protocol.FieldExpiryLevel:
		case n.hello != nil:
			return "the node " + addr + " runs an earlier release of Holdfast; upgrade it", true
		default:
			why = "the node " + addr + " is unreachable and may run an earlier release of Holdfast; start it, or forget it with SENTINEL RESET " + g.Name
		}
	}
	return why, why == ""
}

// knownLevel returns the highest feature level that the node at addr knew when it was last connected.
func (a *Answers) knownLevel(g *group.Group, addr string) protocol.FeatureLevel {
	if known := a.node(addr).knownLevel; known != nil {
		return *known
	}
	return g.Nodes[addr].KnownLevel
}

// olderRelease is the reason for which a node that does not know the feature level counts as unfit.
const olderRelease = "its release does not know the group's feature level"

// reportOlder adds a problem for running components that do not know the feature level.
func (a *Answers) reportOlder(cs *protocol.Conditions, g *group.Group) {
	if g.FeatureLevel > protocol.FieldExpiryLevel {
		if older, _ := a.behind(g, g.FeatureLevel); older != nil {
			cs.Problemf("older-component", "feature level %d needs Holdfast %s or later on every component: upgrade %s. Until then a failover may not finish",
				g.FeatureLevel, g.FeatureLevel.Capability(), strings.Join(older, ", "))
		}
		return
	}
	for _, addr := range g.Addrs() {
		if h := a.node(addr).hello; h != nil && h.KnownLevel() < g.FeatureLevel {
			cs.Problemf("older-node", "the node %s can neither replicate nor become the master: %s. Upgrade it, or lower the level with SENTINEL SET %s feature-level %d",
				addr, olderRelease, g.Name, h.KnownLevel())
			cs.About(addr)
		}
	}
}
