package topology

import (
	"net/netip"
	"time"
)

// replyLasts is how long a proxy relies on a FloatingReply, counted from its report. An older reply may have waited
// in a socket while the proxy was frozen.
const replyLasts = time.Second

// doubtAfter is shorter than the silence after which a leader moves the address.
const doubtAfter = 600 * time.Millisecond

// Tenure decides whether one proxy holds the floating address. It is pure, and stands in this package so that one
// model can run it against the leader's rules.
//
//  1. A proxy takes the address only if a leader has just named its machine. Any other sentinel may be replaying an
//     old log.
//  2. It gives the address up as soon as any sentinel tells of a later holder.
//  3. It keeps an address that is on the interface, also after a restart or a reload, while it hears a leader or its
//     master confirms writes. A group without sentinels must keep serving.
//  4. After Patience with neither it gives the address up, because the others have probably moved it. If another
//     machine answers for the address, they have, and only a leader lets the proxy keep it.
type Tenure struct {
	Machine   string
	Address   netip.Addr
	Patience  time.Duration
	Contested bool // another machine answers for the address

	newest, fromLeader datedFloating
	confirmed          time.Time
}

type datedFloating struct {
	Floating
	asked time.Time
}

func (d datedFloating) at(now time.Time) Floating {
	if now.Sub(d.asked) > replyLasts {
		return Floating{}
	}
	return d.Floating
}

func (d *datedFloating) offer(f Floating, asked time.Time) {
	if old := d.at(asked); f.After(old) || !old.After(f) && asked.After(d.asked) {
		*d = datedFloating{f, asked}
	}
}

// Hear records the reply to a report that was sent at the given time.
func (t *Tenure) Hear(r FloatingReply, asked time.Time) {
	t.newest.offer(r.Floating, asked)
	if r.Leads {
		t.fromLeader.offer(r.Floating, asked)
		t.Confirm(asked)
	}
}

// Confirm records that the master confirmed writes at the given time. A proxy's start counts as such a time.
func (t *Tenure) Confirm(at time.Time) {
	if at.After(t.confirmed) {
		t.confirmed = at
	}
}

// HasLeader reports whether a leader has just replied.
func (t *Tenure) HasLeader(now time.Time) bool { return now.Sub(t.fromLeader.asked) <= replyLasts }

// IsInDoubt reports whether the proxy may be cut off, because neither a leader nor its master has just answered.
func (t *Tenure) IsInDoubt(now time.Time) bool { return now.Sub(t.confirmed) > doubtAfter }

// Latest returns the later of known and what the sentinels have just replied, and whether that names this proxy.
func (t *Tenure) Latest(known Floating, now time.Time) (latest Floating, named bool) {
	if told := t.newest.at(now); told.After(known) {
		known = told
	}
	return known, known.Holder == t.Machine && known.Address == t.Address
}

// Decide returns the generation in which the proxy holds the address, or 0 if it must not hold it. known comes from the
// proxy's topology, and present says whether the address is on the interface.
func (t *Tenure) Decide(known Floating, present bool, now time.Time) uint64 {
	known, named := t.Latest(known, now)
	if named && (t.fromLeader.at(now).Grant().Same(known.Grant()) || present && !t.Contested && now.Sub(t.confirmed) < t.Patience) {
		return known.Generation
	}
	return 0
}
