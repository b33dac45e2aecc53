package floating

import "time"

// maxAnnouncementPause is the pause between the late announcements, which correct a neighbor that was cut off. The
// early ones make up for lost packets.
const maxAnnouncementPause = 10 * time.Second

// announcements decides when the holder tells its neighbors again where the address is. It is asked only when a leader
// has just named this machine: a holder that is cut off would draw the clients away from its successor. The zero
// value begins a new series.
type announcements struct {
	last  time.Time
	pause time.Duration
}

// isDue reports whether to announce now, and if so doubles the next pause.
func (a *announcements) isDue(now time.Time) bool {
	if now.Sub(a.last) < a.pause {
		return false
	}
	a.last, a.pause = now, min(max(2*a.pause, 50*time.Millisecond), maxAnnouncementPause)
	return true
}
