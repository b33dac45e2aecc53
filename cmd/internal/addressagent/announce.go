package addressagent

import (
	"context"
	"errors"
	"log/slog"
	"time"
)

// The pause between announcements doubles from the first value to the second. The early ones make up for lost
// packets, and the later ones correct a neighbor that was cut off.
const (
	firstPause = 100 * time.Millisecond
	lastPause  = 10 * time.Second
)

// announcer tells the neighbors where the address is, during one tenure.
type announcer struct {
	at      place
	log     *slog.Logger
	again   chan struct{}
	link    neighbors // stays open, because closing a packet socket takes the kernel many milliseconds
	failing bool
}

// newAnnouncer sends the first announcement before it returns, so that woken clients answer to this machine.
func newAnnouncer(at place, log *slog.Logger) *announcer {
	a := &announcer{at: at, log: log, again: make(chan struct{}, 1)}
	a.send()
	return a
}

func (a *announcer) restart() {
	select {
	case a.again <- struct{}{}:
	default:
	}
}

func (a *announcer) run(ctx context.Context) {
	for pause := firstPause; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-a.again:
			pause = firstPause
		case <-time.After(pause):
			pause = min(2*pause, lastPause)
		}
		// A process that was frozen may get here before it learns that the address has expired.
		if held, _ := holds(a.at.addr); held && ctx.Err() == nil {
			a.send()
		}
	}
	if a.link != nil {
		a.link.Close()
	}
}

func (a *announcer) send() {
	var err error
	if a.link == nil {
		a.link, err = openNeighbors(a.at)
	}
	if err == nil {
		_ = a.link.SetDeadline(time.Now().Add(time.Second))
		err = a.link.announce()
	}
	if err != nil && !a.failing && !errors.Is(err, errNoNeighbors) {
		a.log.Warn("Cannot announce the floating address", "error", err.Error())
	}
	a.failing = err != nil
}
