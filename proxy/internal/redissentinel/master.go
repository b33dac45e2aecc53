package redissentinel

import (
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// process identifies the server process that is the master.
type process struct {
	Addr        string
	RunID       string    // empty until it is known
	FormerRunID string    // the run ID before the last restart, which sentinels report for up to 10 more seconds
	Since       time.Time // when the proxy chose it; a reply to an earlier query may show it as a replica
	HasRole     bool      // the server itself has said that it is a master
	Yields      bool      `json:",omitempty"` // the server has said that it is a replica, or that FAILOVER has paused its writes
	Unconfirmed bool      // the master has restarted, and no sentinel has named it since
}

// restart records the latest restart of a master.
type restart struct {
	Addr string
	At   time.Time
}

// How long an event is listed among the proxy's conditions.
const (
	restartNoticeFor = time.Hour
	ignoredNoticeFor = 5 * time.Second
)

// CheckMaster examines the INFO text from a new connection to addr, which the caller regards as the
// master of the given term. It returns an error if the connection must not be used.
func (f *Follower) CheckMaster(addr string, term uint32, info string, now time.Time) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.active() {
		return nil
	}
	if addr == f.addresses.ToDial(f.state.Master.Addr) {
		f.noteInfo(info, now)
	}
	switch {
	case term != f.state.Term:
		return errors.New("the master has restarted or been replaced")
	case infoField(info, "loading") == "1":
		return errors.New("the master is loading its data")
	}
	return nil
}

// NotePoll examines a node's INFO replication, so that a proxy that sends no writes also notices when
// the master hands its role over or takes it back.
func (f *Follower) NotePoll(addr, info string, asked time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch s := &f.state; {
	case !f.active() || !asked.After(s.Master.Since):
	case addr == f.addresses.ToDial(s.Master.Addr):
		f.noteInfo(info, asked)
	case addr == f.addresses.ToDial(s.Chosen.Master.Addr) && infoField(info, "role") == "master" && s.successorIsDown():
		// The sentinels have never stopped naming this node, so they will announce no change.
		f.log.Warn("the node that took over the master's role is down, and the sentinels' master has the role again", "from", s.Successor, "to", addr)
		s.Successor = ""
		f.update(asked)
	default:
		f.views.noteRole(func(node string) bool { return f.addresses.ToDial(node) == addr }, infoField(info, "role") == "master")
	}
}

func (s *State) successorIsDown() bool {
	isUp := func(n topology.Node) bool { return n.Addr == s.Successor && n.Up }
	return s.Successor != "" && !slices.ContainsFunc(s.Chosen.nodes(), isUp)
}

// handoverPause is the least time between two steps along a chain of replicas. After FAILOVER, a sentinel
// can make the new master a replica of the old one, and the two then name each other for many seconds.
const handoverPause = time.Second

func (s *State) mayFollowHandover(now time.Time) bool {
	return s.Successor == "" || s.Master.HasRole || now.Sub(s.Master.Since) >= handoverPause
}

func (f *Follower) noteInfo(info string, now time.Time) {
	isMaster := infoField(info, "role") == "master"
	f.state.Master.HasRole = f.state.Master.HasRole || isMaster
	f.state.Master.Yields = infoField(info, "role") == "slave" || infoField(info, "master_failover_state") == "waiting-for-sync"
	source := net.JoinHostPort(infoField(info, "master_host"), infoField(info, "master_port"))
	replicates := infoField(info, "master_link_status") == "up" || infoField(info, "master_sync_in_progress") == "1" || infoField(info, "loading") == "1"
	switch runID := infoField(info, "run_id"); {
	case replicates && !f.failover.running && f.state.Chosen.lists(source) && f.state.mayFollowHandover(now):
		f.log.Info("the master has handed its role to another node of the group", "from", f.state.Master.Addr, "to", source)
		f.state.Successor = source
	case isMaster && runID != "" && runID != f.state.Master.RunID:
		f.noteRunID(runID, now)
	default:
		return
	}
	f.update(now)
}

// noteReport learns about restarts of the master from two consecutive reports of one sentinel. The
// first may be nil.
func (f *Follower) noteReport(before, r *Report, asked time.Time) {
	s := &f.state
	if s.Chosen == nil || !r.sameConfig(s.Chosen) {
		return
	}
	if before != nil && r.Master.Addr == s.Master.Addr && before.Master.RunID == s.Master.RunID {
		f.noteRunID(r.Master.RunID, asked)
	}
	if r.Master.Up && !asked.Before(s.Restart.At) {
		s.Master.Unconfirmed = false
	}
}

// noteRunID records the master's run ID. After a restart, requests wait for the next report, because
// the sentinels may have replaced the master while it was down.
func (f *Follower) noteRunID(runID string, now time.Time) {
	m := &f.state.Master
	switch {
	case runID == "" || runID == m.RunID || runID == m.FormerRunID:
	case m.RunID == "":
		m.RunID = runID
	default:
		f.log.Error("the master has restarted without a failover: it has lost the writes that it had not saved, and its replicas will copy it",
			"master", m.Addr, "run-id", runID, "former-run-id", m.RunID)
		m.RunID, m.FormerRunID, m.Unconfirmed = runID, m.RunID, true
		f.state.Restart = restart{m.Addr, now}
		f.state.Term++
	}
}

// ReportConditions adds to cs a recent restart of the master, and any reason why sentinels are not followed.
func (f *Follower) ReportConditions(cs *protocol.Conditions, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.state.Restart; now.Sub(r.At) < restartNoticeFor {
		cs.Noticef("master-restarted", "the master %s restarted at %s without a failover, and has lost the writes that it had not saved: check the data",
			r.Addr, r.At.UTC().Format(time.RFC3339))
		cs.About(r.Addr).Began(r.At)
	}
	if now.Sub(f.ignoredAt) < ignoredNoticeFor {
		cs.Noticef("sentinel-kind", "a sentinel is ignored, because %v", ErrRetired)
	}
	if !f.retired && f.state.Chosen == nil && f.views.waited && len(f.views.reports) > 1 {
		cs.Problemf(protocol.KindStranger, "the Redis Sentinels report different groups, so the proxy serves none: start its other sentinels, or correct their addresses")
	}
}

// infoField returns the value of a field in an INFO text, or "".
func infoField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}
