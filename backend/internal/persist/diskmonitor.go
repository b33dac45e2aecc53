package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"holdfast/backend/internal/format/aof"
)

// diskMonitor tracks whether a node can write to its disk. The sentinel leader reads the state from PROBE
// replies. If a master's disk fails, the leader switches over to a node that has just completed a durable write.
//
//  1. The writers of the snapshot file and of the append-only file call Set when they fail or recover.
//  2. While sentinels probe the node, it periodically makes a small synced test write to its
//     directories, on a separate goroutine (Begin and End). It does so more often during a fault, and
//     when the sentinel leader asks for it.
//  3. A test write that hangs counts as a failure. Until it returns, no other check begins, and the node
//     does not try to store a new epoch on disk.
//
// A diskMonitor is safe for concurrent use.
type diskMonitor struct {
	mu       sync.Mutex
	faults   [diskUsers]string // current write error of each subsystem; "" if it can write
	errors   [diskUsers]int64  // number of failed writes of each subsystem since the node started
	lastBad  time.Time         // when the disk was last known to be failing; zero if it never was
	began    time.Time         // start of the last test write; zero if there was none
	checking chan struct{}     // closed when the running test write ends; nil if none is running
	proved   time.Time         // when the last successful test write began; zero if none has succeeded
	logged   string            // the fault that was logged last
	refused  time.Time         // when the node last logged that it could not store a new epoch on disk
}

// diskUser identifies a subsystem of the node that writes to the disk.
type diskUser int

// The subsystems that write to the disk.
const (
	byCheck diskUser = iota // the periodic test writes
	bySnapshot
	byLog // the append-only file
	diskUsers
)

func (u diskUser) String() string { return [...]string{"check", "snapshot", "append-only"}[u] }

const (
	checkSeldom = 5 * time.Second  // interval between checks of a healthy disk
	checkOften  = time.Second      // interval between checks if the disk is failing or the sentinel leader asks for a check
	checkLimit  = 10 * time.Second // a test write that takes longer counts as hung

	checkSize = 4 << 10
	roomSize  = 1 << 20 // size in bytes of the test write after a failed one; large, because a small write may succeed by chance on a full disk
)

// DiskNeeds says what a node needs its disk for.
type DiskNeeds struct {
	Dir       string
	Snapshots bool // the node refuses client writes while it cannot save its snapshot file
	Log       bool // appendonly is enabled
}

// DiskReport describes the health of the node's disk. It is part of the reply to a sentinel's PROBE.
type DiskReport struct {
	Fault      string        // why the node cannot write to its disk; "" if it can
	StopWrites bool          // a master refuses writes because of the fault, or will soon
	Proved     time.Duration // time since the last successful test write began, or Never
	Failed     time.Duration // time since the disk last had a fault, or Never
}

// Never is the elapsed time reported for an event that has not happened.
const Never = -time.Millisecond

// Set records the error that keeps the given subsystem from writing to the disk. A nil err clears it.
func (m *diskMonitor) Set(by diskUser, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count(by, err)
	m.set(by, err, time.Now())
}

func (m *diskMonitor) count(by diskUser, err error) {
	if err != nil {
		m.errors[by]++
	}
}

// Errors returns the number of failed disk writes since the node started, by subsystem name.
func (m *diskMonitor) Errors() map[string]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make(map[string]int64, diskUsers)
	for u := range diskUsers {
		all[u.String()] = m.errors[u]
	}
	return all
}

func (m *diskMonitor) set(by diskUser, err error, now time.Time) {
	if m.faults[by] != "" || err != nil {
		m.lastBad = now
	}
	m.faults[by] = ""
	if err != nil {
		m.faults[by] = err.Error()
	}
}

func (m *diskMonitor) hangs(now time.Time) bool {
	return m.checking != nil && now.Sub(m.began) > checkLimit
}

// Hangs reports whether the running test write to the disk has taken longer than checkLimit, in which
// case other writes would probably hang too.
func (m *diskMonitor) Hangs() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.hangs(time.Now())
}

// Report returns the health of the node's disk at time now.
func (m *diskMonitor) Report(needs DiskNeeds, now time.Time) DiskReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.hangs(now) {
		m.set(byCheck, fmt.Errorf("a write to %s is hanging", needs.Dir), now)
	}
	r := DiskReport{Proved: Never, Failed: Never}
	for _, u := range []struct {
		by    diskUser
		stops bool
	}{{byLog, true}, {bySnapshot, needs.Snapshots}, {byCheck, needs.Snapshots || needs.Log}} {
		if fault := m.faults[u.by]; fault != "" && (r.Fault == "" || u.stops && !r.StopWrites) {
			r.Fault, r.StopWrites = fault, u.stops
		}
	}
	if !m.proved.IsZero() {
		r.Proved = now.Sub(m.proved)
	}
	switch {
	case r.Fault != "":
		r.Failed = 0
	case !m.lastBad.IsZero():
		r.Failed = now.Sub(m.lastBad)
	}
	return r
}

// Begin starts a disk check if one is due and returns the size in bytes of the test write, or 0 if no
// check is due. The caller performs the write and then calls End. asked means that the sentinel leader
// wants a check, which shortens the interval.
func (m *diskMonitor) Begin(asked bool, now time.Time) (size int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	pause := checkSeldom
	if asked || m.faults != [diskUsers]string{} {
		pause = checkOften
	}
	if m.checking != nil || !m.began.IsZero() && now.Sub(m.began) < pause {
		return 0
	}
	m.began, m.checking = now, make(chan struct{})
	if m.faults[byCheck] != "" {
		return roomSize
	}
	return checkSize
}

// End records the result of the test write that Begin asked for.
func (m *diskMonitor) End(err error, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count(byCheck, err)
	m.set(byCheck, err, now)
	if err == nil {
		m.proved = m.began
	}
	close(m.checking)
	m.checking = nil
}

// IsNews reports whether fault differs from the one passed to the previous call, and so should be
// logged. An empty fault means that the disk works.
func (m *diskMonitor) IsNews(fault string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	was := m.logged
	m.logged = fault
	return was != fault
}

// LogRefusal reports whether to log that the node could not store a new epoch on its disk. It returns true at most once
// a minute, because the sentinels keep resending the epoch.
func (m *diskMonitor) LogRefusal(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	due := now.Sub(m.refused) >= time.Minute
	if due {
		m.refused = now
	}
	return due
}

// Wait waits for the running test write to finish. It gives up after limit, because a failing disk may
// never complete the write.
func (m *diskMonitor) Wait(limit time.Duration) {
	m.mu.Lock()
	checking := m.checking
	m.mu.Unlock()
	if checking == nil {
		return
	}
	select {
	case <-checking:
	case <-time.After(limit):
	}
}

// writeDurably writes and syncs size bytes in a directory. The file is gone when it returns.
func writeDurably(disk aof.Disk, dir string, size int) error {
	f, err := disk.Scratch(dir)
	if err == nil {
		if _, err = f.Write(make([]byte, size)); err == nil {
			err = f.Sync()
		}
		_ = f.Close()
	}
	if err == nil {
		return nil
	}
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		err = at.Err // omit the temporary file's name
	}
	return fmt.Errorf("cannot write to %s: %w", dir, err)
}
