package repl

import (
	"errors"
	"strings"
	"time"
)

// Names is a node's identity in its group. Incarnation identifies the node's copy of the data, and
// changes whenever the node may have lost writes that it acknowledged. NodeID identifies the node
// itself across restarts.
type Names struct {
	Incarnation string
	NodeID      string
}

// shares reports whether n and m have the same non-empty Incarnation or NodeID.
func (n Names) shares(m Names) bool {
	return n.Incarnation != "" && n.Incarnation == m.Incarnation || n.NodeID != "" && n.NodeID == m.NodeID
}

// Error codes of a PSYNC reply that tell the replica to generate a new identity first.
const (
	refusedNames       = "-NAMESAKE"  // another running process has the same node ID, or the same incarnation
	refusedIncarnation = "-NOTHOLDER" // the replica may lack writes that were acknowledged under its identity
)

// Every running process must have its own identity, which consists of a node ID and an incarnation. A replica with
// another node's identity runs on a copy of that node's disk. A block-level copy cannot be detected from the disk
// itself, so the master applies these rules:
//
//  1. No replica may have the master's own node ID or incarnation.
//  2. If two connected replicas share either ID, the first keeps it as long as its process is alive.
//     The master considers the first alive if it acknowledges twice after the second has connected.
//     Once is not enough, because the last bytes of a dead process may still arrive.
//  3. A process that reconnects replaces its former connection at once. A different process with the
//     same identity replaces that connection only when it has been silent for namesakeSilence.
//  4. A replica must have every write that was acknowledged to this master under its incarnation.
//     Otherwise it may have been restored from an older copy of the disk.
//  5. A different process at a different address must always take a new incarnation. This master may
//     have been replaced without knowing it, and sentinels on the other side of a partition may have
//     asked the original replica which writes it has. A copy must not acknowledge further writes in
//     that replica's name.
//
// The master refuses a replica whose identity breaks the rules above, until the replica has generated a new identity. A
// replica of an older release cannot do that, and is served anyway. Replicas that share an identity count as one when
// they acknowledge writes.
const (
	namesakeSilence = 3 * ackPeriod
	namesakeLook    = ackPeriod / 20 // how often the master checks whether the earlier replica with the same identity is alive
)

var errNames = errors.New("the replica must generate a new identity first, because its current one conflicts with another node or with an earlier copy of its data")

// admit checks a Holdfast replica's identity before anything is sent to it. If the identity is
// rejected (see misnamed) and the replica can generate a new one, admit tells it to do so and returns
// an error.
func (f *feed) admit(q Request) error {
	if !f.hello.Native {
		return nil
	}
	refusal := f.misnamed(q)
	if refusal == "" || f.ctx.Err() != nil {
		return nil
	}
	f.m.cfg.Log.Warn("A replica connected with a conflicting identity; its data directory may be a copy of another node's, or restored from a backup", "replica", f.name(), "reason", refusal, "renews", f.hello.Renews)
	if !f.hello.Renews {
		return nil
	}
	_ = f.write([]byte(refusal + "\r\n"))
	return errNames
}

// misnamed returns why the replica's identity is rejected, or "" if it is accepted.
func (f *feed) misnamed(q Request) string {
	if f.hello.shares(f.m.cfg.Names()) {
		return refusedNames + " the replica has the same identity as the master"
	}
	if f.awaitNamesake() {
		return refusedNames + " another running replica has the same identity"
	}
	held, last := f.m.cfg.Confirm.Held(f.hello.Incarnation)
	if last == nil {
		return ""
	}
	epoch, _ := f.m.cfg.Stream.History().EpochAt(held)
	switch {
	case q.Pos < held || q.Epoch < epoch:
		return refusedIncarnation + " the replica lacks writes that its incarnation has acknowledged; its data directory may have been restored from an older copy"
	case last.RunID != f.hello.RunID && last.Addr != f.name():
		return refusedIncarnation + " the replica's incarnation has acknowledged writes from another address; its data directory may have been copied or moved"
	}
	return ""
}

// awaitNamesake waits until it is known whether an earlier replica with the same identity is still
// alive, and reports whether it is.
func (f *feed) awaitNamesake() (lives bool) {
	came, last, spoken := time.Now(), int64(0), 0
	for f.ctx.Err() == nil {
		first := f.m.namesake(f)
		if first == nil {
			return false
		}
		heard := first.heard.Load()
		if last != 0 && heard != last {
			spoken++
		}
		last = heard
		switch {
		case first.hello.RunID == f.hello.RunID && first.name() == f.name():
			first.giveWay("the replica has reconnected")
		case spoken == 2:
			return true
		case time.Since(time.Unix(0, heard)) > namesakeSilence && time.Since(came) > ackPeriod:
			first.giveWay("the replica stopped responding, and another process connected with its identity")
		}
		select {
		case <-time.After(namesakeLook):
		case <-f.ctx.Done():
		}
	}
	return false
}

// namesake returns a live replica that connected before f with the same node ID or incarnation, or nil. If an earlier
// connection with that identity has already ended, namesake stops counting its acknowledgements at once, so that one
// node does not count twice.
func (m *Feeds) namesake(f *feed) (living *feed) {
	var ended []*feed
	m.mu.Lock()
	for _, other := range m.feeds {
		if other == f || living != nil {
			break
		}
		switch {
		case !other.hello.shares(f.hello.Names):
		case other.ctx.Err() != nil:
			ended = append(ended, other)
		default:
			living = other
		}
	}
	m.mu.Unlock()
	for _, other := range ended {
		other.holder.Leave()
	}
	return living
}

// giveWay closes this replica's connection in favor of a newer one with the same identity, and stops
// counting its acknowledgements.
func (f *feed) giveWay(why string) {
	f.end(errors.New(why))
	f.holder.Leave()
}

// renewNames makes this replica generate a new identity (see Names) if the master's reply to PSYNC has
// rejected the current one.
func (u *upstream) renewNames(answer string) error {
	code, why, _ := strings.Cut(answer, " ")
	if u.l.cfg.Renew == nil || code != refusedNames && code != refusedIncarnation {
		return nil
	}
	return u.l.enter(func() error {
		u.l.cfg.Renew(code == refusedNames, why)
		return nil
	})
}
