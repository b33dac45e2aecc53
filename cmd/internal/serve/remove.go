package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// stepWait is the time limit for each step of a removal.
const stepWait = time.Minute

// removal takes one machine out of a group.
type removal struct {
	host, group string
	sentinel    string             // address of a sentinel on another machine, which gets all commands
	last        *topology.Topology // from that sentinel, or nil
}

// Remove takes the machine at host out of the group, whether or not it runs. It moves the master away,
// removes the sentinel, which stops the machine, and has the sentinels forget the node. After a failure
// it can be called again. ctx carries the credentials (view.WithAccess).
func Remove(ctx context.Context, host, group string, sentinels []string, out io.Writer) error {
	host, err := parseHost(host)
	if err != nil {
		return err
	}
	t, err := view.AskTopology(ctx, sentinels, group)
	if err != nil {
		return err
	}
	r := removal{host: host, group: group}
	members, err := r.awaitMajority(ctx, t, sentinels)
	if err != nil {
		return err
	}
	remaining, err := r.remainingMachines(members, t)
	if err != nil {
		return err
	}
	settings, err := r.do(ctx, "MASTER", group)
	if err = cmp.Or(err, r.checkWriteAcks(settings.Pairs(), t)); err != nil {
		return err
	}
	oneZone := r.leavesOneZone(view.AskSentinel(ctx, r.sentinel).NodeZones(group))
	if oneZone && settings.Pairs()["write-acks-policy"].Text == "strict" {
		return fmt.Errorf("without %s, all nodes would be in one zone, and writes would wait with the policy strict: add a machine in another zone, or run SENTINEL SET %s write-acks-policy degrade first", host, group)
	}
	if err := r.moveMaster(ctx); err != nil {
		return err
	}
	if err := r.removeSentinel(ctx, len(remaining)); err != nil {
		return fmt.Errorf("cannot remove the sentinel of %s: %w; see holdfast status, and repeat this command", host, err)
	}
	if err := r.until(ctx, r.tryToForget); err != nil {
		return fmt.Errorf("the sentinel of %s is removed, but its node is still in the group: %w; stop that node, and repeat this command", host, err)
	}
	fmt.Fprintf(out, "removed %s; the group's machines are %s\n", host, list(remaining))
	if len(remaining) < 3 {
		fmt.Fprintln(out, "with fewer than three machines, the group does not survive the loss of one: add one with holdfast serve --join")
	}
	if oneZone {
		fmt.Fprintln(out, "all nodes are in one zone now, so the group does not survive the loss of that zone")
	}
	fmt.Fprint(out, r.writeAcksAdvice(settings.Pairs(), len(remaining)))
	return nil
}

func (r *removal) isHere(addr string) bool { return hostOf(addr) == r.host }

// awaitMajority connects to a sentinel of the machines that remain, and returns the raft members. A machine is often
// removed just after it has stopped, while the others still elect a leader.
func (r *removal) awaitMajority(ctx context.Context, t *topology.Topology, sentinels []string) ([]view.Member, error) {
	for deadline := time.Now().Add(view.ElectionWait); ; {
		members, err := r.connect(ctx, t, slices.Concat(t.Sentinels, sentinels))
		if err == nil {
			err = r.checkMajority(members)
		}
		if err == nil || time.Now().After(deadline) || !pause(ctx) {
			return members, err
		}
	}
}

// connect chooses a sentinel of t's group on another machine, and returns the raft members.
func (r *removal) connect(ctx context.Context, t *topology.Topology, sentinels []string) ([]view.Member, error) {
	for _, addr := range slices.DeleteFunc(sentinels, r.isHere) {
		s := view.AskSentinel(ctx, addr)
		if s.Leader == "" {
			continue
		}
		if its, err := view.AskTopology(ctx, []string{addr}, r.group); err == nil && its.SameGroup(t) { // a lost machine's address may lead to another group
			r.sentinel = addr
			return s.Members, nil
		}
	}
	return nil, fmt.Errorf("cannot remove %s: no other machine has a sentinel that knows a leader; see holdfast status", r.host)
}

// checkMajority refuses a removal after which too few of the members would be reachable.
func (r *removal) checkMajority(members []view.Member) error {
	remaining := slices.DeleteFunc(slices.Clone(members), func(m view.Member) bool { return r.isHere(m.Addr) })
	var silent []string
	for _, m := range remaining {
		if !m.Heard {
			silent = append(silent, hostOf(m.Addr))
		}
	}
	if len(remaining)-len(silent) < supervise.Majority(len(remaining)) {
		return fmt.Errorf("without %s, no majority of the machines would be reachable: start or remove %s first", r.host, list(silent))
	}
	return nil
}

// remainingMachines returns the other machines. It checks that the group has the machine's sentinel, or at least its node.
func (r *removal) remainingMachines(members []view.Member, t *topology.Topology) (remaining []string, _ error) {
	for _, m := range members {
		if !r.isHere(m.Addr) {
			remaining = append(remaining, hostOf(m.Addr))
		}
	}
	switch own := len(members) - len(remaining); {
	case own > 1:
		return nil, fmt.Errorf("%s has several sentinels, so holdfast serve does not run it: use SENTINEL RAFT REMOVE", r.host)
	case own == 0 && !r.hasNode(t):
		return nil, fmt.Errorf("%s is not in the group, whose machines are %s", r.host, list(remaining))
	}
	return remaining, nil
}

// checkWriteAcks refuses a removal after which writes would wait forever. settings is the reply to
// SENTINEL MASTER.
func (r *removal) checkWriteAcks(settings map[string]resp.Value, t *topology.Topology) error {
	acks, _ := strconv.Atoi(settings["write-acks"].Text)
	replicas := max(0, len(slices.DeleteFunc(view.Members(t), r.isHere))-1)
	if settings["write-acks-policy"].Text != "strict" || acks <= replicas {
		return nil
	}
	return fmt.Errorf("without %s, too few replicas would remain for write-acks %d with the policy strict: add a machine, or run SENTINEL SET %s write-acks %d first",
		r.host, acks, r.group, replicas)
}

// leavesOneZone reports whether the machine has the last node outside the zone of the others. zones is by address.
func (r *removal) leavesOneZone(zones map[string]string) bool {
	count := func() int { return len(slices.Compact(slices.Sorted(maps.Values(zones)))) }
	before := count()
	maps.DeleteFunc(zones, func(addr, _ string) bool { return r.isHere(addr) })
	return before > 1 && count() == 1
}

// writeAcksAdvice returns a line that says what to set if write-acks cannot be met once the given number of
// machines has lost one, or "". The removal does not lower write-acks itself: the operator may be about
// to add machines again.
func (r *removal) writeAcksAdvice(settings map[string]resp.Value, machines int) string {
	acks, _ := strconv.Atoi(settings["write-acks"].Text)
	if acks <= max(1, machines-2) {
		return ""
	}
	return fmt.Sprintf("write-acks %d needs %d machines, and one more for a failover: add machines, or run SENTINEL SET %s write-acks %d on any sentinel\n",
		acks, acks+1, r.group, supervise.WriteAcks(machines))
}

func (r *removal) hasNode(t *topology.Topology) bool {
	return slices.ContainsFunc(view.Members(t), r.isHere)
}

// moveMaster returns when a master serves on another machine, which then has every acknowledged write.
func (r *removal) moveMaster(ctx context.Context) error {
	served, masterless := time.Now(), false
	err := r.until(ctx, func(ctx context.Context, t *topology.Topology) (done bool, err error) {
		if masterless = !t.Serves(); masterless {
			return needsOperator(t, time.Since(served)), errors.New(cmp.Or(t.Reason, "a failover is in progress"))
		}
		if served = time.Now(); r.isHere(t.Master.Addr) {
			_, err = r.do(ctx, "FAILOVER", r.group)
		}
		return !r.isHere(t.Master.Addr), err
	})
	switch {
	case err == nil:
		return nil
	case masterless:
		return fmt.Errorf("cannot remove %s while the group has no master: %w. Repeat this command when a master serves", r.host, err)
	}
	return fmt.Errorf("%s has the master, which cannot be replaced now: %w; see holdfast status", r.host, err)
}

// restartWait is how long a removal waits for missing nodes, which may only be restarting.
const restartWait = 2 * time.Second

// needsOperator reports whether a group that has had no master for the given time waits for nodes that are
// down. Its reason then names the command that continues without them.
func needsOperator(t *topology.Topology, waited time.Duration) bool {
	return waited > restartWait && t.Code() == topology.NeedsOperator
}

// isAwaited reports whether the group waits for nodes that are down, and still has the machine's.
func (r *removal) isAwaited(t *topology.Topology) bool {
	return !t.Serves() && needsOperator(t, stepWait) && r.hasNode(t)
}

// removeSentinel removes the machine's raft member, and returns when the topology lacks it too. Only then is the removal
// committed, and the node barred from joining again; until then a new leader may bring the member back. A refusal is
// final only after view.ElectionWait, because a new leader has not heard from everyone yet.
func (r *removal) removeSentinel(ctx context.Context, remaining int) error {
	var refusedAt time.Time
	return r.until(ctx, func(ctx context.Context, t *topology.Topology) (done bool, err error) {
		s := view.AskSentinel(ctx, r.sentinel)
		i := slices.IndexFunc(s.Members, func(m view.Member) bool { return r.isHere(m.Addr) })
		if i < 0 {
			return len(s.Members) > 0 && !slices.ContainsFunc(t.Sentinels, r.isHere), s.Err
		}
		err = r.lowerQuorum(ctx, remaining)
		if err == nil {
			_, err = r.do(ctx, "RAFT", "REMOVE", s.Members[i].ID)
		}
		switch {
		case err == nil, strings.HasPrefix(err.Error(), protocol.PhraseNoSuchMember): // an earlier attempt has removed it
			refusedAt = time.Time{}
			return false, nil
		case strings.HasPrefix(err.Error(), "TRYAGAIN"):
			return false, err
		}
		refusedAt = cmp.Or(refusedAt, time.Now())
		return time.Since(refusedAt) > view.ElectionWait, err
	})
}

// lowerQuorum lowers a quorum that exceeds a majority of the remaining sentinels, so that they can still fail over when
// one of them is lost.
func (r *removal) lowerQuorum(ctx context.Context, remaining int) error {
	v, err := r.do(ctx, "MASTER", r.group)
	if quorum, _ := strconv.Atoi(v.Pairs()["quorum"].Text); err == nil && quorum > supervise.Majority(remaining) {
		_, err = r.do(ctx, "SET", r.group, "quorum", strconv.Itoa(supervise.Majority(remaining)))
	}
	return err
}

// tryToForget is the step that repeats SENTINEL RESET until the node has stopped and the sentinels have dropped it.
// It names the node: others that are down must still count for the zones, for a failover and for the status.
func (r *removal) tryToForget(ctx context.Context, t *topology.Topology) (done bool, err error) {
	if i := slices.IndexFunc(t.Replicas, func(n topology.Node) bool { return r.isHere(n.Addr) && !n.Up }); i >= 0 {
		var v resp.Value
		v, err = r.do(ctx, "RESET", r.group, t.Replicas[i].Addr)
		if strings.HasPrefix(v.Text, "ERR wrong number") || strings.HasPrefix(v.Text, protocol.PhraseUnknownRequest) {
			_, err = r.do(ctx, "RESET", r.group) // before 0.4.0, a sentinel or its leader can only forget all
		}
	}
	return !r.hasNode(t), err
}

// until calls step with the current topology until it reports that it is done, or stepWait has passed.
func (r *removal) until(ctx context.Context, step func(context.Context, *topology.Topology) (done bool, err error)) error {
	for deadline := time.Now().Add(stepWait); ; {
		done := false
		t, err := view.AskTopology(ctx, []string{r.sentinel}, r.group)
		if err == nil {
			r.last = t
			done, err = step(ctx, t)
		} else if r.last != nil { // the sentinel may have failed together with the master
			_, _ = r.connect(ctx, r.last, slices.Clone(r.last.Sentinels))
		}
		if done {
			return err
		}
		if time.Now().After(deadline) || !pause(ctx) {
			return cmp.Or(err, ctx.Err(), errors.New("no progress within "+stepWait.String()))
		}
	}
}

// do sends a subcommand of SENTINEL.
func (r *removal) do(ctx context.Context, args ...string) (resp.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, stepWait)
	defer cancel()
	conn, err := view.DialSentinel(ctx, r.sentinel)
	if err != nil {
		return resp.Value{}, err
	}
	defer conn.Close()
	return conn.Do(ctx, append([]string{"SENTINEL"}, args...)...)
}
