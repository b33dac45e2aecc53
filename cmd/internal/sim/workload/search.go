package workload

import (
	"cmp"
	"fmt"
	"slices"
)

// searchBudget limits the positions that the search visits for one key. A timeout would never pass in simulated time.
const searchBudget = 300_000

// search looks, depth first, for an order of one key's steps that explains all replies.
//
// A general checker of linearizability tries every subset of the reads that overlap, and reads that may be stale overlap
// by the dozen. This search takes a read as soon as it fits, which rules out no order. It also tries optional steps last.
type search struct {
	steps  []*step // sorted by latest
	evicts bool
	budget int
	failed map[position]bool
	path   []*step

	// The states to which each loss can return. They are collected from all orders that were tried, so that a position
	// does not depend on the path to it.
	past     map[*step][]state
	pastGrew bool

	furthest deadEnd
}

// position is all that the rest of a search depends on.
type position struct {
	taken string // a bit for each step
	state state
}

// deadEnd is a position from which the step with the index due could not be taken.
type deadEnd struct {
	due    int
	state  state
	recent []*step
}

func findOrder(k key, steps []*step, evicts bool) error {
	s := search{steps: steps, evicts: evicts, budget: searchBudget, past: map[*step][]state{}, pastGrew: true}
	for s.pastGrew && s.budget > 0 {
		s.failed, s.pastGrew = map[position]bool{}, false
		if s.from(state{}) {
			return nil
		}
	}
	return s.explain(k)
}

// from reports whether the remaining steps can follow the state now.
func (s *search) from(now state) bool {
	first := slices.IndexFunc(s.steps, func(st *step) bool { return !st.taken })
	if first < 0 || s.steps[first].latest == never {
		return true
	}
	if !s.visit(first, now) {
		return false
	}
	due := s.steps[first]
	ready := readySteps(s.steps[first:])
	for _, st := range ready {
		if !st.optional && st.op.isRead() && slices.Contains(s.outcomes(st, now), now) {
			return s.take(st, now)
		}
	}
	return due.optional && s.omit(due, now) || s.takeAny(ready, now, false) || s.takeAny(ready, now, true)
}

// readySteps returns the steps that can take effect before the time of the first one is up.
func readySteps(steps []*step) (ready []*step) {
	awaited := func(st *step) bool { return !st.taken && !st.optional }
	for _, st := range steps {
		if !st.taken && st.earliest <= steps[0].latest && !slices.ContainsFunc(st.after, awaited) {
			ready = append(ready, st)
		}
	}
	return ready
}

func (s *search) takeAny(ready []*step, now state, optional bool) bool {
	for _, st := range ready {
		if st.optional != optional {
			continue
		}
		for _, next := range s.outcomes(st, now) {
			if (!optional || next != now) && s.take(st, next) {
				return true
			}
		}
	}
	return false
}

func (s *search) outcomes(st *step, now state) []state {
	if st.op == nil {
		return s.likeliestFirst(s.past[st])
	}
	return now.outcomes(st, s.evicts)
}

// likeliestFirst returns the states in a new order: first those that explain the next reply. After a wrong choice for one
// loss, the search would try all combinations of the later losses and the requests without a reply.
func (s *search) likeliestFirst(states []state) []state {
	next := slices.IndexFunc(s.steps, func(st *step) bool { return !st.taken && !st.optional && st.op != nil })
	var likely, others []state
	for _, past := range states {
		if next >= 0 && len(past.outcomes(s.steps[next], s.evicts)) > 0 {
			likely = append(likely, past)
		} else {
			others = append(others, past)
		}
	}
	return append(likely, others...)
}

// take continues after st has led to the state next. Optional steps that had to precede it are omitted.
func (s *search) take(st *step, next state) bool {
	for _, before := range st.after {
		if !before.taken {
			before.taken = true
			defer func() { before.taken = false }()
		}
	}
	s.path = append(s.path, st)
	defer func() { s.path = s.path[:len(s.path)-1] }()
	return s.omit(st, next)
}

// omit continues without st.
func (s *search) omit(st *step, now state) bool {
	st.taken = true
	defer func() { st.taken = false }()
	return s.from(now)
}

// visit records the current position, and reports whether it is new and within the budget.
func (s *search) visit(due int, now state) bool {
	if s.budget == 0 {
		return false
	}
	taken := make([]byte, len(s.steps)/8+1)
	for i, st := range s.steps {
		if st.taken {
			taken[i/8] |= 1 << (i % 8)
		} else if st.op == nil && st.lostSince <= s.steps[due].latest && !slices.Contains(s.past[st], now) {
			s.past[st], s.pastGrew = append(s.past[st], now), true
		}
	}
	p := position{string(taken), now}
	if s.failed[p] {
		return false
	}
	s.failed[p] = true // a success ends the search
	s.budget--
	if due > s.furthest.due {
		s.furthest = deadEnd{due, now, slices.Clone(s.path[max(0, len(s.path)-3):])}
	}
	return true
}

// explain shows the first reply that no order explains, with the requests around it and the origin of its value.
func (s *search) explain(k key) error {
	due := s.steps[s.furthest.due]
	text := fmt.Sprintf("no order of the requests for %s in database %d explains a reply", k.name, k.db)
	if s.budget == 0 {
		text += " within the search's budget"
	}
	var related []*operation
	for _, st := range s.steps {
		concurrent := st.earliest <= due.latest && due.earliest <= st.latest && len(related) < 10
		if o := st.op; o != nil && due.op != nil && o != due.op && !slices.Contains(related, o) &&
			(slices.Contains(s.furthest.recent, st) || concurrent && !o.isRead() || slices.Contains(slices.Concat(o.commands...), due.op.reply)) {
			related = append(related, o)
		}
	}
	slices.SortFunc(related, func(a, b *operation) int { return cmp.Compare(a.sent, b.sent) })
	return violation(fmt.Sprintf("%s\n    %v\n  the key held %s, given:", text, due.op, cmp.Or(s.furthest.state.value, "nothing")), related...)
}
