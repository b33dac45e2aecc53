package netio

import (
	"container/heap"
	"slices"
	"time"
)

// Timer runs a function on its loop, once.
type Timer struct {
	loop *Loop
	at   time.Time
	fn   func()
	turn uint64 // the loop iteration in which it was set
	pos  int    // heap index; -1 after the timer ran or was stopped
}

// After runs fn on the loop when d has passed, and never in the current iteration. It is called on the loop.
func (l *Loop) After(d time.Duration, fn func()) *Timer {
	t := &Timer{loop: l, at: time.Now().Add(d), fn: fn, turn: l.turn}
	heap.Push(&l.timers.all, t)
	if t.pos == 0 {
		l.setAlarm()
	}
	return t
}

// Stop cancels the timer and reports whether it was pending. It may be called on a nil Timer.
func (t *Timer) Stop() bool {
	if t == nil || t.pos < 0 {
		return false
	}
	heap.Remove(&t.loop.timers.all, t.pos)
	return true
}

// timerHeap orders a loop's timers by deadline. One runtime timer is set to the earliest, so an idle loop
// sleeps however many timers it has.
type timerHeap struct {
	all   timers
	clock *time.Timer
}

type timers []*Timer

// keptTimers is the capacity up to which the heap does not shrink with its content.
const keptTimers = 256

func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, j int) bool { return t[i].at.Before(t[j].at) }
func (t timers) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].pos, t[j].pos = i, j
}

func (t *timers) Push(x any) {
	n := x.(*Timer)
	n.pos = len(*t)
	*t = append(*t, n)
}

func (t *timers) Pop() any {
	last := len(*t) - 1
	n := (*t)[last]
	(*t)[last] = nil
	*t = (*t)[:last]
	if cap(*t) > keptTimers && last < cap(*t)/4 {
		*t = slices.Clone(*t)
	}
	n.pos = -1
	return n
}

// setAlarm sets the runtime timer to the earliest deadline.
func (l *Loop) setAlarm() {
	if len(l.timers.all) == 0 {
		return
	}
	wait := max(time.Until(l.timers.all[0].at), 0)
	if l.timers.clock == nil {
		l.timers.clock = time.AfterFunc(wait, func() { l.Post(l.runTimers) })
		return
	}
	l.timers.clock.Reset(wait)
}

// runTimers runs the expired timers and sets the runtime timer to the next deadline. It may find none
// expired if the earliest timer was stopped in the meantime.
func (l *Loop) runTimers() {
	now := time.Now()
	for len(l.timers.all) > 0 && !l.timers.all[0].at.After(now) && l.timers.all[0].turn != l.turn {
		t := heap.Pop(&l.timers.all).(*Timer)
		t.fn()
	}
	l.setAlarm()
}
