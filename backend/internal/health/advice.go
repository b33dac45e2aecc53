package health

import "holdfast/backend/internal/engine"

// Outlook tells an operator what becomes of the command that holds the engine lock, and what can be done about it.
// expected is true if the group is meant to tolerate the command, however long it takes.
func (m *Vitals) Outlook(s *engine.State) (text string, expected bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch limit := s.Config().BusyCommandLimit; {
	case m.gauge.applying:
		return "It comes from this node's master, so wait for it: after a restart, the node may have to execute it again", false
	case isForReports(s):
		return "A replica for reports lets it finish, and SLOWLOG GET then names it", true
	case limit == 0:
		return "Nothing ends it, because busy-command-limit is 0: wait for it, or kill the node's process with SIGKILL", false
	case m.gauge.vitals(limit).Stuck:
		return "It cannot be ended. The sentinels restart this node as soon as the group can do without its data", false
	}
	return "A read is ended at busy-command-limit, and SLOWLOG GET then names it", false
}
