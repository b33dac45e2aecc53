package sourcelink

import (
	"context"
	"errors"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/protocol"
)

// follower adapts a Link to repl.Follower.
type follower struct{ *Link }

// ResumePoint returns the position of a complete copy.
func (f follower) ResumePoint() repl.ResumePoint {
	if f.copying() {
		return repl.ResumePoint{Unfit: true}
	}
	p := f.wanted()
	return repl.ResumePoint{ID: p.ID, Offset: p.Offset, DB: p.DB, Epoch: p.Epoch}
}

func (f follower) wanted() protocol.StreamPoint {
	if f.rewound {
		return f.lastWrite
	}
	return f.at
}

// Continue records the source's replication ID at once, because Redis remembers only one former ID.
func (f follower) Continue(_ repl.Master, id string) error {
	return f.write(func() error {
		p := f.wanted()
		p.ID = id
		if id != f.recorded.ID || f.rewound {
			f.record(p)
			f.lastWrite, f.rewound = p, false
		}
		f.noteApplied()
		return nil
	})
}

// acceptResync applies rule 4. A replaced master of Redis sends heartbeats that its successor never gets, so the
// position before them is tried too.
func (f follower) acceptResync() error {
	switch {
	case f.copying():
		return nil
	case f.site.Peer.IsServer() && f.wanted() != f.lastWrite:
		f.rewound = true
		return errors.New("the source cannot continue after the last heartbeat; trying the last write")
	}
	return f.write(func() error {
		return f.stick("the source cannot continue this copy: it has lost writes that are here, or its backlog no longer has those that are missing (see repl-backlog-size there, and client-output-buffer-limit if it has cut off the link)")
	})
}

// stick makes the group stuck, and returns the reason as an error.
func (f follower) stick(reason string) error {
	f.Log.Error("This standby is stuck, and keeps its data: " + reason)
	f.Setup.SetSite(site.Stick(f.Site, reason))
	return errors.New(reason)
}

// noteApplied lets the position be acknowledged once the own stream is confirmed up to its present end. A group
// retains its stream from the acknowledged offset on, so it must not hear of one that the next master does not know.
func (f follower) noteApplied() {
	p := f.recorded
	if f.site.Peer.IsServer() {
		p = f.at
	}
	f.Durable() // drops the entries that are confirmed
	f.acks.add(ack{own: f.Stream.Offset(), source: p.Offset})
}

// Durable applies rule 3.
func (f follower) Durable() (pos uint64, ok, must bool) {
	confirmed := f.Confirmed()
	if st := f.SharedRole.Load(); st.Kind != role.Master || st.ActedEpoch != f.epoch {
		confirmed = 0 // the offset may belong to another master's stream
	}
	return f.acks.confirm(confirmed), false, true
}

// Rewind does nothing, because a group sends only confirmed writes to its standby.
func (follower) Rewind(context.Context, repl.Master) error { return nil }

// Followed returns false, because the source's stream is not passed on.
func (follower) Followed() bool { return false }
