// Package history records the failovers and other events of the monitored groups and keeps them across restarts.
//
// Failovers are derived from the state changes that raft entries cause, so they need no entries of their
// own. All sentinels have the same failovers, because a snapshot carries them too.
//
// The history is a small file in the sentinel's dir. It is written in the background, so a slow disk never
// delays a failover. Records lost in a crash are rebuilt when the raft log is replayed.
package history

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/election/internal/group"
	"holdfast/election/topology"
)

// Failover records one change of a group's master, from the time the old master stopped serving until
// the new master began to serve.
type Failover struct {
	Group  string    `json:"group"`
	Epoch  uint64    `json:"epoch"` // the new master's epoch
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended"` // when the new master began to serve
	From   string    `json:"from"`
	To     string    `json:"to"` // address of the new master; may equal From
	Cause  Cause     `json:"cause"`
	Reason string    `json:"reason"`         // human-readable
	Loss   string    `json:"loss,omitempty"` // why acknowledged writes may be lost; "" if none can be
}

// Took returns how long the group had no master, including the time to detect the failure.
func (f *Failover) Took() time.Duration { return f.Ended.Sub(f.Began) }

// Cause says what began a failover.
type Cause string

// The causes of a failover.
const (
	Down     Cause = "down"     // the sentinels agreed that the master is down
	Asked    Cause = "asked"    // SENTINEL FAILOVER
	Shutdown Cause = "shutdown" // the master was shutting down, and handed over
	Disk     Cause = "disk"     // the master could not write to its disk
	Script   Cause = "script"   // the master ran a script that did not end
	Restart  Cause = "restart"  // the master answered, but had lost its role
	Promise  Cause = "promise"  // a node had accepted a newer epoch than the sentinels' raft log contained

	Stuck       = Cause(group.Stuck)       // a long-running command blocked the master
	Throttled   = Cause(group.Throttled)   // the master was starved of CPU time
	Unreachable = Cause(group.Unreachable) // the master's data port did not answer
)

// Causes lists all causes.
var Causes = []Cause{Down, Asked, Shutdown, Disk, Script, Restart, Promise, Stuck, Throttled, Unreachable}

// Count says how often something has happened, and when it last did.
type Count struct {
	N    uint64    `json:"n"`
	Last time.Time `json:"last,omitzero"`
}

func (c Count) and(at time.Time) Count { return Count{N: c.N + 1, Last: at} }

// Summary counts the failovers of one group, including old failovers that the history no longer lists.
type Summary struct {
	ID     string          `json:"id"`    // group ID, because names can be reused
	Epoch  uint64          `json:"epoch"` // epoch of the last failover
	Causes map[Cause]Count `json:"causes"`
	Losses Count           `json:"losses"` // failovers after which acknowledged writes may be lost
}

// kept is the maximum number of failovers stored, across all groups.
const kept = 256

// Log is the history. It is safe for concurrent use.
type Log struct {
	LastAlive time.Time // when the previous process is last known to have run, or zero

	path    string
	log     *slog.Logger
	foreign bool          // the history file is in a newer format, so this process does not overwrite it
	news    chan struct{} // wakes the writer; capacity 1
	minor   chan struct{} // like news, for events
	quit    chan struct{}
	ended   chan struct{} // closed when the writer has ended

	mu       sync.Mutex
	content  content
	underWay map[string]*Failover // failovers in progress, by group name
}

// Changed updates the history from a group's state change and its events.
func (l *Log) Changed(before, after *group.Group, events []group.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if before == nil || before.Opened.Epoch == 0 { // no master to replace yet
		delete(l.underWay, after.Name) // left over from a removed group with the same name
		return
	}
	f := l.underWay[after.Name]
	if f == nil && after.Phase != group.Stable {
		f = begin(before, after)
		l.underWay[after.Name] = f
	}
	for _, e := range events {
		if _, loss, _ := strings.Cut(e.Text, " #"); e.Name == "+possible-loss" && f != nil {
			f.Loss = loss
		}
	}
	if f != nil && after.Phase == group.Stable {
		f.Epoch, f.Ended, f.To = after.Epoch, after.Since, after.Master.Addr
		delete(l.underWay, after.Name)
		l.add(after.ID, f)
	}
}

// begin creates the record of a new failover from the group's states before and after a change. The
// record is approximate if this sentinel missed the start of the failover.
func begin(before, after *group.Group) *Failover {
	f := &Failover{Group: after.Name, Began: after.Since.Add(-after.Unserved), From: before.Opened.Addr}
	trigger := topology.CodeOf(before.Reason)
	switch cause := after.Attempt.Cause; {
	case after.Stall != nil:
		f.Cause, f.Reason = Cause(after.Stall.Kind), after.Stall.Reason
	case topology.CodeOf(after.Reason) == topology.MasterShutdown:
		f.Cause, f.Reason = Shutdown, f.From+" was shutting down"
	case trigger == topology.DiskTakeover:
		f.Cause, f.Reason = Disk, before.Reason
	case trigger == topology.ScriptTakeover:
		f.Cause, f.Reason = Script, before.Reason
	case after.Phase == group.Switching, cause == group.ForSwitch, cause == group.ForAbort:
		f.Cause, f.Reason = Asked, "holdfast switchover or SENTINEL FAILOVER was called"
	case cause == group.ForAsked, cause == group.ForForce:
		f.Cause, f.Reason = Asked, "holdfast switchover or SENTINEL FAILOVER was called while the master was down"
	case cause == group.ForRetry:
		f.Cause, f.Reason = Restart, fmt.Sprintf("%s answered, but was not master any more", f.From)
	case cause == group.ForPromise:
		f.Cause, f.Reason = Promise, "a node had promised a newer epoch than the sentinels knew"
	default:
		votes := after.Votes(func(string) bool { return true })
		f.Cause, f.Reason = Down, fmt.Sprintf("%d sentinels found %s down", votes, f.From)
	}
	return f
}

// add records a completed failover of the group with the given ID. It ignores a failover that is
// already recorded, because raft entries are applied again after a restart.
func (l *Log) add(id string, f *Failover) {
	c := &l.content
	s := c.Groups[f.Group]
	if s.ID == id && f.Epoch <= s.Epoch {
		return
	}
	s.ID, s.Epoch, s.Causes = id, f.Epoch, maps.Clone(s.Causes)
	if s.Causes == nil {
		s.Causes = map[Cause]Count{}
	}
	s.Causes[f.Cause] = s.Causes[f.Cause].and(f.Ended)
	if f.Loss != "" {
		s.Losses = s.Losses.and(f.Ended)
	}
	c.Groups[f.Group] = s
	c.Failovers = append(c.Failovers, *f)
	c.Failovers = slices.Delete(c.Failovers, 0, max(0, len(c.Failovers)-kept))
	select {
	case l.news <- struct{}{}:
	default:
	}
}

// Failovers returns the failovers of a group, newest first.
func (l *Log) Failovers(name string) []Failover {
	all := []Failover{}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range slices.Backward(l.content.Failovers) {
		if f.Group == name {
			all = append(all, f)
		}
	}
	return all
}

// Summary returns a group's failover counts. The result must not be modified.
func (l *Log) Summary(name string) Summary {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.content.Groups[name]
}
