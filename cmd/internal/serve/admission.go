package serve

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
)

// entrance describes how a machine without a raft log enters its group.
type entrance struct {
	machines []string // the group's machines; at a bootstrap, the first has the first master
	through  string   // the machine to join through; "" to bootstrap
	node     string   // the machine whose node to join through, if that is another
	awaited  []string // at a bootstrap, earlier machines whose nodes may have newer data
}

// answer is what another machine said on its sentinel's port.
type answer struct {
	host     string
	err      error    // why there is no answer; if set, the fields below are unknown
	self     string   // the name that a waiting machine gives itself; "" if unknown
	machines []string // the raft members if the sentinel runs, otherwise the machine's peers
	groups   []string // names of the monitored groups; empty if the sentinel knows none yet
	running  bool     // the sentinel runs; otherwise the machine has no raft log and waits, too
	elected  bool     // the sentinels have held an election
	leads    bool     // the sentinel is the raft leader
	led      bool     // the sentinel knows a leader
	groupID  string   // the ID of its group of this machine's name; "" if it knows none yet
	node     string   // see otherNode
}

// errWaiting marks the errors of admit that the other machines can resolve.
var errWaiting = errors.New("waiting")

// admit decides how a machine without a raft log enters its group:
//
//  1. If a sentinel runs on another machine, the group exists and its member list counts. A member has
//     lost its disk, and copies the raft log. Any other machine is added only if it was given --join.
//  2. Otherwise the machine bootstraps a group, but only after every peer has reported the same list. A
//     silent peer may have the raft log and the data, so a majority is not enough.
//  3. If lists differ, the machine gives up, unless a majority of its peers shares its list.
//  4. The machines must agree on the group's name. Otherwise two groups would claim the same nodes.
//  5. If most of the other machines refuse its login, the machine gives up. Otherwise their passwords
//     may be the wrong ones, so it waits.
func (p plan) admit(answers []answer) (entrance, error) {
	for _, a := range answers {
		if len(a.groups) > 0 && !slices.Contains(a.groups, p.group) {
			return entrance{}, fmt.Errorf("this machine has the group %s, but %s has %s: give every machine the same --group", p.group, a.host, list(a.groups))
		}
	}
	if a, ok := bestInformed(answers); ok {
		return p.admitToGroup(a)
	}
	e, err := p.admitToBootstrap(answers)
	if errors.Is(err, errWaiting) {
		err = cmp.Or(refusedLogin(answers), err)
	}
	return e, err
}

// refusedLogin names the machines that refuse this one's login, or returns nil. The error is errWaiting
// unless they are the majority of those asked.
func refusedLogin(answers []answer) error {
	var refusing []string
	for _, a := range answers {
		if r, ok := errors.AsType[*view.Refused](a.err); ok {
			refusing = append(refusing, fmt.Sprintf("%s (%s)", a.host, r.Reply))
		}
	}
	if len(refusing) == 0 {
		return nil
	}
	err := fmt.Errorf("this machine's login is refused by %s: give every machine the same password", strings.Join(refusing, " and "))
	if len(refusing) < supervise.Majority(len(answers)) {
		err = fmt.Errorf("%w, because %w", errWaiting, err)
	}
	return err
}

func (p plan) admitToBootstrap(answers []answer) (entrance, error) {
	var silent, different []string
	for _, a := range answers {
		switch {
		case a.err != nil:
			silent = append(silent, fmt.Sprintf("%s (%v)", a.host, a.err))
		case len(p.join) > 0:
			silent = append(silent, a.host+" (it has no group yet)")
		case a.self != a.host && slices.Contains(p.peers, a.self): // an outdated DNS answer must not let one peer speak for another
			silent = append(silent, a.host+" (its name leads to "+a.self+")")
		case list(a.machines) != list(p.peers):
			different = append(different, a.host+" has "+list(a.machines))
		}
	}
	switch {
	case len(p.join) > 0 && len(answers) == 0:
		return entrance{}, fmt.Errorf("--join names only this machine, %s: name a running machine, or give this one another --address", p.self)
	case len(p.join) == 0 && !slices.Contains(p.peers, p.self):
		return entrance{}, fmt.Errorf("this machine, %s, is not among the peers %s: give --address as it is written in --peers, or use --join", p.self, list(p.peers))
	case len(different) > 0:
		err := fmt.Errorf("the lists of peers differ: this machine has %s, but %s; give every machine the same --peers", list(p.peers), strings.Join(different, " and "))
		if len(p.peers)-len(silent)-len(different) >= supervise.Majority(len(p.peers)) {
			err = fmt.Errorf("%w, because %w", errWaiting, err)
		}
		return entrance{}, err
	case len(silent) > 0:
		return entrance{}, fmt.Errorf("%w for %s", errWaiting, strings.Join(silent, ", "))
	}
	return entrance{machines: p.peers}, nil
}

func (p plan) admitToGroup(a answer) (entrance, error) {
	member := slices.Contains(a.machines, p.self)
	switch {
	case member && !a.elected && list(a.machines) == list(p.peers): // the other machine saw all peers agree a moment earlier
		return entrance{machines: p.peers}, nil
	case member || len(p.join) > 0:
		return entrance{machines: a.machines, through: a.host, node: a.node}, nil
	}
	return entrance{}, fmt.Errorf("this machine, %s, has the peers %s, but the running group has the machines %s: correct --peers, or add this machine with --join %s",
		p.self, list(p.peers), list(a.machines), a.host)
}

// bestInformed returns the answer of the raft leader, or else that of any running sentinel.
func bestInformed(answers []answer) (best answer, found bool) {
	for _, a := range answers {
		if a.running && (!best.elected || a.leads) {
			best = a
		}
	}
	return best, best.running
}
