package workload

import (
	"cmp"
	"slices"
	"time"
)

const (
	maxReplicaLag = time.Second
	replicaLag    = 1500 * time.Millisecond // max-replica-lag, and two of the polls by which a proxy measures it
	cutOffGrace   = 5 * time.Second         // see Reign.LeftBehind
)

// step is something that takes effect on a key at one moment between earliest and latest.
type step struct {
	op               *operation // nil for a loss
	lostSince        instant    // of a loss: Loss.Since
	earliest, latest instant
	optional         bool    // it may also never take effect
	after            []*step // cannot take effect after this one, although their times allow it

	taken bool // by the search, with or without effect
}

// steps translates the promises into limits on when each of a key's operations takes effect.
func (c checker) steps(operations []*operation) []*step {
	var steps []*step
	for _, o := range operations {
		if !o.answered() && !o.mayHaveWritten() {
			continue
		}
		st := &step{op: o, earliest: c.earliestEffect(o), latest: c.latestEffect(o), optional: o.inDoubt()}
		for _, before := range steps {
			if before.latest >= st.earliest && c.ordered(before.op, o) {
				st.after = append(st.after, before)
			}
		}
		steps = append(steps, st)
	}
	for _, l := range c.Losses {
		steps = append(steps, lossSteps(l, operations)...)
	}
	for _, l := range c.LoneCrashes {
		steps = append(steps, loneCrashSteps(l, steps)...)
	}
	slices.SortStableFunc(steps, func(a, b *step) int { return cmp.Compare(a.latest, b.latest) })
	return steps
}

// lossSteps returns the loss itself, and the first execution of each write that it may have undone in flight.
func lossSteps(l Loss, operations []*operation) []*step {
	loss := &step{lostSince: instantOf(l.Since), earliest: l.start(), latest: l.end(), optional: true}
	for _, o := range operations {
		if !o.isRead() && o.sent <= l.end() && l.start() <= o.ended {
			loss.after = append(loss.after, &step{op: o, earliest: o.sent, latest: min(o.ended, l.end()), optional: true})
		}
	}
	return append(slices.Clone(loss.after), loss)
}

// loneCrashSteps returns a loss that undoes no acknowledged write, or nothing if no write to the key is in doubt. A write
// that is acknowledged after the crash began must follow the loss, or else the file has recovered and nothing is lost.
func loneCrashSteps(l Loss, steps []*step) []*step {
	loss := &step{lostSince: instantOf(l.Since), earliest: l.start(), latest: l.end(), optional: true}
	unwritten := func(st *step) bool {
		return st.op != nil && st.op.inDoubt() && !st.op.isRead() && loss.lostSince <= st.op.ended && st.op.sent <= l.end()
	}
	if !slices.ContainsFunc(steps, unwritten) {
		return nil
	}
	for _, st := range steps {
		switch o := st.op; {
		case o == nil || o.isRead() || !o.applied():
		case o.ended <= l.start():
			loss.lostSince = max(loss.lostSince, o.ended+1)
		default:
			st.after = append(st.after, loss)
		}
	}
	return []*step{loss}
}

// earliestEffect returns the time of the oldest state that o may see.
func (c checker) earliestEffect(o *operation) instant {
	t, endpoint := o.sent, o.conn.endpoint
	switch {
	case !o.isRead() && !o.timedOut():
		return t
	case o.timedOut() && c.target.readsMayLag(): // a read, but always at a master
		return c.CutOffs.reachBack(endpoint, t)
	case c.target.Consistency == "eventual":
		return slices.Concat(c.CutOffs, c.Standby).reachBack(endpoint, t.add(-maxReplicaLag))
	case c.target.readsMayLag():
		t = slices.Concat(c.CutOffs, c.SilentMasters).reachBack(endpoint, t)
		return slices.Concat(c.CutOffs, c.Standby).reachBack(endpoint, t.add(-replicaLag))
	case c.target.Consistency != "strong" || c.target.Unconfirmed:
		for _, m := range c.Masters {
			if at := m.start(); m.LeftBehind.during(o) && o.sent <= at.add(cutOffGrace) {
				t = min(t, at)
			}
		}
	}
	return c.Standby.reachBack(endpoint, t)
}

// latestEffect returns the time after which o can no longer take effect. Without a reply from a master, that is only
// when the next holder of the floating address has answered, or when a write has followed the end of its session.
func (c checker) latestEffect(o *operation) instant {
	if o.reply != "" && o.errorCode() != "UNKNOWN" {
		return c.overtakenAt(o)
	}
	fenced, sessionEnd := never, c.sessionEnd(o)
	for _, next := range c.operations {
		if next.answered() && c.atLaterHolder(next.conn, o.conn) || sessionEnd < next.sent && next.passedMaster() {
			fenced = min(fenced, next.ended)
		}
	}
	return fenced
}

// overtakenAt returns when a client first saw a SET that was pipelined behind o, or else when o ended. This orders a
// pipeline's requests for different keys.
func (c checker) overtakenAt(o *operation) instant {
	at := o.ended
	for _, w := range c.operations {
		if w.conn != o.conn || w.sent <= o.sent || o.ended <= w.sent || w.name() != "SET" || !w.answered() || c.mayHaveLost(w) {
			continue
		}
		for _, r := range c.operations {
			if r.key == w.key && r.reply == w.commands[0][2] && w.sent < r.ended {
				at = min(at, r.ended)
			}
		}
	}
	return at
}

func (c checker) atLaterHolder(next, old *connection) bool {
	return next.endpoint == old.endpoint && next.dialed > old.dialed && next.id != 0 && !next.sharesProxy(old) &&
		c.Moves.touch(old.endpoint, old.greeted, next.greeted)
}

// ordered reports whether b, which was sent after a, must not take effect before it.
func (c checker) ordered(a, b *operation) bool {
	switch {
	case c.sessionEnd(a) < b.sent && b.passedMaster():
		return true
	case a.errorCode() == "UNKNOWN":
		return false
	case b.timedOut() && c.target.Consistency != "eventual" && !a.inDoubt():
	case !b.isRead():
		return a.conn == b.conn
	case c.target.Consistency == "eventual" || a.inDoubt():
		return false
	}
	return a.conn == b.conn || a.ended < b.sent && a.conn.sharesProxy(b.conn)
}
