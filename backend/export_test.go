package backend

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/bufpool"
)

// UseDisk replaces the disk under the append-only file. The node has not been started yet.
func (n *Node) UseDisk(d aof.Disk) { n.disk.FS = d }

// LimitMemory makes a node believe that its machine has room for large requests of so many bytes.
// The node has not been started yet. dir gets the files from which the node reads that.
func (n *Node) LimitMemory(dir string, room int64) error {
	if err := os.MkdirAll(filepath.Join(dir, "proc"), 0o755); err != nil {
		return err
	}
	limited := func(most int64) (*memory.Guard, error) {
		text := fmt.Sprintf("MemTotal: %d kB\nMemAvailable: %d kB\n", most>>10, most>>10)
		err := os.WriteFile(filepath.Join(dir, "proc/meminfo"), []byte(text), 0o644)
		return memory.NewGuard(memory.OpenSystem(dir), types.Occupied), err
	}
	// Garbage would become additional room later. What a sync.Pool holds survives the first collection.
	bufpool.Drain()
	runtime.GC()
	runtime.GC()
	const probe = 1 << 30
	g, err := limited(probe)
	if err != nil {
		return err
	}
	// Of each additional byte a fixed part stays free.
	kept := float64(probe-g.Limits().Reserved()-g.Limits().Everyday()) / probe
	n.memory.Guard, err = limited(probe + int64(float64(room-g.Room())/kept))
	return err
}

// AnnounceSetup replicates the group's setup now if that is due. Otherwise the master does so at some
// moment within a second of a replica's first connection, which moves offsets that a test compares.
func (n *Node) AnnounceSetup() {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.setup.AnnounceIfDue()
}

// ResendSetup makes the master's next record of the setup a whole one, as after a failover.
func (n *Node) ResendSetup() {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.setup.ScheduleResend()
}

// SetBatchTime replaces the time limit of a batch. With 0, a batch ends after each executed command.
func (n *Node) SetBatchTime(limit time.Duration) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.timing.batchTime = limit
}

// AwaitsReplicaAtShutdown reports whether a shutdown would now wait for a replica.
func (n *Node) AwaitsReplicaAtShutdown() bool { return n.hasLaggingReplica() }

// LinkError returns why the last attempt to follow a master ended.
func (n *Node) LinkError() string { return n.upstream.Status().LastError }

// ReplayedReply returns the size of the reply to the last command from a master.
func (n *Node) ReplayedReply() int {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return len(n.ctx.replay.Out)
}

// ExpectDeparture makes a master believe that a sentinel keeps probing it. The result reports whether
// the master has begun to wait for a switchover.
func (n *Node) ExpectDeparture() (begun func() bool) {
	d, later := &n.shutdown.departure, time.Now().Add(time.Hour)
	d.sentinels.Add(1)
	d.probed.Store(&later)
	d.reported.Store(&later) // the wait clears this when it begins
	return func() bool { return d.reported.Load() == nil }
}

// SkipRequests makes a node believe that a link has carried so many more requests.
func (n *Node) SkipRequests(link string, count uint64) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.links.conns.Get(link).request += count
}

// AnnounceGap sends the node's replicas a filler.
func (n *Node) AnnounceGap() {
	n.Mu.Lock()
	defer n.PublishAndUnlock()
	n.Unit.Record(func() bool {
		n.Stream.Backlog().AppendString("    *2\r\n$4\r\nPING\r\n$6\r\nhf:gap\r\n")
		return true
	})
}
