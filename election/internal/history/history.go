// Package history remembers the failovers of the monitored groups, also over restarts of the sentinel.
//
// Every sentinel applies the same entries of the raft log. Changed sees what each one changes about a group, and derives
// the failovers from that. So they need no entries of their own, and each sentinel has the same history, but for
// failovers that ended while it did not run and whose entries it got as a snapshot.
//
// The history is a small file in the sentinel's dir. A goroutine writes it, so that a slow disk never holds a failover
// up. What a crash keeps from being written is in the raft log still, which is applied again at the next start.
package history

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
)

// Failover is one change of a group's master, from the moment at which the old master lost its role.
type Failover struct {
	Group  string    `json:"group"`
	Epoch  uint64    `json:"epoch"` // of the new master
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended"` // when the new master began to serve
	From   string    `json:"from"`
	To     string    `json:"to"` // may be the same node
	Cause  Cause     `json:"cause"`
	Reason string    `json:"reason"`         // for people
	Loss   string    `json:"loss,omitempty"` // why answered writes may be lost; "": none can be
}

// Took is how long the group had no master.
func (f *Failover) Took() time.Duration { return f.Ended.Sub(f.Began) }

// Cause says what began a failover.
type Cause string

// The causes.
const (
	Down    Cause = "down"    // the sentinels agreed that the master is down
	Asked   Cause = "asked"   // SENTINEL FAILOVER
	Disk    Cause = "disk"    // the master could not write to its disk
	Script  Cause = "script"  // the master ran a script that did not end
	Restart Cause = "restart" // the master answered, but had lost its role
	Promise Cause = "promise" // a node had promised a newer epoch than the sentinels knew

	Stuck       = Cause(group.Stuck)       // one command held the master's engine
	Throttled   = Cause(group.Throttled)   // the system did not run the master
	Unreachable = Cause(group.Unreachable) // the master's data port did not answer
)

// Causes lists all causes.
var Causes = []Cause{Down, Asked, Disk, Script, Restart, Promise, Stuck, Throttled, Unreachable}

// Count says how often something has happened, and when it last did.
type Count struct {
	N    uint64    `json:"n"`
	Last time.Time `json:"last,omitzero"`
}

func (c Count) and(at time.Time) Count { return Count{N: c.N + 1, Last: at} }

// Summary counts the failovers of one group. It goes back further than the list of failovers.
type Summary struct {
	ID     string          `json:"id"`    // of the group: a new one may have the name of an old one
	Epoch  uint64          `json:"epoch"` // of the last failover
	Causes map[Cause]Count `json:"causes"`
	Losses Count           `json:"losses"` // failovers after which answered writes may be lost
}

// kept is how many failovers the history has, of all groups together.
const kept = 256

// Log is the history. It is safe for concurrent use.
type Log struct {
	path    string
	log     *slog.Logger
	foreign bool          // the file has a newer format, and is left alone
	news    chan struct{} // has room for one element: there is something to write
	quit    chan struct{}
	ended   chan struct{} // closed when the writer has ended

	mu       sync.Mutex
	content  content
	underWay map[string]*Failover // by group
}

// Changed takes what an entry has changed about a group, and the events that this caused.
func (l *Log) Changed(before, after *group.Group, events []group.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if before == nil || before.Opened.Epoch == 0 { // no master to replace yet
		delete(l.underWay, after.Name) // of a group of that name which was removed meanwhile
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

// begin describes a failover that has just begun. If this sentinel has not seen the begin, it is as near as can be known.
func begin(before, after *group.Group) *Failover {
	f := &Failover{Group: after.Name, Began: after.Since, From: before.Opened.Addr}
	trigger := Cause(failover.Trigger(before.Reason))
	switch cause := after.Attempt.Cause; {
	case after.Stall != nil:
		f.Cause, f.Reason = Cause(after.Stall.Kind), after.Stall.Reason
	case trigger != "":
		f.Cause, f.Reason = trigger, before.Reason
	case after.Phase == group.Switching, cause == group.ForSwitch, cause == group.ForAbort:
		f.Cause, f.Reason = Asked, "SENTINEL FAILOVER was called"
	case cause == group.ForAsked, cause == group.ForForce:
		f.Cause, f.Reason = Asked, "SENTINEL FAILOVER was called while the master was down"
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

// add adds a failover that has ended, unless the history has it: after a restart the sentinel applies entries again.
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

// Failovers returns the failovers of a group, the newest first.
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

// Summary returns the counts of a group. Nobody may change it.
func (l *Log) Summary(name string) Summary {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.content.Groups[name]
}
