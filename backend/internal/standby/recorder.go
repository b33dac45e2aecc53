package standby

import (
	"encoding/json"
	"path/filepath"
	"sync"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/protocol"
)

// changingFor is how long the leading sentinel probes without a pause after a master has announced a change. It is longer
// than pollInterval, at which the announcement is repeated.
const changingFor = 1500 * time.Millisecond

// Recorder keeps the group's state in the sentinels' log, from feature level 3 on:
//
//  1. The master proposes a state once its holders have confirmed it. So the next master's data has the committed state
//     or a later one, unless writes were lost.
//  2. A master whose data has an earlier state takes the committed one before it serves.
//  3. The other site learns of a change of the role only after its commit.
//  4. Every node keeps the committed state in a file, which counts if the log and the data are both lost.
//
// A probe must not wait for the engine lock, so the methods need it only if they say so.
type Recorder struct {
	*engine.State
	Setup     *groupsetup.Setup
	Confirmed func() uint64
	Level     func() protocol.FeatureLevel

	mu        sync.Mutex
	inherited storedRecord // the file at the node's start, or a later one of another node
	committed storedRecord
	saved     storedRecord
	saving    bool
	master    masterRecord
	reviewing bool
}

// masterRecord is what a Recorder knows as the serving master. It is zero on other nodes.
type masterRecord struct {
	epoch uint64
	state protocol.Site
	due   uint64 // the version of the last change of the role

	proposal protocol.SiteRecord
	end      uint64 // the offset that must be confirmed first

	announced time.Time // when a change was last expected
	watched   bool      // the leading sentinel has heard of that
	done      bool      // the change is made, and no switch is pending
}

// Load reads the node's file, before any other call.
func (r *Recorder) Load() {
	var err error
	if r.inherited, err = readRecord(r.Config().Dir); err != nil {
		r.Log.Warn("The node relies on its sentinels and its data to know whether its group is a standby", "err", err)
	}
	r.saved = r.inherited
}

// NextVersion returns the version of the master's next state. The engine lock is held.
func (r *Recorder) NextVersion() uint64 {
	last := r.Latest().Version
	if last == 0 && r.Level() < protocol.Release040Level {
		return 0
	}
	return site.NextVersion(last, r.Role.ActedEpoch)
}

// Latest returns the latest state that the node knows of. At a serving master it is that of the data. The engine lock
// is held.
func (r *Recorder) Latest() protocol.Site {
	r.mu.Lock()
	defer r.mu.Unlock()
	latest := r.Site
	later := func(s storedRecord) bool { return s.Group == r.Role.GroupID() && s.Version > latest.Version }
	if later(r.committed) {
		latest = groupsetup.ParseSite(r.committed.SiteRecord)
	}
	if later(r.inherited) {
		latest = site.Doubt(groupsetup.ParseSite(r.inherited.SiteRecord))
	}
	return latest
}

// note takes the node's role and the group's state, before a change is published. The engine lock is held.
func (r *Recorder) note(leads bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := &r.master
	switch {
	case !leads:
		*m = masterRecord{state: m.state, due: m.due} // a feed may still be asking for Withholds
		return
	case m.epoch != r.Role.ActedEpoch:
		*m = masterRecord{epoch: r.Role.ActedEpoch, due: r.Site.Version}
	case !site.SameRole(m.state, r.Site):
		m.due, m.announced, m.done = r.Site.Version, time.Now(), r.Site.Pending == 0
	}
	m.state = r.Site
	r.reviewIfDue()
}

// reviewIfDue starts review if the master has not prepared its state as a proposal. r.mu is held.
func (r *Recorder) reviewIfDue() {
	m := &r.master
	unrecorded := m.state.Version == 0 && r.Level() >= protocol.Release040Level
	if m.epoch != 0 && !r.reviewing && (unrecorded || m.proposal.Version != m.state.Version) {
		r.reviewing = true
		r.Tasks.Go(r.review)
	}
}

// review prepares the proposal. It runs after the change, because only then is the end of that unit known.
func (r *Recorder) review() {
	r.Mu.Lock()
	defer r.PublishAndUnlock()
	if r.Site.Version == 0 && leads(r.State) { // the level has just risen
		r.Setup.SetSite(r.Site)
	}
	text, _ := json.Marshal(r.Site)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.master.proposal, r.master.end = protocol.SiteRecord{Version: r.Site.Version, JSON: string(text)}, r.Stream.Offset()
	r.reviewing = false
}

// Probe takes the committed state from a PROBE, and returns the node's part of the reply.
func (r *Recorder) Probe(q *protocol.Request) (p protocol.SiteProposal) {
	if st := r.SharedRole.Load(); st.Kind == role.Master && st.ActedEpoch != q.Epoch {
		return p // a deposed master must not continue its successor's versions
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.learn(storedRecord{Group: q.Group, SiteRecord: q.Site})
	m := &r.master
	if m.epoch == 0 {
		if r.saved.Group == q.Group && (q.Site.FromFile || r.saved.Version > q.Site.Version) {
			p.Record = r.saved.SiteRecord
			p.Record.FromFile = true
		}
		return p
	}
	r.reviewIfDue()
	if m.proposal.Version > q.Site.Version && r.Confirmed() >= m.end {
		p.Record = m.proposal
	}
	m.watched = m.state.Version > 0 && time.Since(m.announced) < changingFor && !(m.done && r.has(m.due))
	p.Changing = m.watched
	return p
}

// learn takes the record of a PROBE, and brings the file up to date. r.mu is held.
func (r *Recorder) learn(s storedRecord) {
	known := &r.committed
	if s.FromFile {
		known = &r.inherited
	}
	if s.replaces(*known) {
		*known = s
	}
	if c := r.committed; !r.saving && c.Version > 0 && c.replaces(r.saved) {
		r.saving = true
		r.Tasks.Go(func() { r.save(c) })
	}
}

// save writes the file. After a failure, which the node's own check of its disk reports, the next probe tries again.
func (r *Recorder) save(s storedRecord) {
	dir := r.Config().Dir
	err := r.Files.Write(filepath.Join(dir, siteFile), func() error { return s.write(dir) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.saving = false; err == nil {
		r.saved = s
	}
}

// ready announces a change, and reports whether the sentinels are waiting for it. A fence that was set before would stop
// the writes until the next regular probe. Without a leader, any change of the role would keep all reports from the peer.
func (r *Recorder) ready() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := &r.master
	m.watched = m.watched && time.Since(m.announced) < changingFor
	m.announced, m.done = time.Now(), false
	return m.watched || m.state.Version == 0
}

// receipt returns a function that reports whether the master's present role is committed.
func (r *Recorder) receipt() (committed func() bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	epoch, due := r.master.epoch, r.master.due
	return func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.master.epoch == epoch && r.has(due)
	}
}

// has reports whether one of this master's versions is committed. A successor's commit proves nothing. r.mu is held.
func (r *Recorder) has(version uint64) bool {
	return version <= r.committed.Version && r.committed.Version <= r.master.state.Version
}

// Withholds reports whether the stream has a fence that the standby must not get yet.
func (r *Recorder) Withholds() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.master.state.State == protocol.SiteFenced && !r.has(r.master.due)
}
