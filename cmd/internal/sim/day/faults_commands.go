package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/sim/deploy"
)

// The overlay makes KEYS with the pattern slow:DURATION take that long.
var (
	longRead    = &kind{"long read", 0, action, stalls, perform(readEndlessly)}
	stuckScript = &kind{"stuck script", 0, action, stalls | kills, getStuck}
)

// halfKey exists only in the middle of stuckSource, so no client may ever see it.
const (
	halfKey     = "half"
	stuckSource = "#!lua flags=allow-oom\nredis.call('SET', KEYS[1], 1) redis.call('KEYS', ARGV[1]) return redis.call('DEL', KEYS[1])"
)

// addLongCommands adds a last round with endless reads and stuck scripts to a third of the days. Half of these rounds
// have another fault too.
func (p *plan) addLongCommands(r *rand.Rand) {
	if !oneIn(r, 3) {
		return
	}
	p.commandLimit = oneOf(r, time.Second, 2*time.Second, 2*time.Second, 10*time.Second)
	p.tuning["busy-command-limit"] = p.commandLimit.String()
	kinds := []*kind{longRead}
	for range r.IntN(3) {
		kinds = append(kinds, oneOf(r, longRead, stuckScript))
	}
	if oneIn(r, 2) {
		other := kindNamed(oneOf(r, switchover, processCrash, machineCrash, groupCut))
		kinds = slices.Insert(kinds, 1+r.IntN(len(kinds)), other)
	}
	last := round{style: storm, pause: between(r, aftermath, 2*aftermath), r: fork(r)}
	for i, k := range kinds {
		last.events = append(last.events, event{
			number: p.countEvents() + 1 + i, kind: k, role: oneOf(r, master, replica), r: fork(r),
			gap: between(r, 300*time.Millisecond, 2*p.commandLimit+time.Second), length: drawLength(r),
		})
	}
	p.rounds = append(p.rounds, last)
}

// readEndlessly sends a read that would take an hour to a node or to a proxy. If nothing else happens meanwhile, it must
// get its error after the limit, and not after twice that, as it would if it were tried at another node.
func readEndlessly(s *strike) error {
	if s.machine.Node == nil {
		return nil
	}
	s.component = s.machine.Node
	addr, request := oneOf(s.r, s.machine.NodeAddr(), s.machine.Endpoint()), []string{"KEYS", "slow:1h"}
	if addr == s.machine.Endpoint() && oneIn(s.r, 2) { // a replica would keep a script that its master lacks
		request = []string{"EVAL_RO", "return redis.pcall('KEYS', 'slow:1h')", "0"}
	}
	_, err := callPatiently(s.group, addr, request...)
	took, limit := time.Since(s.from), s.day.commandLimit
	ended := err != nil && strings.Contains(err.Error(), "busy-command-limit")
	switch {
	case err == nil:
		s.day.report(errors.New("commands: an endless read has got no error"))
	case ended && took < limit:
		s.day.report(fmt.Errorf("commands: a read was ended after %v, with a limit of %v", took, limit))
	case s.isUndisturbed() && (!ended || took >= 2*limit):
		s.day.report(fmt.Errorf("commands: an endless read has ended after %v with %w", took, err))
	case ended:
		return nil
	}
	return err
}

// isUndisturbed reports whether the group was whole at the start of the event, and no other has happened since.
func (s *strike) isUndisturbed() bool {
	const recovery = 30 * time.Second
	return s.day.wrongHash == nil && !slices.ContainsFunc(s.day.strikes, func(o *strike) bool {
		return o != s && (o.to.IsZero() || o.to.After(s.day.wholeAt) && s.from.Sub(o.to) < recovery)
	})
}

// getStuck makes the master run a script that writes, and then reads for longer than the limit. The read does end, for
// the sake of groups that cannot replace their master.
func getStuck(s *strike) func() {
	m := s.group.Master()
	if m == nil {
		return nil
	}
	s.machine, s.component = m, m.Node
	lasts := s.day.commandLimit + between(s.r, time.Second, 10*time.Second)
	s.describe("for %v", lasts)
	return perform(func(s *strike) error {
		_, err := callPatiently(s.group, oneOf(s.r, s.machine.NodeAddr(), s.machine.Endpoint()), "EVAL", stuckSource, "1", halfKey, "slow:"+lasts.String())
		if err != nil && strings.Contains(err.Error(), "busy-command-limit") {
			s.day.report(fmt.Errorf("commands: a script was ended after it had written: %w", err))
		}
		time.Sleep(time.Until(s.from.Add(lasts))) // a master that is not restarted stays stuck
		for _, m := range servers(s.group) {
			if v, _ := callPatiently(s.group, m.NodeAddr(), "EXISTS", halfKey); v.Int == 1 {
				s.day.report(fmt.Errorf("commands: %s shows half of a script", m.Name))
			}
		}
		return err
	})(s)
}

// callPatiently is call with a deadline that outlasts all long commands of a round.
func callPatiently(g *deploy.Group, addr string, request ...string) (resp.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	return call(ctx, g, addr, request)
}
