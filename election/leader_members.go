package election

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
	"holdfast/election/internal/membership"
)

// AddMember implements api.Leader.
func (ld leader) AddMember(m consensus.Member) error {
	if err := ld.loop.s.challenge(m); err != nil {
		return err
	}
	return ld.changeMembers(func(v *membership.View) error { return membership.Add(ld.loop.s.raft, v, m, ld.awaitReport) })
}

// RemoveMember implements api.Leader.
func (ld leader) RemoveMember(id string) error {
	return ld.changeMembers(func(v *membership.View) error { return membership.Remove(ld.loop.s.raft, v, id) })
}

// changeMembers calls change with a view of the raft membership. The call runs on the caller's
// goroutine, so that it cannot block the main loop. If another membership change is in progress,
// changeMembers returns membership.ErrChanging.
func (ld leader) changeMembers(change func(*membership.View) error) error {
	var v *membership.View
	err := ld.do(func(l *loop) error {
		if l.changingMembers {
			return membership.ErrChanging
		}
		l.changingMembers, v = true, l.viewMembers(time.Now())
		return nil
	})
	if err != nil {
		return err
	}
	defer ld.loop.do(func(l *loop) { l.changingMembers = false })
	return change(v)
}

func (l *loop) viewMembers(now time.Time) *membership.View {
	state := l.machine.State()
	v := &membership.View{Voters: l.s.raft.Members(), Joining: l.s.raft.Joining(), Heard: l.heard(now), Leader: l.id, Quorums: map[string]int{}}
	for _, m := range v.Voters {
		if state.Level < group.LevelMembers && m.ID != l.id && l.reports[m.ID].Level < group.LevelMembers {
			v.Outdated = append(v.Outdated, m.ID)
		}
	}
	if state.Level < group.LevelMembers && len(v.Outdated) == 0 { // all voters support the raft log format that membership changes need, but the switch to it is not committed yet
		v.Outdated = append(v.Outdated, l.id)
	}
	for name, g := range state.Groups {
		v.Quorums[name] = g.Settings.Quorum
	}
	return v
}

// awaitReport waits until the newly added sentinel id has sent its first HOLDFAST REPORT to this
// leader. The new sentinel finds the leader's address in the raft log that it has copied.
func (ld leader) awaitReport(ctx context.Context, id string) error {
	for {
		leads, reported := false, false
		ld.loop.do(func(l *loop) {
			leads = l.leads()
			_, reported = l.reports[id]
		})
		switch {
		case !leads:
			return consensus.ErrNotLeader
		case reported:
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("TRYAGAIN %s has no vote yet: it is copying the raft log, or cannot report to the leading sentinel, %s. See its log, and its sentinel-pass and tls-replication settings (on the sentinel being added)",
				id, ld.loop.s.announced())
		case <-time.After(tick / 4):
		}
	}
}

// IsMember implements api.Leader. It answers a sentinel that has no leader and asks whether it was
// removed from the raft cluster (see askWhetherRemoved). A missing name is no answer: this leader's log
// may be the outdated one, so it needs the entry that removed or replaced the sentinel.
func (ld leader) IsMember(member, name, proof string) (found bool, err error) {
	err = ld.do(func(l *loop) error {
		switch g := l.machine.State().Groups[name]; {
		case g == nil || proof != memberProof(g, member):
			return errors.New("UNKNOWNGROUP this sentinel does not monitor that group")
		case l.changingMembers:
			return membership.ErrChanging
		}
		all := slices.Concat(l.s.raft.Members(), l.s.raft.Joining())
		found = slices.Contains(strings.Fields(membership.Format(all)), member)
		if id, _, _ := strings.Cut(member, "="); !found && !membership.Contains(all, id) && !l.machine.State().HasDeparted(id) {
			return errors.New("UNKNOWNMEMBER this sentinel's log has neither that member nor its removal")
		}
		return nil
	})
	return found, err
}
