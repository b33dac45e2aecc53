package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

func (f features) loadBalanced() string { return cmp.Or(f.tuning["load-balanced"], "auto") }

// mayProtect reports whether the end of a session may disconnect the clients at the group's endpoints. By default, it
// spares those of the floating address and of a group's only proxy.
func (c *chronicle) mayProtect(f features) bool {
	if f.loadBalanced() == "auto" {
		return !c.group.Spec.Floating && len(c.members) > 1
	}
	return f.loadBalanced() == "yes"
}

// mustProtect reports whether m's proxy has had to protect those clients all day. By default, that needs another proxy
// which the sentinels have known all day.
func (c *chronicle) mustProtect(f features, m *member) bool {
	isLastingOther := func(other *member) bool {
		isFounder := other.firstSeen.Equal(c.members[0].firstSeen)
		return other != m && isFounder && slices.Contains(c.group.Machines(), other.Machine)
	}
	return c.mayProtect(f) && (f.loadBalanced() == "yes" || slices.ContainsFunc(c.members, isLastingOther))
}

// beginsProtection reports whether the event gives a group its second proxy. The first then replaces its links.
func (s *strike) beginsProtection() bool {
	return s.kind.name == join && s.onlyProxy && s.day.loadBalanced() == "auto" && !s.group.Spec.Floating
}

// checkLocalWorker checks that a client on the host of a frozen proxy stays connected, and takes no job meanwhile.
func (s *strike) checkLocalWorker() error {
	const queue = "local-jobs"
	var job resp.Value
	var failure error
	worker := s.machine.Start("local worker", func() {
		job, failure = callPatiently(s.group, s.machine.Endpoint(), "BLPOP", queue, fmt.Sprint((s.length + time.Second).Seconds()))
	})
	time.Sleep(time.Until(s.from) + s.downAfter + mastersMargin + protocol.AliveInterval)
	vanished := s.to.IsZero() && s.jobVanishes(queue) && s.to.IsZero()
	<-worker.Done()
	switch {
	case s.day.strikes[len(s.day.strikes)-1] != s:
		return nil
	case failure != nil && job.Err() == nil:
		return fmt.Errorf("balancer: a client on the host of %s has not outlasted the freeze of its proxy: %w", s.machine.Name, failure)
	case vanished && len(job.Elems) > 0:
		return fmt.Errorf("balancer: the frozen proxy of %s has taken a job for a client on its host", s.machine.Name)
	}
	return nil
}

// jobVanishes pushes a job at the master, and reports whether it cannot be taken back.
func (s *strike) jobVanishes(queue string) bool {
	m := s.group.Master()
	if m == nil {
		return false
	}
	_, pushErr := callPatiently(s.group, m.NodeAddr(), "RPUSH", queue, "job")
	job, popErr := callPatiently(s.group, m.NodeAddr(), "LPOP", queue)
	return pushErr == nil && popErr == nil && job.Text == ""
}
